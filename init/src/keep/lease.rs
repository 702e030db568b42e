//! The schedule of anything that has a lease in Vault: when to renew it, when to replace it, and when it has ended.
//!
//! Nothing here is specific to tokens.

use std::time::Duration;

use super::retry::Jitter;
use crate::clock::Time;

/// In its last seconds, Vault answers the renewal of a lease at its maximum TTL with an error.
const LAST_RENEWAL: Duration = Duration::from_secs(4);

/// Vault rounds to seconds, and an answer takes time.
pub(crate) const ROUNDING: Duration = Duration::from_secs(2);

/// The first renewal comes within this time, or within this part of the TTL. It shows a missing permission or a low
/// maximum TTL early.
const FIRST_RENEWAL_MAX: Duration = Duration::from_secs(180);
const FIRST_RENEWAL_PART: u32 = 6;

pub(crate) struct Lease {
    /// What a renewal gives while the maximum TTL is far.
    pub(crate) length: Duration,
    pub(crate) expires: Time,
    /// `None`: there is no further renewal.
    pub(crate) renew_at: Option<Time>,
    /// Whether a renewal is expected to give the full length.
    pub(crate) extends: bool,
    /// A renewal is due after a third of the lease, not half, so that an outage of half of it cannot end it.
    pub(crate) renews_early: bool,
    /// The lease may last this long. For example, another process may have renewed it, and Vault has not answered yet.
    unconfirmed_until: Time,
}

impl Lease {
    /// A lease from a file. It is renewed at once, which shows whether that works and what is left.
    pub(crate) fn new(length: Duration, expires: Time, renewable: bool, now: Time) -> Self {
        let unconfirmed_until = if renewable { now + length } else { Time::ZERO };
        Self {
            length,
            expires,
            renew_at: renewable.then_some(now),
            extends: renewable,
            renews_early: false,
            unconfirmed_until,
        }
    }

    /// The init container has just got the lease. A renewal is a write in Vault, and many pods may start together.
    /// Returns when the first request is due.
    pub(crate) fn delay_first_renewal(&mut self, check_interval: Duration, jitter: &mut Jitter) -> Time {
        let longest = FIRST_RENEWAL_MAX.min(self.length / FIRST_RENEWAL_PART).min(check_interval);
        let due = (self.expires + jitter.spread(longest)).saturating_sub(self.length);
        self.renew_at = self.renew_at.map(|at| at.max(due));
        due
    }

    /// From then on, the lease has certainly ended.
    pub(crate) fn end(&self) -> Time {
        self.expires.max(self.unconfirmed_until)
    }

    /// From then on, little is left: a lease that is not extended needs a replacement.
    pub(crate) fn last_third(&self) -> Time {
        self.expires.saturating_sub(self.length / 3)
    }

    /// `is_capped`: the maximum TTL has cut the lease. Otherwise a shorter lease means a lowered TTL or period.
    pub(crate) fn renewed(&mut self, asked: Time, now: Time, granted: Duration, is_capped: bool, jitter: &mut Jitter) {
        self.length = if is_capped { self.length.max(granted) } else { granted };
        self.expires = asked + granted;
        self.extends = !is_capped;
        self.confirm(asked, now, granted);
        self.schedule(asked, granted, jitter);
    }

    pub(crate) fn refused(&mut self, asked: Time, jitter: &mut Jitter) {
        self.extends = false;
        if asked < self.expires {
            self.unconfirmed_until = Time::ZERO;
        }
        self.schedule(asked, self.end().saturating_sub(asked), jitter);
    }

    /// It lasts until its expiry.
    pub(crate) fn stop_renewing(&mut self) {
        self.extends = false;
        self.renew_at = None;
    }

    pub(crate) fn revoked(&mut self, now: Time) {
        self.expires = self.expires.min(now);
        self.unconfirmed_until = Time::ZERO;
    }

    pub(crate) fn renew_now(&mut self, now: Time) {
        self.renew_at = self.renew_at.map(|_| now);
    }

    /// Vault says what is left. The application may have renewed the lease too, also for a shorter time.
    pub(crate) fn observed(&mut self, asked: Time, now: Time, left: Duration) {
        self.confirm(asked, now, left);
        if self.expires.abs_diff(asked + left) > ROUNDING || self.expires <= asked {
            self.expires = asked + left;
            self.renew_at = self.renew_at.map(|at| at.min(asked + self.wait(left)));
        }
    }

    /// If the answer came late, for example after a suspension, it is unknown when Vault started to count.
    fn confirm(&mut self, asked: Time, now: Time, left: Duration) {
        self.unconfirmed_until = if now > asked + ROUNDING { now + left } else { Time::ZERO };
    }

    /// Also a lease that was not extended is renewed again, because an operator may change the policy or the role.
    fn schedule(&mut self, asked: Time, left: Duration, jitter: &mut Jitter) {
        self.renew_at = (self.extends || left >= LAST_RENEWAL).then(|| asked + jitter.apply(self.wait(left)));
    }

    fn wait(&self, left: Duration) -> Duration {
        if self.renews_early && self.extends { left / 3 } else { left / 2 }
    }
}
