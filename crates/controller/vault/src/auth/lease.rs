//! Decides when a token is renewed and when it is replaced. The schedule is that of the Go version: renew at half of
//! the TTL, retry until 10 s before the next renewal, pause for a minute after a failure. Unlike there, the pause never
//! outlasts the token.

use std::time::Duration;

use tokio::time::Instant;

use domain::backoff::Backoff;

/// Between two tries of a renewal, as in the Go version.
pub(crate) const RETRY: Backoff = Backoff { initial: Duration::from_millis(500), max: Duration::from_secs(60) };

/// Retries end this long before the next renewal is due.
const RETRY_MARGIN: Duration = Duration::from_secs(10);

const PAUSE: Duration = Duration::from_secs(60);

/// The shortest interval, whatever the TTL: prevents a busy loop.
pub(crate) const MIN_INTERVAL: Duration = Duration::from_secs(1);

/// A TTL that is shorter by less than this was rounded, not capped.
const ROUNDING: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    Renew,
    Replace,
    /// The controller can do neither; another program has to provide a new token.
    Wait,
}

/// The lifetime of a token, as far as Vault has shown it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Lease {
    issued: Instant,
    granted: Instant,
    ttl: Duration,
    /// The longest TTL granted so far.
    longest_ttl: Duration,
    /// The maximum lifetime since `issued`, once known.
    max: Option<Duration>,
    renewable: bool,
}

impl Lease {
    pub(crate) fn new(now: Instant, ttl: Duration, max: Option<Duration>, renewable: bool) -> Self {
        Self { issued: now, granted: now, ttl, longest_ttl: ttl, max, renewable }
    }

    /// A renewal that grants a shorter TTL than before reveals the token's maximum lifetime.
    pub(crate) fn renewed(&mut self, now: Instant, ttl: Duration, renewable: bool) {
        if ttl + ROUNDING < self.longest_ttl {
            self.max = Some(now - self.issued + ttl);
        }

        self.granted = now;
        self.ttl = ttl;
        self.longest_ttl = self.longest_ttl.max(ttl);
        self.renewable = renewable;
    }

    pub(crate) fn cannot_be_renewed(&mut self) {
        self.renewable = false;
    }

    pub(crate) fn left(&self, now: Instant) -> Duration {
        (self.granted + self.ttl).saturating_duration_since(now)
    }

    pub(crate) fn ttl(&self) -> Duration {
        self.ttl
    }

    /// Compare the remaining lifetime with this: the last TTL shrinks near the maximum.
    pub(crate) fn longest_ttl(&self) -> Duration {
        self.longest_ttl
    }

    /// Whether renewals no longer grant the full TTL.
    pub(crate) fn is_capped(&self) -> bool {
        self.ttl + ROUNDING < self.longest_ttl
    }

    pub(crate) fn interval(&self) -> Duration {
        (self.ttl / 2).max(MIN_INTERVAL)
    }

    /// `can_replace`: the controller can get another token by itself.
    pub(crate) fn next(&self, can_replace: bool) -> (Instant, Step) {
        if self.renewable {
            let renewal = self.granted + self.interval();
            return match self.max.map(|max| self.issued + max * 2 / 3) {
                // Replace it when the last third begins. Only a quarter may be left at the next renewal.
                Some(last_third) if can_replace && last_third <= renewal => {
                    (last_third.max(self.granted), Step::Replace)
                }
                _ => (renewal, Step::Renew),
            };
        }

        if can_replace {
            // Its TTL is its whole lifetime, so the last third begins here.
            return (self.granted + (self.ttl * 2 / 3).max(MIN_INTERVAL), Step::Replace);
        }

        (self.granted + self.interval(), Step::Wait)
    }
}

/// The time for one renewal, including its retries.
pub(crate) fn retry_limit(interval: Duration) -> Duration {
    match interval.checked_sub(RETRY_MARGIN) {
        Some(limit) if !limit.is_zero() => limit,
        _ => interval / 2,
    }
}

