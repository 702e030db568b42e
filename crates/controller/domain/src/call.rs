//! Which calls get a `secret_id`. A pod calls if its token nears its maximum TTL, or if no push reaches it.
//!
//! Each call has its own entry in the ledger, with one attempt. The key has the second of the call, or the next free
//! one, so that every leader finds a pod's recent calls without a search.

use std::net::IpAddr;
use std::time::Duration;

use super::announcement::Announcement;
use super::binding::Rules;
use super::ids::{ContainerId, InstanceKey, PodUid, RoleName, Timestamp};
use super::ledger::{AttemptState, Entry, Verdict};
use super::limits::Limit;
use super::pod::{Pod, PodError, ROLE_ANNOTATION};
use super::problem::Problem;
use super::proof::{ProvenPod, TokenError};

/// A container that fails in a loop, or an attacker in the pod, can accept one `secret_id` in this many seconds.
const INTERVAL_SECS: u32 = 60;

/// Pushes in the same time that the pod does not accept. A push can fail, for example if `keep` or the leader is killed
/// during it, and the token may expire within the minute.
const MAX_FAILED_PUSHES: u32 = 3;

/// A call that a limit delays keeps its place in the queue, so it gains nothing by coming back sooner.
const LIMITED_RETRY_AFTER: Duration = Duration::from_secs(5);

/// In place of a container in the ledger's key. No container can have this name.
const CALL: &str = "(call)";

/// The controller cannot tell a proxy from NAT, or from a client with a stolen token.
const PROXY_REMEDY: &str = "if the controller is in a service mesh, set the chart's value mesh (docs/service-mesh.md). \
                            Otherwise exclude port 45680 from any NAT or proxy";

/// Why a call gets no `secret_id`. The pod logs the text.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    #[error("the pod has not proven its identity: {0}")]
    NotProven(Problem),
    #[error("kubernetes.watchNamespace does not include the pod's namespace")]
    NotWatched,
    #[error("{0}")]
    Address(Problem),
    #[error(transparent)]
    Pod(#[from] PodError),
    #[error("the pod has terminated, or its grace period is over")]
    Gone,
    #[error("this replica is not the leader")]
    NotLeading,
    #[error(
        "the pod gets one secret_id in {INTERVAL_SECS} s; if it does not restart in a loop, raise token_max_ttl of its AppRole"
    )]
    TooSoon(Duration),
    #[error(
        "{MAX_FAILED_PUSHES} pushes have failed within {INTERVAL_SECS} s; the pod's log and its SecretIdRetrying Event have the cause"
    )]
    PushesFailed(Duration),
    #[error("{0}")]
    Unavailable(Problem),
    /// Without a limit: all workers are busy, or too many calls wait.
    #[error("the call waits for its turn: {}", .0.map_or("the controller is busy", Limit::reason))]
    Limited(Option<Limit>),
}

impl From<TokenError> for CallError {
    fn from(error: TokenError) -> Self {
        match error {
            TokenError::Unverifiable(_) => Self::Unavailable(error.problem()),
            _ => Self::NotProven(error.problem()),
        }
    }
}

impl CallError {
    /// The HTTP status, and a label for metrics.
    pub fn status(&self) -> (u16, &'static str) {
        match self {
            Self::NotProven(_) => (401, "not_proven"),
            Self::NotWatched | Self::Address(_) | Self::Pod(_) => (403, "forbidden"),
            Self::Gone => (404, "gone"),
            Self::NotLeading => (421, "not_leading"),
            Self::TooSoon(_) | Self::PushesFailed(_) => (429, "too_soon"),
            Self::Unavailable(_) | Self::Limited(_) => (503, "unavailable"),
        }
    }

    pub fn retry_after(&self) -> Option<Duration> {
        match self {
            Self::TooSoon(wait) | Self::PushesFailed(wait) => Some(*wait),
            Self::Limited(_) => Some(LIMITED_RETRY_AFTER),
            _ => None,
        }
    }

    /// Whether the next try may well succeed, as in a burst, or before the kubelet has reported the pod's address.
    pub fn is_temporary(&self) -> bool {
        matches!(self, Self::Unavailable(_) | Self::Limited(None))
    }

    pub fn problem(&self) -> Problem {
        match self {
            Self::Address(problem) | Self::Unavailable(problem) => problem.clone(),
            other => other.to_string().into(),
        }
    }

