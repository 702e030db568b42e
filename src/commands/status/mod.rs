//! `status`: the state of a replica and its cluster. The controller collects it in `app/control_socket`.

mod answer;
#[cfg(test)]
pub(crate) mod tests;
mod text;

pub use self::answer::WAITS_TOO_LONG;
pub(crate) use self::answer::{Ledger, Log, Member, MemberKind, Progress, Role, Status, Storage, Waiting};
use super::output::CommandOutput;
use util::print::View;

pub(super) fn output(status: &Status, view: View) -> CommandOutput {
    CommandOutput::new(status, view, text::text, status.problems().is_empty())
}
