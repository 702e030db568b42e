//! Delays a pod whose init container keeps failing, because each start costs a `secret_id`.

use std::time::Duration;

use tokio::time::Instant;

use domain::backoff::Backoff;
use domain::pod::StartOutcome;

#[derive(Default)]
pub(super) struct CrashLoop {
    /// Consecutive starts that cost a `secret_id` and failed.
    crashes: u32,
    /// The end of the delay. Starts that end meanwhile do not change it, unless they cost a `secret_id`.
    until: Option<Instant>,
}

impl CrashLoop {
    pub(super) fn crashes(&self) -> u32 {
        self.crashes
    }

    /// Returns the delay before the first attempt of a new start.
    pub(super) fn started(&mut self, backoff: Backoff, jitter: f64) -> Duration {
        // No delay for the first restart: its cause may be gone.
        let wait = if self.crashes > 1 { backoff.wait(self.crashes - 1, jitter) } else { Duration::ZERO };
        self.until.get_or_insert(Instant::now() + wait);
        self.remaining()
    }

    pub(super) fn remaining(&self) -> Duration {
        self.until.map_or_default(|until| until.saturating_duration_since(Instant::now()))
    }

    /// A start without an `issued` `secret_id`, for example while Vault was down, does not count: otherwise an init
    /// container with a short `TIMEOUT` would never last until its turn.
    pub(super) fn ended(&mut self, outcome: &StartOutcome, issued: bool) {
        self.crashes = match outcome {
            StartOutcome::Exited { code: 0, .. } | StartOutcome::Passed => 0,
            _ if !issued => return,
            StartOutcome::Exited { .. } => self.crashes + 1,
            // The watch misses some starts of a fast crash loop.
            StartOutcome::Lost | StartOutcome::Open => self.crashes,
        };

        self.until = None;
    }
}
