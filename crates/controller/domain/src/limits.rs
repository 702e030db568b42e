//! The limits on deliveries, their defaults, and the token bucket that enforces a rate.
//!
//! The caller passes the time in milliseconds, so that a test can replay it. All numbers are integers, so that no
//! rounding errors add up.

use std::time::Duration;

use super::backoff::CRASH_LOOP;

/// A limit that can delay a pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Limit {
    /// `limits.inFlight`.
    InFlight,
    /// `limits.vaultRequestsPerSecond`.
    Vault,
    /// `limits.perRolePerSecond`.
    Role,
    /// `limits.perNamespacePerSecond`.
    Namespace,
    /// The pod's own init container has failed several times in a row.
    Pod,
}

impl Limit {
    pub const ALL: [Self; 5] = [Self::InFlight, Self::Vault, Self::Role, Self::Namespace, Self::Pod];

    pub fn label(self) -> &'static str {
        match self {
            Self::InFlight => "in_flight",
            Self::Vault => "vault",
            Self::Role => "role",
            Self::Namespace => "namespace",
            Self::Pod => "pod",
        }
    }

    /// Why this limit delays a pod, as a sentence without its period, for an Event.
    pub fn reason(self) -> &'static str {
        match self {
            Self::InFlight => {
                "limits.inFlight deliveries are already in progress; check whether many init containers accept \
                 connections and then hang"
            }
            Self::Vault => "more pods start than limits.vaultRequestsPerSecond allows",
            Self::Role => "more pods of this AppRole start than limits.perRolePerSecond allows",
            Self::Namespace => "more pods of this namespace start than limits.perNamespacePerSecond allows",
            Self::Pod => {
                "its init container has failed several times in a row, and each start would cost a secret_id; \
                 the log of the init container says why it fails"
            }
        }
    }
}

/// One token, in the unit that buckets count. A rate in thousandths per second is then the same number of units per
/// millisecond.
const TOKEN: u64 = 1_000_000;

/// A full bucket holds the tokens of this many seconds. When a whole cluster restarts, all its pods ask at once. The
/// controller serves 500 to 1,000 pods per second, so 5,000 pods take up to 10 s.
const BURST_SECONDS: u64 = 10;

/// In thousandths per second.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rate(u64);

impl Rate {
    /// Once in 100 seconds. An init container waits for 5 minutes.
    pub const MIN: Self = Self(10);

    /// No limit in practice, and too low to overflow the arithmetic here.
    pub const MAX: Self = Self::per_second(1_000_000);

    pub const fn per_second(times: u64) -> Self {
        Self(times * 1_000)
    }

    /// `None` outside of [`Self::MIN`] to [`Self::MAX`].
    pub fn from_thousandths(thousandths: u64) -> Option<Self> {
        let rate = Self(thousandths);
        (Self::MIN..=Self::MAX).contains(&rate).then_some(rate)
    }

    /// How many tokens a full bucket holds: those of ten seconds, and one at least.
    pub fn burst(self) -> u64 {
        self.full() / TOKEN
    }

    fn full(self) -> u64 {
        (self.0 * 1_000 * BURST_SECONDS).max(TOKEN)
    }
}

/// The section `limits` of the configuration. The rates count requests for a `secret_id`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// `limits.inFlight`: concurrent deliveries, each from the claim to the answer.
    pub in_flight: usize,
    /// `limits.vaultRequestsPerSecond`.
    pub vault: Rate,
    /// `limits.perRolePerSecond`.
    pub role: Rate,
    /// `limits.perNamespacePerSecond`.
    pub namespace: Rate,
    /// `limits.crashLoopMax`: the longest wait of a pod in a crash loop.
    pub crash_loop: Duration,
}

impl Limits {
    /// Each delivery is a connection with some 30 KiB of buffers.
    pub const MAX_IN_FLIGHT: usize = 10_000;
}

impl Default for Limits {
    /// High enough that 5,000 pods can start at once without reaching a limit.
    ///
    /// In flight: the init container answers in a fraction of a second, so 1,000 deliveries per second keep a few
    /// hundred in progress. Only receivers that hang, for 30 s each, reach 2,048. Rates: a replica delivers to 500 to
    /// 1,000 pods per second, and a full bucket holds the tokens of ten seconds. So 5,000 pods of one role in one
    /// namespace find 5,000 tokens, and as many again arrive while the pods are served.
    fn default() -> Self {
        Self {
            in_flight: 2_048,
            vault: Rate::per_second(1_000),
            role: Rate::per_second(500),
            namespace: Rate::per_second(500),
            crash_loop: CRASH_LOOP.max,
        }
    }
}

/// A token bucket.
#[derive(Clone, Debug)]
pub struct Bucket {
    rate: Rate,
    full: u64,
    level: u64,
    /// The millisecond up to which `level` includes the tokens.
    filled: u64,
}

