//! Decides when a pod may be patched again. The first patch for a change needs no memory: see `Pod::wanted_refresh`.

use std::time::Duration;

use tokio::time::Instant;

/// The watch shows our own patch within this time. The pause doubles with each failure.
const PAUSE_MIN: Duration = Duration::from_secs(10);
/// By then a sidecar with the default interval has read the secret by itself.
const PAUSE_MAX: Duration = Duration::from_secs(600);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Outcome {
    Patched,
    /// Another client has undone the last patch with this value.
    Repeated,
    Refused,
    /// The selector excludes the pod, or it is gone.
    Skipped,
}

/// The last try for one pod.
pub(super) struct Attempt {
    pub(super) value: String,
    outcome: Outcome,
    pause: Duration,
    at: Instant,
}

impl Attempt {
    pub(super) fn after(last: Option<&Self>, value: &str, mut outcome: Outcome, at: Instant) -> Self {
        let was_set = |last: &Self| last.value == value && matches!(last.outcome, Outcome::Patched | Outcome::Repeated);
        if outcome == Outcome::Patched && last.is_some_and(was_set) {
            outcome = Outcome::Repeated;
        }

        let pause = match last {
            Some(last) if outcome != Outcome::Patched => (last.pause * 2).min(PAUSE_MAX),
            _ => PAUSE_MIN,
        };

        Self { value: value.to_owned(), outcome, pause, at }
    }

    pub(super) fn outcome(&self) -> Outcome {
        self.outcome
    }

    /// Only a patch that has worked lets the next change pass at once.
    pub(super) fn allows(&self, value: &str, now: Instant) -> bool {
        self.outcome == Outcome::Patched && self.value != value || self.at + self.pause <= now
    }
}
