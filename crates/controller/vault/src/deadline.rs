//! A deadline on two clocks. The monotonic clock stops while a machine sleeps, and the wall clock can be set back.

use std::time::Duration;

use tokio::time::{Instant, sleep};

/// No timer fires when a machine wakes up, so a wait reads the wall clock this often.
const WALL_CLOCK_INTERVAL: Duration = Duration::from_secs(5);

/// The functions take the current time in Unix seconds.
#[derive(Clone, Copy)]
pub(crate) struct Deadline {
    monotonic: Instant,
    since_epoch: Duration,
}

impl Deadline {
    pub(crate) fn after(wait: Duration, now: u64) -> Self {
        // `now` is rounded down, which must not shorten the wait.
        Self { monotonic: Instant::now() + wait, since_epoch: Duration::from_secs(now + 1) + wait }
    }

    pub(crate) fn at(unix_seconds: i64, now: u64) -> Self {
        Self::after(Duration::from_secs(u64::try_from(unix_seconds).unwrap_or_default().saturating_sub(now)), now)
    }

    /// The clock that reaches the deadline first counts.
    pub(crate) fn left(self, now: u64) -> Duration {
        let on_wall_clock = self.since_epoch.saturating_sub(Duration::from_secs(now));
        self.monotonic.saturating_duration_since(Instant::now()).min(on_wall_clock)
    }

    pub(crate) async fn wait(self, now: impl Fn() -> u64) {
        while !self.left(now()).is_zero() {
            sleep(self.left(now()).min(WALL_CLOCK_INTERVAL)).await;
        }
    }
}