impl Bucket {
    /// A full bucket, at the millisecond `now`.
    pub fn new(rate: Rate, now: u64) -> Self {
        Self { rate, full: rate.full(), level: rate.full(), filled: now }
    }

    /// Holds `burst` tokens instead of those of ten seconds.
    pub fn with_burst(rate: Rate, burst: u64, now: u64) -> Self {
        Self { rate, full: burst * TOKEN, level: burst * TOKEN, filled: now }
    }

    /// Takes one token at the millisecond `now`.
    ///
    /// # Errors
    /// If there is none: the milliseconds until the next one (never 0).
    pub fn take(&mut self, now: u64) -> Result<(), u64> {
        self.wait(now).map_or(Ok(()), Err)?;
        self.level -= TOKEN;
        Ok(())
    }

    /// The milliseconds from `now` until the next token; `None` if there is one now.
    pub fn wait(&mut self, now: u64) -> Option<u64> {
        self.fill(now);
        (self.level < TOKEN).then(|| (TOKEN - self.level).div_ceil(self.rate.0))
    }

    /// Returns a token that was not used.
    pub fn refund(&mut self) {
        self.level = (self.level + TOKEN).min(self.full);
    }

    pub fn is_full(&mut self, now: u64) -> bool {
        self.fill(now);
        self.level == self.full
    }

    fn fill(&mut self, now: u64) {
        let gained = now.saturating_sub(self.filled).saturating_mul(self.rate.0);
        self.level = self.level.saturating_add(gained).min(self.full);
        self.filled = self.filled.max(now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn taken(bucket: &mut Bucket, at: u64) -> u64 {
        let mut taken = 0;
        while bucket.take(at).is_ok() {
            taken += 1;
        }
        taken
    }

    #[test]
    fn a_burst_can_be_set() {
        let mut bucket = Bucket::with_burst(Rate::per_second(50), 100, 0);
        assert_eq!([0, 1_000, 60_000].map(|at| taken(&mut bucket, at)), [100, 50, 100]);
    }

    #[test]
    fn a_full_bucket_allows_a_burst_then_its_rate() {
        let mut bucket = Bucket::new(Rate::per_second(5), 0);
        assert_eq!(taken(&mut bucket, 0), 50);
        assert_eq!(bucket.take(0), Err(200));
        assert_eq!(bucket.take(199), Err(1));
        assert_eq!(bucket.take(200), Ok(()));
        assert_eq!(taken(&mut bucket, 60_000), 50, "it holds no more than a burst");
    }

    #[test]
    fn the_lowest_rate_allows_one_at_once() {
        let mut bucket = Bucket::new(Rate::MIN, 0);
        assert_eq!((Rate::MIN.burst(), taken(&mut bucket, 0)), (1, 1));
        assert_eq!(bucket.take(0), Err(100_000));
        assert_eq!(taken(&mut bucket, 100_000), 1);
    }

    #[test]
    fn a_refund_never_overfills_a_bucket() {
        let mut bucket = Bucket::new(Rate::per_second(1), 0);
        bucket.refund();
        assert_eq!(taken(&mut bucket, 0), 10);
        bucket.refund();
        assert_eq!(taken(&mut bucket, 0), 1);
    }

    #[test]
    fn rates_out_of_range_are_refused() {
        for thousandths in [0, 9, 1_000_000_001, u64::MAX] {
            assert_eq!(Rate::from_thousandths(thousandths), None, "{thousandths}");
        }
        assert_eq!(Rate::from_thousandths(500), Some(Rate(500)));
    }

    #[test]
    fn defaults_allow_5000_pods_at_once() {
        let Limits { in_flight, vault, role, namespace, .. } = Limits::default();
        assert!([vault, role, namespace].iter().all(|rate| rate.burst() >= 5_000));
        assert!(in_flight <= Limits::MAX_IN_FLIGHT);
    }

    #[test]
    fn labels_of_limits_are_unique() {
        let labels: std::collections::BTreeSet<&str> = Limit::ALL.iter().map(|limit| limit.label()).collect();
        assert_eq!(labels.len(), Limit::ALL.len());
    }

    proptest! {
        #[test]
        fn a_bucket_keeps_its_rate_and_its_announced_waits(
            thousandths in 10u64..10_000_000,
            steps in proptest::collection::vec(0u64..5_000, 1..200),
        ) {
            let rate = Rate::from_thousandths(thousandths).unwrap();
            let mut bucket = Bucket::new(rate, 0);
            let (mut now, mut taken) = (0, 0u64);
            for step in steps {
                now += step;
                match bucket.take(now) {
                    Ok(()) => taken += 1,
                    Err(wait) => {
                        prop_assert!(wait > 0);
                        prop_assert!(bucket.take(now + wait - 1).is_err(), "it could have been sooner");
                        prop_assert!(bucket.take(now + wait).is_ok());
                        (now, taken) = (now + wait, taken + 1);
                    }
                }
                prop_assert!(taken * TOKEN <= rate.full() + now * thousandths);
            }
        }
    }
}
