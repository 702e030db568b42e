//! `recover`: forms a cluster again that has permanently lost its quorum. `domain::quorum` decides if that is safe.

mod answer;
#[cfg(test)]
pub(crate) mod tests;
mod text;

pub(crate) use self::answer::{Recovery, Verdict};
use super::output::CommandOutput;
use util::print::View;

pub(super) fn output(recovery: &Recovery, view: View) -> CommandOutput {
    CommandOutput::new(recovery, view, text::text, !matches!(recovery.verdict, Verdict::Refused { .. }))
}
