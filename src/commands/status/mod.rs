//! `status`: the state of a replica and its cluster. The controller collects it in `app/control_socket`.

mod answer;
#[cfg(test)]
pub(crate) mod tests;
mod text;

pub use self::answer::WAITS_TOO_LONG;
pub(crate) use self::answer::{Ledger, Log, Member, MemberKind, Progress, Role, Status, Storage, Waiting};
use util::output::{CommandOutput, EXIT_FAILURE, EXIT_OK};
use util::print::View;

pub(super) fn output(status: &Status, view: View) -> CommandOutput {
    let code = if status.problems().is_empty() { EXIT_OK } else { EXIT_FAILURE };
    CommandOutput::new(status, view, text::text, code)
}
