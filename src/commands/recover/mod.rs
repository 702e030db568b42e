//! `recover`: forms a cluster again that has permanently lost its quorum. `domain::quorum` decides if that is safe.

mod answer;
#[cfg(test)]
pub(crate) mod tests;
mod text;

pub(crate) use self::answer::{Recovery, Verdict};
use util::output::{CommandOutput, EXIT_FAILURE, EXIT_OK};
use util::print::View;

pub(super) fn output(recovery: &Recovery, view: View) -> CommandOutput {
    let code = if matches!(recovery.verdict, Verdict::Refused { .. }) { EXIT_FAILURE } else { EXIT_OK };
    CommandOutput::new(recovery, view, text::text, code)
}
