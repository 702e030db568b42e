//! The sources of a server that have failed. They are errors only if no other source works.

use std::fmt;

use crate::table::Release;

#[derive(Default)]
pub(crate) struct Failures(Vec<Failure>);

struct Failure {
    release: String,
    error: anyhow::Error,
}

impl Failures {
    pub(crate) fn add(&mut self, release: &Release, error: anyhow::Error) {
        self.0.push(Failure { release: format!("{} {}", release.version, release.source), error });
    }

    /// The end of a line, which says why the first choice was not taken. It is empty if nothing has failed.
    pub(crate) fn reason_for_fallback(&self) -> String {
        let Some(Failure { release, error }) = self.0.first() else { return String::new() };
        let cause = error.root_cause().to_string();
        format!(", instead of {release} ({})", cause.lines().next().unwrap_or_default())
    }
}

impl fmt::Display for Failures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|Failure { release, error }| writeln!(f, "  {release}: {error:#}"))
    }
}
