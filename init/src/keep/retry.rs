//! When the next request of a series may start, and how long it may take.
//!
//! A series has one request at a time, and never more than one in [`GAP`].

use std::time::Duration;

use crate::clock::Time;

/// The least time between two requests. Half of the shortest lease that Vault gives.
pub(crate) const GAP: Duration = Duration::from_millis(500);

/// The controller gives a pod one secret_id a minute, so a longer wait gains nothing.
const BACK_OFF_MAX: Duration = Duration::from_secs(60);

/// Even shortly before an expiry, a slow server gets this long to answer.
const LIMIT_MIN: Duration = Duration::from_secs(3);

/// Shortens waits by up to a tenth, so that pods that started together do not send their requests together.
pub(crate) struct Jitter(pub(crate) u64);

impl Jitter {
    pub(crate) fn apply(&mut self, wait: Duration) -> Duration {
        wait - wait / 1000 * self.percent()
    }

    /// A time between a fifth of `longest` and all of it.
    pub(crate) fn spread(&mut self, longest: Duration) -> Duration {
        longest - longest * 4 / 5 * self.percent() / 100
    }

    fn percent(&mut self) -> u32 {
        // Knuth's linear congruential generator. Its high bits are the good ones.
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        ((self.0 >> 33) % 101) as u32
    }
}

#[derive(Default)]
pub(crate) struct Retry {
    started: Option<Time>,
    is_running: bool,
    failures: u32,
    back_off_until: Time,
    /// From the server's `Retry-After`.
    asked_until: Time,
}

impl Retry {
    pub(crate) fn is_running(&self) -> bool {
        self.is_running
    }

    pub(crate) fn is_failing(&self) -> bool {
        self.failures > 0
    }

    pub(crate) fn is_first_try(&self) -> bool {
        self.is_running && !self.is_failing()
    }

    /// When the latest request started.
    pub(crate) fn started(&self) -> Time {
        self.started.unwrap_or_default()
    }

    /// The earliest start of the next request. No wait is longer than half of the time until `expires`.
    pub(crate) fn earliest(&self, expires: Option<Time>) -> Option<Time> {
        let Some(started) = self.started else { return Some(Time::ZERO) };
        let mut at = self.back_off_until.max(self.asked_until);
        if let Some(half) = half_left(started, expires) {
            at = at.min(started + half);
        }
        (!self.is_running).then_some(at.max(started + GAP))
    }

    /// Returns the time limit of the request: if it hangs, another one must fit before `expires`.
    pub(crate) fn start(&mut self, now: Time, expires: Option<Time>, limit_max: Duration) -> Duration {
        self.started = Some(now);
        self.is_running = true;
        half_left(now, expires).map_or(limit_max, |half| half.clamp(LIMIT_MIN, limit_max))
    }

    /// Returns when the request started.
    pub(crate) fn succeed(&mut self) -> Time {
        *self = Self { started: self.started, ..Self::default() };
        self.started()
    }

    /// Waits 1 s, 2 s, 4 s and so on.
    pub(crate) fn fail(&mut self, now: Time, retry_after: Duration, jitter: &mut Jitter) {
        self.is_running = false;
        self.back_off_until = now + jitter.apply(Duration::from_secs(1 << self.failures.min(6)).min(BACK_OFF_MAX));
        self.asked_until = now + retry_after;
        self.failures = self.failures.saturating_add(1);
    }

    /// The situation has changed, so earlier failures say nothing about the next request.
    pub(crate) fn reset_back_off(&mut self) {
        self.failures = 0;
        self.back_off_until = Time::ZERO;
    }
}

fn half_left(now: Time, expires: Option<Time>) -> Option<Duration> {
    Some(expires?.checked_sub(now)? / 2)
}
