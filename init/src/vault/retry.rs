//! Decides which failures are temporary, when a connection is dropped, and how long a retry waits.
//!
//! A Service or a load balancer chooses a node of Vault for each connection. So a failure may concern only one node, and
//! only a new connection can reach another one. `tests/fixtures/vault-responses.tsv` has the responses that both this
//! program and the controller must handle.

use std::time::Duration;

use tokio::time::Instant;
use wire::words;

use super::response::{CallError, VaultError};
use crate::entropy;

/// How many connections one try uses, without a wait, while it reaches only sealed or stopped nodes.
pub(super) const CONNECTIONS_PER_TRY: usize = 3;

const WAIT_MIN: Duration = Duration::from_millis(100);

/// A pod notices the end of an election within this time.
const WAIT_MAX: Duration = Duration::from_secs(2);

/// A short time limit, as after SIGTERM, shortens the waits so that about this many tries fit.
const TRIES_MIN: u32 = 10;

/// The waits after 429. All pods behind one address share a quota, and Vault may block that address while they exceed it.
const RATE_LIMIT_WAIT_MIN: Duration = Duration::from_millis(500);
const RATE_LIMIT_WAIT_MAX: Duration = Duration::from_secs(30);

/// How long a failure that looks permanent is tried again.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct GracePeriod {
    length: Duration,
    wait: Duration,
}

impl GracePeriod {
    /// One node may differ from the others. It may have another certificate, or serve reads (Vault Enterprise, OpenBao)
    /// without knowing a new token. It replicates within milliseconds, or within a second under load.
    pub(crate) const ONE_NODE: Self = Self { length: Duration::from_millis(1500), wait: Duration::from_millis(250) };

    /// A standby of OpenBao answers the lookup of a mount itself, also for a token that it does not know yet. After its
    /// restart, Raft's back-off delays the replication by up to ten seconds.
    pub(crate) const RESTARTED_NODE: Self = Self { length: Duration::from_secs(12), wait: Duration::from_millis(250) };

    /// An ingress in front of Vault, or the API server behind it, may be restarting.
    pub(crate) const OTHER_SERVER: Self = Self { length: Duration::from_secs(30), wait: WAIT_MAX };
}

/// Whether the node works, although it has not served the request.
pub(super) fn keeps_connection(error: &VaultError) -> bool {
    let may_lag = error.is_unknown_token() || matches!(error, VaultError::Refused { status: 403, .. });
    !may_lag && matches!(error, VaultError::Refused { .. } | VaultError::Unavailable { status: 429, .. })
}

/// Whether this node has not executed the request, and another one may serve it at once.
pub(super) fn tries_another_node(failed: &CallError) -> bool {
    let is_out_of_service = matches!(failed.error, VaultError::Unreachable(_) | VaultError::Untrusted(_))
        || failed.error.contains(&[words::SEALED]);
    is_out_of_service && !failed.lost
}

/// The waits between the tries of one request. `keep` has its own schedule, which follows the expiries.
pub(crate) struct Retries {
    deadline: Instant,
    wait_max: Duration,
    failures: u32,
    rate_limits: u32,
    /// The grace period that is running, and its end.
    grace: Option<(GracePeriod, Instant)>,
}

impl Retries {
    pub(crate) fn until(deadline: Instant) -> Self {
        let time_left = deadline.saturating_duration_since(Instant::now());
        let wait_max = (time_left / TRIES_MIN).clamp(WAIT_MIN, WAIT_MAX);
        Self { deadline, wait_max, failures: 0, rate_limits: 0, grace: None }
    }

    /// The wait before the next try, or `None` if there is none.
    pub(crate) fn wait_after(&mut self, error: &VaultError) -> Option<Duration> {
        let wait = match error {
            VaultError::Permanent(_) | VaultError::Refused { .. } | VaultError::MfaRequired => return None,
            VaultError::Untrusted(_) => return self.wait_within(GracePeriod::ONE_NODE),
            VaultError::NotFromVault { .. } => return self.wait_within(GracePeriod::OTHER_SERVER),
            VaultError::Unavailable { status: 429, .. } => {
                back_off(&mut self.rate_limits, RATE_LIMIT_WAIT_MIN, RATE_LIMIT_WAIT_MAX)
            }
            VaultError::Unreachable(_)
            | VaultError::Timeout(_)
            | VaultError::Redirected(_)
            | VaultError::Lagging
            | VaultError::Unavailable { .. } => back_off(&mut self.failures, WAIT_MIN, self.wait_max),
        };

        self.grace = None;

        // Vault names the same moment to all pods, so the random wait comes after it.
        let wait = Duration::from_secs(error.retry_after().unwrap_or(0)) + wait;
        (Instant::now() + wait < self.deadline).then_some(wait)
    }

    /// Like [`Retries::wait_after`], for a refusal that the caller has a reason to doubt.
    pub(crate) fn wait_within(&mut self, period: GracePeriod) -> Option<Duration> {
        let now = Instant::now();
        self.grace.take_if(|(running, _)| *running != period);
        let (_, end) = *self.grace.get_or_insert((period, now + period.length));
        let wait = period.wait.min(self.wait_max);
        (now < end && now + wait < self.deadline).then_some(wait)
    }
}

/// Doubles with each failure. It is between half and all of that, because many pods retry at once.
fn back_off(failures: &mut u32, first: Duration, longest: Duration) -> Duration {
    let half = first.saturating_mul(2_u32.saturating_pow(*failures)).min(longest) / 2;
    *failures = failures.saturating_add(1);
    half + half / 1000 * (entropy::random().unwrap_or(0) % 1001) as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    /// All waits of a request that always fails with `error`.
    async fn waits(error: VaultError, limit_secs: u64) -> Vec<Duration> {
        let mut retries = Retries::until(Instant::now() + Duration::from_secs(limit_secs));
        let mut waits = Vec::new();
        while let Some(wait) = retries.wait_after(&error) {
            tokio::time::advance(wait).await;
            waits.push(wait);
        }

        waits
    }

    fn rate_limit(retry_after: Option<u64>) -> VaultError {
        VaultError::Unavailable { status: 429, retry_after, words: None }
    }

    #[tokio::test(start_paused = true)]
    async fn kind_of_failure_decides_how_long_it_is_tried() {
        for (error, seconds) in [
            (VaultError::Unreachable("".into()), 298..=299),
            (VaultError::Redirected("".into()), 298..=299),
            (VaultError::NotFromVault { status: 404, hint: "" }, 30..=30),
            (VaultError::Untrusted("".into()), 1..=1),
        ] {
            let waits = waits(error, 300).await;
            assert!(seconds.contains(&waits.iter().sum::<Duration>().as_secs()), "{waits:?}");
            assert!(waits.iter().all(|wait| *wait <= WAIT_MAX));
        }

        assert!(waits(VaultError::Permanent("".into()), 300).await.is_empty());
        assert!(waits(VaultError::Refused { status: 400, words: String::new() }, 300).await.is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn short_limit_still_has_ten_tries() {
        assert!(waits(VaultError::Unreachable("".into()), 2).await.len() >= 10);
    }

    #[tokio::test(start_paused = true)]
    async fn wait_after_a_rate_limit_grows() {
        let waits = waits(rate_limit(None), 300).await;
        assert!(waits[6..].iter().all(|wait| (15..=30).contains(&wait.as_secs())), "{waits:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn retry_after_is_obeyed() {
        assert_eq!(waits(rate_limit(Some(3)), 10).await[0].as_secs(), 3);
        assert!(waits(rate_limit(Some(30)), 10).await.is_empty());
    }
}
