//! `explain pod`: why a pod has its token, or not.
//!
//! | step | file |
//! |---|---|
//! | The controller collects the facts: the pod, its Events, the ledger, the queue, Vault's state | `gather.rs` |
//! | It finds the one cause | `crates/controller/diagnostics/src/explain/mod.rs` |
//! | It puts the cause and the advice into words | `crates/controller/diagnostics/src/explain/wording.rs` |
//! | Causes and words for the label, and for secrets | `label.rs` and `secrets.rs` next to it |
//! | It puts each fact into words | `crates/controller/diagnostics/src/explain/facts.rs` |
//! | The command prints the answer | `answer.rs` (JSON), `text.rs` |
//!
//! The command asks the controller through `crate::socket`. A follower asks the leader in `app/control_socket`.

mod answer;
mod gather;
mod recent_events;
mod text;

pub(crate) use self::answer::Explanation;
pub(crate) use self::gather::Explainer;
pub(crate) use self::recent_events::{RecentEvents, RememberingRecorder};
use diagnostics::explain::DeliveryStatus;
use util::output::{CommandOutput, EXIT_FAILURE, EXIT_OK, EXIT_UNKNOWN};
use util::print::View;

pub(super) fn output(explanation: &Explanation, view: View) -> CommandOutput {
    let code = match explanation.outlook {
        DeliveryStatus::Served | DeliveryStatus::OnItsWay => EXIT_OK,
        DeliveryStatus::Stuck => EXIT_FAILURE,
        DeliveryStatus::Unknown => EXIT_UNKNOWN,
    };
    CommandOutput::new(explanation, view, text::text, code)
}
