//! `kubernetes-vault explain pod`: finds the one reason why a pod has its token or not.
//!
//! The order of the checks matters: first what the pod's own status shows, then the cluster of replicas, then Vault,
//! then the delivery. Texts name attempts by their ids, and never contain a secret.

mod facts;
#[cfg(test)]
mod fuzz;
mod label;
mod login;
mod report;
mod secrets;
mod spec;
mod wording;

use domain::announcement::Announcement;
use domain::binding::Rules;
use domain::ca_configmap::WriteFailure;
use domain::ids::{AttemptId, ContainerId, InstanceKey, RoleName};
use domain::ledger::{AttemptState, Entry, Verdict};
use domain::limits::Limit;
use domain::pod::{Candidate, ContainerState, ContainerStatus, Decision, Phase, Pod, PodError, Target, runs_beside};
use domain::pod_name::PodName;
use domain::problem::Problem;
use domain::work::{AddressTaken, Stage, Work};
use serde::{Deserialize, Serialize};

pub use self::facts::facts;
pub use self::label::LabelCause;
pub use self::login::LoginState;
pub use self::report::report_facts;
pub use self::secrets::SecretsCause;
pub use self::spec::{ConfigError, Keep, Label, Spec};
pub use self::wording::ENABLE_CALLS;

/// What one replica knows about a pod.
#[derive(Clone, Debug)]
pub struct Facts<'a> {
    pub name: &'a PodName,
    /// `kubernetes.watchNamespace` includes its namespace.
    pub watched: bool,
    pub rules: &'a Rules,
    pub found: Found<'a>,
    pub ledger: &'a [(InstanceKey, Entry)],
    pub replica: Replica,
    /// Why this replica cannot use Vault.
    pub vault: Option<Problem>,
    /// Why the watch on pods is not up to date.
    pub watch: Option<String>,
    /// Only the leader has it.
    pub work: Option<Work>,
    /// This replica's last Event for this start of the init container.
    pub last_event: Option<Announcement>,
    pub spec: Spec,
    pub accepts_calls: bool,
    pub approle_mount: &'a str,
    /// Why a dry run cannot write the ConfigMap with the CAs. Tried only for a pod that has not started.
    pub ca_failure: Option<WriteFailure>,
}

/// The API server's answer to a fresh read of the pod.
#[derive(Clone, Debug)]
pub enum Found<'a> {
    Pod(&'a Pod),
    Missing,
    /// The read failed, with this error.
    Unreadable(String),
}

/// The role of this replica in its cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Replica {
    /// It is in no cluster yet, for these reasons.
    Forming(Vec<String>),
    Leaderless,
    /// It was elected, but has lost contact to the majority of the voters.
    WithoutQuorum,
    Leads,
    /// The leader, as text.
    Follows(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Conclusion {
    NotFound,
    /// With the attempt that the ledger still knows.
    Deleted(Option<(AttemptId, AttemptState)>),
    Unreadable(String),
    NotWatched,
    NotAnnotated,
    Refused(PodError),
    Deleting,
    /// With the attempt, if the ledger still knows it.
    Delivered(Option<AttemptId>),
    /// The pod has `keep`, which cannot replace the token.
    DeliveredWithoutCalls,
    /// With its container, and whether the controller accepts calls.
    KeepFails(String, bool),
    CaConfigMapNotWritten(Problem),
    Label(LabelCause),
    Login(LoginState),
    Secrets(SecretsCause),
    /// The pod has failed, or its node does not report its state.
    PodFailed(Phase),
    InitWaiting,
    /// With the exit code.
    InitFailed(i32),
    NoAddress,
    NoContainerId,
    NoCluster(Vec<String>),
    NoLeader,
    NoQuorum,
    DeliveredStillRuns(AttemptId),
    /// The init container reports an earlier `secret_id`, but the ledger has no accepted attempt.
    DoneEarlier,
    /// The init container accepted a `secret_id` but still runs, so it gets another one.
    Reopened,
    RefusedForGood(Option<Problem>),
    RoleRefused(RoleName, Problem),
    VaultUnavailable(Problem),
    LedgerFull,
    AddressShared(String),
    WrongPod,
    TokenUsedByAnother(AttemptId),
    HostNetworkClash,
    NotProven(Problem),
    ControllerRejected(Problem),
    Unreachable(Option<String>),
    Retrying(Option<Problem>),
    /// With the number of failed starts in a row.
    CrashLoop(u32),
    Limited(Limit),
    Delivering,
    Queued,
    /// This replica leads, but its watch has not shown the pod.
    NotSeen(Option<String>),
    /// With the leader, and the last attempt in the ledger.
    AskTheLeader(String, Option<AttemptState>),
}

/// `outlook` in the JSON output of `explain`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum DeliveryStatus {
    Served,
    OnItsWay,
    /// The pod waits until someone fixes the cause.
    Stuck,
    Unknown,
}

pub fn conclude(facts: &Facts<'_>) -> Conclusion {
    let conclusion = first_token(facts);
    spec::conclude(facts, &conclusion).unwrap_or(conclusion)
}

