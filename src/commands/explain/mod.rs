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
use super::output::CommandOutput;
use diagnostics::explain::DeliveryStatus;
use util::print::View;

pub(super) fn output(explanation: &Explanation, view: View) -> CommandOutput {
    let needs_no_action = matches!(explanation.outlook, DeliveryStatus::Served | DeliveryStatus::OnItsWay);
    CommandOutput::new(explanation, view, text::text, needs_no_action)
}
