//! How long to wait before the next try: exponential, with jitter, capped.
//!
//! The caller passes the random number, so that a test can replay a schedule.

use std::time::Duration;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Backoff {
    /// The wait after the first failure, before jitter.
    pub initial: Duration,
    pub max: Duration,
}

/// Connecting to an init container that does not listen yet. It listens some 7 ms after its start, and the kubelet
/// reports it running only afterwards, so the first waits are short. One that never listens costs a connection in 5 s.
pub const DIAL: Backoff = Backoff { initial: Duration::from_millis(10), max: Duration::from_secs(5) };

/// The next attempt after one that the init container refused or did not answer.
pub const ATTEMPT: Backoff = Backoff { initial: Duration::from_secs(1), max: Duration::from_secs(30) };

/// Vault serves no request: one in 15 s is enough to notice that it works again.
pub const VAULT: Backoff = Backoff { initial: Duration::from_millis(250), max: Duration::from_secs(15) };

/// Vault may be electing a new active node, and pods should start soon after that.
pub const ELECTION: Backoff = Backoff { initial: VAULT.initial, max: Duration::from_secs(2) };

/// [`ELECTION`] applies to this many failures in a row, which take about 40 s. An election takes 5 to 15 s.
pub const ELECTION_FAILURES: u32 = 30;

/// Vault refuses one role: an operator has to create it or to change a policy.
pub const ROLE: Backoff = Backoff { initial: Duration::from_secs(5), max: Duration::from_secs(60) };

/// An init container in a crash loop: each start would cost a `secret_id`. `limits.crashLoopMax` sets another cap.
pub const CRASH_LOOP: Backoff = Backoff { initial: Duration::from_secs(1), max: Duration::from_secs(60) };

/// The ledger did not commit an outcome: an election takes half a second.
pub const RECORD: Backoff = Backoff { initial: Duration::from_millis(250), max: Duration::from_secs(2) };

impl Backoff {
    /// The wait after `failures` failures in a row (at least one), with `random` in `0.0..1.0`.
    ///
    /// Between half of the exponential step and the whole of it: never zero, to avoid a busy loop.
    pub fn wait(self, failures: u32, random: f64) -> Duration {
        let doublings = failures.saturating_sub(1).min(20);
        let step = self.initial.saturating_mul(1 << doublings).min(self.max);
        step.mul_f64(0.5 + random.clamp(0.0, 1.0) / 2.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn waits_are_never_zero_never_shrink_and_are_capped(failures in 1u32..10_000, random in 0.0f64..1.0) {
            for schedule in [DIAL, ATTEMPT, VAULT, ELECTION, ROLE, CRASH_LOOP, RECORD] {
                let wait = schedule.wait(failures, random);
                prop_assert!(wait >= schedule.initial / 2);
                prop_assert!(wait <= schedule.max);
                prop_assert!(schedule.wait(failures + 1, random) >= wait);
            }
        }
    }
}