    /// The Event for a refused call.
    pub fn announcement(&self) -> Announcement {
        match self {
            Self::Pod(refusal) => Announcement::PodRefused(refusal.clone()),
            Self::Limited(Some(limit)) => Announcement::Limited(*limit),
            // `CallRefused` may mean a stolen token. A crash loop must neither raise nor delay that warning.
            Self::TooSoon(_) | Self::PushesFailed(_) => Announcement::CallDelayed(self.problem()),
            other if other.is_temporary() => Announcement::CallDelayed(other.problem()),
            other => Announcement::CallRefused(other.problem()),
        }
    }
}

/// The AppRole of a call from the address `from`. `pod`: a fresh read of the pod with the caller's name.
pub fn decide(
    caller: &ProvenPod,
    from: IpAddr,
    pod: &Pod,
    rules: &Rules,
    now: Timestamp,
) -> Result<RoleName, CallError> {
    check_caller(caller, from, pod, now)?;
    let role = pod.role_request.as_ref().and_then(|request| request.role.as_deref());
    let role = role.ok_or(PodError::AnnotationMissing(ROLE_ANNOTATION, None))?;
    let role = RoleName::parse(role).map_err(PodError::from)?;
    if rules.is_enforced() && rules.is_denied(pod, &role) {
        return Err(PodError::not_bound(pod, role).into());
    }

    Ok(role)
}

/// Whether a request from the address `from` comes from `pod`, which still runs.
pub(super) fn check_caller(caller: &ProvenPod, from: IpAddr, pod: &Pod, now: Timestamp) -> Result<(), CallError> {
    let is_caller = pod.reference == caller.pod && pod.service_account == caller.service_account;
    // A pod on a lost node stays in the API server after its grace period.
    let is_deleted = pod.deleting && pod.grace_ends.is_none_or(|end| end <= now);
    if !is_caller || is_deleted || pod.phase.is_final() {
        return Err(CallError::Gone);
    }

    if pod.ips.is_empty() {
        // An init container may call before the kubelet has reported it.
        return Err(CallError::Unavailable("the pod's status has no address yet".to_owned().into()));
    }

    // So a stolen token is not enough.
    if !pod.ips.contains(&from) {
        return Err(CallError::Address(other_address(pod, from)));
    }

    Ok(())
}

fn other_address(pod: &Pod, from: IpAddr) -> Problem {
    let cause = format!("the connection comes from {from}, which is not in the pod's status");
    if !pod.host_network {
        return Problem::new(cause, PROXY_REMEDY);
    }

    Problem::new(
        format!(
            "{cause}: the pod has hostNetwork, and its node reaches the controller from another address, such as that \
             of an overlay network's tunnel"
        ),
        "set token_period on the AppRole, so that the pod needs no second token, or remove hostNetwork",
    )
}

/// The ledger's key for a call at `now`, unless the pod has accepted a recent push, or too many have failed.
pub fn next_key(
    pod: &PodUid,
    now: Timestamp,
    read: impl Fn(&InstanceKey) -> Option<Entry>,
) -> Result<InstanceKey, CallError> {
    let second = (now.0 / 1000) as u32;
    let mut key =
        InstanceKey { pod: pod.clone(), container: CALL.into(), container_id: ContainerId::from(CALL), generation: 0 };
    let mut sent = 0;
    // Later seconds count too: the clock of the previous leader may have been ahead.
    for wait in (1..=2 * INTERVAL_SECS).rev() {
        key.generation = second.wrapping_add(wait).wrapping_sub(INTERVAL_SECS);
        for attempt in read(&key).iter().flat_map(|entry| &entry.attempts) {
            sent += u32::from(!matches!(attempt.state, AttemptState::Claimed | AttemptState::Over(Verdict::NeverSent)));
            if attempt.state == AttemptState::Over(Verdict::Accepted) {
                return Err(CallError::TooSoon(Duration::from_secs(wait.into())));
            }
            if sent >= MAX_FAILED_PUSHES {
                return Err(CallError::PushesFailed(Duration::from_secs(wait.into())));
            }
        }
    }

    // The previous leader may have used this second. This leader settles that entry at any time, so a call that shared
    // it could be recorded as never sent during its push.
    for ahead in 0..=INTERVAL_SECS {
        key.generation = second.wrapping_add(ahead);
        if read(&key).is_none() {
            return Ok(key);
        }
    }

    let cause = "the ledger has calls of this pod for each second of the next minute";
    Err(CallError::Unavailable(Problem::new(cause, "synchronize the clocks of the controller's nodes")))
}

pub fn is_call(key: &InstanceKey) -> bool {
    *key.container == *CALL
}