/// The pause after a failed renewal: a minute, but at most half of the remaining lifetime. Otherwise a short outage at
/// the end of the retries could cost the token.
pub(crate) fn pause_after_failure(left: Duration) -> Duration {
    if left.is_zero() { PAUSE } else { (left / 2).clamp(MIN_INTERVAL, PAUSE) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const fn secs(n: u64) -> Duration {
        Duration::from_secs(n)
    }

    #[tokio::test(start_paused = true)]
    async fn renewable_token_is_renewed_at_half_of_its_ttl() {
        let now = Instant::now();
        for (ttl, half) in [(secs(3600), secs(1800)), (secs(10), secs(5)), (secs(1), secs(1))] {
            let lease = Lease::new(now, ttl, None, true);
            assert_eq!(lease.next(false), (now + half, Step::Renew));
            assert_eq!(lease.next(true), (now + half, Step::Renew));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn token_is_replaced_in_the_last_third_of_its_life() {
        let now = Instant::now();
        // Known from the beginning: an explicit max TTL.
        let mut lease = Lease::new(now, secs(600), Some(secs(1800)), true);
        lease.renewed(now + secs(800), secs(600), true);
        assert_eq!(lease.next(true), (now + secs(1100), Step::Renew));

        lease.renewed(now + secs(1100), secs(600), true);
        assert_eq!(lease.next(true), (now + secs(1200), Step::Replace));
        assert_eq!(lease.next(false).1, Step::Renew, "a token that cannot be replaced is renewed as long as possible");

        // Learned from a shortened grant: the max TTL of the mount or the role.
        let mut lease = Lease::new(now, secs(600), None, true);
        lease.renewed(now + secs(2700), secs(600), true);
        assert!(!lease.is_capped());

        lease.renewed(now + secs(3000), secs(300), true);
        assert!(lease.is_capped());
        assert_eq!(lease.next(true), (now + secs(3000), Step::Replace));
    }

    #[tokio::test(start_paused = true)]
    async fn non_renewable_token_is_replaced_or_waited_for() {
        let now = Instant::now();
        let lease = Lease::new(now, secs(900), None, false);
        assert_eq!(lease.next(true), (now + secs(600), Step::Replace));
        assert_eq!(lease.next(false).1, Step::Wait);
    }

    #[test]
    fn retries_end_before_the_next_renewal() {
        assert_eq!(retry_limit(secs(1800)), secs(1790));
        assert_eq!(retry_limit(secs(11)), secs(1));
        assert_eq!(retry_limit(secs(10)), secs(5));
        assert_eq!(retry_limit(secs(5)), Duration::from_millis(2500));
    }

    #[test]
    fn pause_after_a_failure_never_outlasts_the_token() {
        assert_eq!(pause_after_failure(secs(1800)), secs(60));
        assert_eq!(pause_after_failure(secs(20)), secs(10));
        assert_eq!(pause_after_failure(Duration::from_millis(10)), secs(1));
        assert_eq!(pause_after_failure(Duration::ZERO), secs(60));
    }

    proptest! {
        // The alert KubernetesVaultTokenExpiring fires at a quarter.
        #[test]
        fn replacement_comes_before_the_expiry_alert(
            ttl in 60u64..100_000, beyond in 0u64..100_000, is_known in any::<bool>(), renewable in any::<bool>(),
        ) {
            let issued = Instant::now();
            let max = secs(if renewable { ttl + beyond } else { ttl });
            let mut lease = Lease::new(issued, secs(ttl), is_known.then_some(max), renewable);
            loop {
                let (at, step) = lease.next(true);
                prop_assert!(lease.left(at) > lease.longest_ttl() / 4);
                if step == Step::Replace {
                    break;
                }
                lease.renewed(at, secs(ttl).min(issued + max - at), true);
            }
        }

        #[test]
        fn schedule_is_neither_busy_nor_late(ttl in 0u64..100_000_000, left in 0u64..100_000_000) {
            let now = Instant::now();
            let ttl = secs(ttl);
            for renewable in [true, false] {
                for can_replace in [true, false] {
                    let lease = Lease::new(now, ttl, None, renewable);
                    let (at, step) = lease.next(can_replace);
                    prop_assert!(at >= now + MIN_INTERVAL);
                    prop_assert!(step == Step::Wait || ttl < secs(2) || at < now + ttl);
                    prop_assert!(retry_limit(lease.interval()) < lease.interval());
                }
            }
            let left = secs(left);
            prop_assert!(pause_after_failure(left) >= MIN_INTERVAL && pause_after_failure(left) <= PAUSE);
            prop_assert!(left < secs(2) || pause_after_failure(left) <= left / 2);
        }
    }
}
