//! Spaces requests evenly, so that their rate stays below a limit.

use std::cell::Cell;
use std::num::NonZeroU32;
use std::time::Duration;

use tokio::time::{Instant, sleep_until};

pub struct RateLimit {
    interval: Duration,
    next_at: Cell<Instant>,
}

impl RateLimit {
    pub fn per_second(requests: NonZeroU32) -> Self {
        Self { interval: Duration::from_secs(1) / requests.get(), next_at: Cell::new(Instant::now()) }
    }

    /// Returns when the next request may start.
    pub async fn wait(&self) {
        let turn = self.next_at.get().max(Instant::now());

        self.next_at.set(turn + self.interval);
        sleep_until(turn).await;
    }

    pub fn pause(&self, time: Duration) {
        self.next_at.set(self.next_at.get().max(Instant::now() + time));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn idle_time_allows_no_burst() {
        let limit = RateLimit::per_second(NonZeroU32::new(20).unwrap());
        tokio::time::sleep(Duration::from_secs(60)).await;

        let begin = Instant::now();
        futures::future::join_all((0..41).map(|_| limit.wait())).await;
        assert_eq!(begin.elapsed(), Duration::from_secs(2));

        limit.pause(Duration::from_secs(90));
        limit.wait().await;
        assert_eq!(begin.elapsed(), Duration::from_secs(92));
    }
}
