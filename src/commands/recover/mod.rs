//! `recover`: forms a cluster again after the permanent loss of its quorum. `domain::quorum` decides whether that is safe.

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