/// The conclusion about the token from the init container.
fn first_token(facts: &Facts<'_>) -> Conclusion {
    let pod = match &facts.found {
        Found::Pod(pod) => pod,
        Found::Missing if facts.ledger.is_empty() => return Conclusion::NotFound,
        Found::Missing => return Conclusion::Deleted(last_attempt(facts.ledger)),
        Found::Unreadable(_) if !facts.watched => return Conclusion::NotWatched,
        Found::Unreadable(cause) => return Conclusion::Unreadable(cause.clone()),
    };

    // The admission policy does not change pods in other namespaces.
    if pod.role_request.is_none() && (facts.watched || facts.spec.label.is_none()) {
        return Conclusion::NotAnnotated;
    }

    if !facts.watched {
        return Conclusion::NotWatched;
    }
    if pod.deleting {
        return Conclusion::Deleting;
    }

    match pod.phase {
        Phase::Succeeded => return Conclusion::Delivered(accepted(facts.ledger)),
        Phase::Failed => return Conclusion::PodFailed(pod.phase),
        Phase::Pending | Phase::Running | Phase::Unknown => {}
    }

    match facts.rules.decide(pod) {
        Decision::Refuse(PodError::RestartedSidecar(_)) if runs_beside(pod) => {
            Conclusion::Delivered(accepted(facts.ledger))
        }
        Decision::Refuse(refusal) => Conclusion::Refused(refusal),
        Decision::Deliver(candidate) if runs_beside(pod) && !is_open(facts, &candidate) => {
            Conclusion::Delivered(accepted(facts.ledger))
        }
        Decision::Deliver(candidate) => waiting(facts, pod, &candidate),
        Decision::Wait | Decision::Ignore => without_push(facts, pod),
    }
}

/// Whether this start still waits for its `secret_id`, by the leader's queue or by the ledger.
fn is_open(facts: &Facts<'_>, candidate: &Candidate) -> bool {
    facts.work.as_ref().is_some_and(|work| work.stage == Some(Stage::Waiting))
        || entry_of(facts.ledger, &candidate.container_id).is_some_and(|entry| entry.closed.is_none())
}

/// The conclusion for an init container that cannot receive a push now.
fn without_push(facts: &Facts<'_>, pod: &Pod) -> Conclusion {
    let Some(ContainerStatus { state, last }) = status(pod) else { return Conclusion::InitWaiting };
    match (state, last) {
        (ContainerState::Terminated(end), _) if end.exit_code == 0 => {
            let Some(id) = &end.id else { return Conclusion::Delivered(accepted(facts.ledger)) };
            Conclusion::Delivered(entry_of(facts.ledger, id).and_then(Entry::accepted).cloned())
        }
        (ContainerState::Terminated(end), _) => Conclusion::InitFailed(end.exit_code),
        // It waits for its next start.
        (ContainerState::Waiting, Some(end)) if end.exit_code != 0 => Conclusion::InitFailed(end.exit_code),
        // Some kubelets report no status for an init container that has succeeded.
        (ContainerState::Waiting, None) if pod.phase == Phase::Running => Conclusion::Delivered(accepted(facts.ledger)),
        (ContainerState::Waiting, _) if pod.phase == Phase::Unknown => Conclusion::PodFailed(pod.phase),
        (ContainerState::Waiting, _) => Conclusion::InitWaiting,
        (ContainerState::Running { .. }, _) if pod.ips.is_empty() => Conclusion::NoAddress,
        (ContainerState::Running { .. }, _) => Conclusion::NoContainerId,
    }
}

/// The conclusion for an init container that waits for a push.
fn waiting(facts: &Facts<'_>, pod: &Pod, candidate: &Candidate) -> Conclusion {
    let entry = entry_of(facts.ledger, &candidate.container_id);
    let served_again = facts.work.as_ref().is_some_and(|work| work.stage == Some(Stage::Waiting));
    if let Some(attempt) = entry.and_then(Entry::accepted).filter(|_| !served_again) {
        return Conclusion::DeliveredStillRuns(attempt.clone());
    }
    if matches!(facts.last_event, Some(Announcement::DeliveredEarlier)) && !served_again {
        return Conclusion::DoneEarlier;
    }

    match &facts.replica {
        Replica::Forming(reasons) => return Conclusion::NoCluster(reasons.clone()),
        Replica::Leaderless => return Conclusion::NoLeader,
        Replica::WithoutQuorum => return Conclusion::NoQuorum,
        Replica::Leads | Replica::Follows(_) => {}
    }

    let closed = facts.work.as_ref().is_some_and(|work| work.stage == Some(Stage::Closed));
    if closed || (entry.is_some_and(|entry| entry.closed.is_some()) && !served_again) {
        let cause = match &facts.last_event {
            Some(Announcement::PushRefused(cause)) => Some(cause.clone()),
            _ => None,
        };
        return Conclusion::RefusedForGood(cause);
    }

    if let Some((why, _)) = facts.work.as_ref().and_then(|work| work.gate.as_ref()) {
        match why {
            Announcement::RoleRefused(role, cause) => return Conclusion::RoleRefused(role.clone(), cause.clone()),
            Announcement::VaultUnavailable(cause) => return Conclusion::VaultUnavailable(cause.clone()),
            _ => {}
        }
    }

    if let Some(cause) = &facts.vault {
        return Conclusion::VaultUnavailable(cause.clone());
    }

    match (&facts.replica, &facts.work) {
        (Replica::Follows(leader), _) => {
            let state = entry.and_then(|entry| entry.attempts.last()).map(|attempt| attempt.state);
            Conclusion::AskTheLeader(leader.clone(), state)
        }
        (_, None) => Conclusion::NotSeen(facts.watch.clone()),
        (_, Some(work)) => in_queue(facts, pod, work),
    }
}

