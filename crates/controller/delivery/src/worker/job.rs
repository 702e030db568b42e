//! What a worker gets for an attempt, and what it returns.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use secrecy::SecretString;
use tokio::time::Instant;

use domain::ids::{AttemptId, InstanceKey, PodRef, RoleName};
use domain::pod::Pod;
use domain::problem::Problem;
use domain::proof::ProofError;
use domain::vault_error::VaultError;

pub(crate) struct Job {
    pub(crate) key: InstanceKey,
    pub(crate) pod: PodRef,
    pub(crate) role: RoleName,
    pub(crate) node: Arc<str>,
    pub(crate) service_account: Arc<str>,
    pub(crate) addresses: Vec<IpAddr>,
    pub(crate) host_network: bool,
    pub(crate) has_identity: bool,
    /// How long the instance had been running at `made_at`.
    pub(crate) waited: Duration,
    pub(crate) made_at: Instant,
}

impl Job {
    pub(crate) fn new(key: InstanceKey, pod: &Pod, role: RoleName, waited: Duration) -> Self {
        Self {
            key,
            pod: pod.reference.clone(),
            role,
            node: pod.node.clone(),
            service_account: pod.service_account.clone(),
            addresses: pod.ips.clone(),
            host_network: pod.host_network,
            has_identity: pod.has_identity,
            waited,
            made_at: Instant::now(),
        }
    }
}

/// The state of an instance between its attempts.
#[derive(Default)]
pub(crate) struct Progress {
    /// A claim without a request to Vault yet, and when it was last confirmed.
    pub(crate) claim: Option<(AttemptId, Instant)>,
    pub(crate) dial_failures: u32,
    /// Consecutive attempts that failed after Vault issued a `secret_id`, because of the request itself, or in
    /// authentication.
    pub(crate) attempt_failures: u32,
    /// Another pod answered in the last attempt.
    pub(crate) wrong_pod: bool,
    /// Wrapping tokens of unsettled attempts, needed to revoke their `secret_id`s if they were refused.
    pub(crate) tokens: Vec<UnsettledToken>,
    /// The binding that allowed the last `secret_id`, for the log.
    pub(crate) binding: Option<Arc<str>>,
}

impl Progress {
    /// The attempt with a claim and without a `secret_id`.
    pub(crate) fn claimed(&self) -> Option<&AttemptId> {
        self.claim.as_ref().map(|(attempt, _)| attempt)
    }
}

/// A wrapping token that was sent without a complete answer. If the attempt turns out to be refused and Vault's
/// policy does not allow to destroy by accessor, this token is the only way to revoke the `secret_id`.
pub(crate) struct UnsettledToken {
    pub(crate) attempt: AttemptId,
    pub(crate) token: SecretString,
}

#[derive(Debug)]
pub(crate) enum AttemptEnd {
    /// The push was accepted. The container may still be reported running.
    Settled,
    /// No further attempt for this instance.
    Closed,
    Unreachable,
    /// The init container does not accept the controller's certificate.
    Rejected(Problem),
    NotProven(ProofError),
    /// Retry after the back-off, and not before this time.
    Retry(Option<Duration>),
    Vault(VaultError),
    /// Vault was not asked: a circuit breaker is open, or another worker sends the probe.
    CircuitOpen,
    /// The address belongs to another pod: read the pod again.
    WrongPod,
    LedgerFull,
    /// The ledger did not answer, or this replica no longer leads.
    NotLeading,
    /// The binding was removed while the pod waited.
    NotBound,
}