/// The conclusion for a pod in the leader's queue, when both the cluster and Vault work.
fn in_queue(facts: &Facts<'_>, pod: &Pod, work: &Work) -> Conclusion {
    match &work.address {
        Some(AddressTaken::Shared(address)) => return Conclusion::AddressShared(address.clone()),
        Some(AddressTaken::Busy) if pod.host_network => return Conclusion::HostNetworkClash,
        Some(AddressTaken::Busy) | None => {}
    }

    let unreached =
        |cause| if pod.host_network { Conclusion::HostNetworkClash } else { Conclusion::Unreachable(cause) };
    match &facts.last_event {
        Some(Announcement::TokenUsedByAnother(attempt)) => return Conclusion::TokenUsedByAnother(attempt.clone()),
        Some(Announcement::LedgerFull) => return Conclusion::LedgerFull,
        // The Event is current until a connection succeeds. During an attempt, that is unknown.
        Some(Announcement::Unreachable(cause)) if work.dial_failures > 0 || work.in_progress => {
            return unreached(Some(cause.clone()));
        }
        Some(Announcement::NotProven(cause)) => return Conclusion::NotProven(cause.clone()),
        Some(Announcement::ControllerRejected(cause)) => return Conclusion::ControllerRejected(cause.clone()),
        // Before `Retrying`, whose cause names only UIDs here.
        _ if work.wrong_pod => return Conclusion::WrongPod,
        // Vault refused only this pod's request, so its role has no gate.
        Some(Announcement::RoleRefused(role, cause)) if work.attempt_failures > 0 => {
            return Conclusion::RoleRefused(role.clone(), cause.clone());
        }
        Some(Announcement::Retrying(cause)) => return Conclusion::Retrying(Some(cause.clone())),
        Some(Announcement::Reopened) => return Conclusion::Reopened,
        _ => {}
    }

    if work.dial_failures > 0 {
        return unreached(None);
    }
    if work.in_progress {
        return Conclusion::Delivering;
    }

    if work.attempt_failures > 0 {
        return Conclusion::Retrying(None);
    }
    if let Some(limit) = work.limit {
        return Conclusion::Limited(limit);
    }
    if work.crashes > 1 {
        return Conclusion::CrashLoop(work.crashes);
    }

    Conclusion::Queued
}

fn status(pod: &Pod) -> Option<&ContainerStatus> {
    match pod.role_request.as_ref().map(|role_request| &role_request.target) {
        Some(Target::Init { status, .. }) => Some(status),
        _ => None,
    }
}

/// The latest generation of the start `id`.
fn entry_of<'a>(ledger: &'a [(InstanceKey, Entry)], id: &ContainerId) -> Option<&'a Entry> {
    let same = ledger.iter().filter(|(key, _)| key.container_id == *id);
    same.max_by_key(|(key, _)| key.generation).map(|(_, entry)| entry)
}

fn accepted(ledger: &[(InstanceKey, Entry)]) -> Option<AttemptId> {
    ledger.iter().find_map(|(_, entry)| entry.accepted().cloned())
}

/// The accepted attempt, else the last one.
fn last_attempt(ledger: &[(InstanceKey, Entry)]) -> Option<(AttemptId, AttemptState)> {
    let taken = accepted(ledger).map(|id| (id, AttemptState::Over(Verdict::Accepted)));
    let last = || ledger.iter().filter_map(|(_, entry)| entry.attempts.last()).next_back();
    taken.or_else(|| last().map(|attempt| (attempt.id.clone(), attempt.state)))
}

impl Conclusion {
    pub fn delivery_status(&self) -> DeliveryStatus {
        match self {
            Self::Delivered(_) | Self::DeliveredWithoutCalls | Self::DeliveredStillRuns(_) | Self::DoneEarlier => {
                DeliveryStatus::Served
            }
            Self::InitWaiting
            | Self::NoAddress
            | Self::NoContainerId
            | Self::Reopened
            | Self::Secrets(SecretsCause::Reading { .. })
            | Self::Delivering
            | Self::Limited(_)
            | Self::Queued => DeliveryStatus::OnItsWay,
            Self::Login(state) => state.delivery_status(),
            Self::Unreadable(_) | Self::AskTheLeader(..) => DeliveryStatus::Unknown,
            _ => DeliveryStatus::Stuck,
        }
    }
}

#[cfg(test)]
mod tests;
