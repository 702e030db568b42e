//! What the leader reads about outdated pods and their workloads.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use super::entry::START_TIME;
use super::obstacle::Obstacle;
use crate::ids::{PodRef, Timestamp};

/// In the pod template. `kubectl rollout restart` sets the same one, so tools and operators already accept it.
pub const RESTARTED_AT_ANNOTATION: &str = "kubectl.kubernetes.io/restartedAt";

/// A controlling owner, as the object that it owns claims it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Owner {
    pub namespace: Arc<str>,
    pub kind: OwnerKind,
    pub name: Arc<str>,
    pub uid: Arc<str>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum OwnerKind {
    ReplicaSet,
    Deployment,
    StatefulSet,
    DaemonSet,
    /// This kind belongs to Argo Rollouts.
    Rollout,
}

impl OwnerKind {
    /// The `kind` of the object.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::ReplicaSet => "ReplicaSet",
            Self::Deployment => "Deployment",
            Self::StatefulSet => "StatefulSet",
            Self::DaemonSet => "DaemonSet",
            Self::Rollout => "Rollout",
        }
    }

    pub fn api_version(self) -> &'static str {
        if self == Self::Rollout { "argoproj.io/v1alpha1" } else { "apps/v1" }
    }
}

impl fmt::Display for Owner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind.as_str(), self.name)
    }
}

/// What a restart needs to know about a pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Origin {
    /// Its Deployment, StatefulSet, DaemonSet or Rollout.
    pub owner: Result<Owner, Obstacle>,
    /// The pod's copy of [`RESTARTED_AT_ANNOTATION`].
    pub restarted_at: Option<Arc<str>>,
    pub created: Timestamp,
    pub is_ready: bool,
    /// How long it has needed to become ready, or else what its probes allow. `None` while it is not ready.
    pub start_time: Option<Duration>,
    /// It is `None` unless the sidecar can restart all containers of the pod.
    pub in_place: Option<LastStart>,
}

/// The last start of a pod's containers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LastStart {
    /// The end of its last init container, or else the start of its sidecar.
    pub at: Timestamp,
    /// It is of no use while the pod is ready.
    pub unready_since: Timestamp,
    /// How often they were restarted before.
    pub restarts: u32,
    /// The pod's spec allows a start this much time.
    pub allowed: Duration,
}

impl LastStart {
    /// The wait stops growing at 64 times its first length.
    const DOUBLINGS_MAX: u32 = 6;

    /// The wait doubles with each restart, so that a slow start or a migration is not cut short again and again.
    pub(super) fn fails_at(self, usual: Duration) -> Timestamp {
        let first_wait = usual.saturating_mul(2).saturating_add(START_TIME);
        // A pod that has been ready since this start was not cut short, however many rotations it has seen.
        let doublings = if self.unready_since > self.at { 0 } else { self.restarts.min(Self::DOUBLINGS_MAX) };

        self.at.plus(first_wait.saturating_mul(1 << doublings))
    }
}

impl Origin {
    /// Of a pod that gets no restart.
    pub fn blocked(obstacle: Obstacle) -> Self {
        Self {
            owner: Err(obstacle),
            restarted_at: None,
            created: Timestamp::default(),
            is_ready: true,
            start_time: None,
            in_place: None,
        }
    }
}

/// A pod that is outdated, and whose replacement could get its secrets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    pub pod: PodRef,
    pub owner: Owner,
    pub restarted_at: Option<Arc<str>>,
    pub created: Timestamp,
    pub is_ready: bool,
    pub start_time: Option<Duration>,
    pub in_place: Option<LastStart>,
    /// Of the credentials with which the application has started.
    pub expires: Option<Timestamp>,
    /// Of its first report.
    pub since: Timestamp,
    /// Of its last report.
    pub reported_at: Timestamp,
    /// When the pod was last read.
    pub read_at: Timestamp,
    /// Afterwards it starts no restart. A sidecar whose reports are refused backs off, so its last one may be stale.
    pub confirmed_until: Timestamp,
}

/// A Deployment, StatefulSet, DaemonSet or Rollout.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Workload {
    pub reference: Owner,
    /// `resourceVersion`.
    pub version: Arc<str>,
    /// A hash of the pod template, or of a Rollout's `restartAt`.
    pub template: u64,
    /// [`RESTARTED_AT_ANNOTATION`] or `restartAt`, as written.
    pub restarted_at: Option<Arc<str>>,
    /// The same, if it is a time.
    pub restart_time: Option<Timestamp>,
    /// Why its spec allows no restart.
    pub obstacle: Option<Obstacle>,
    /// The kind and name of its own controlling owner.
    pub operator: Option<Arc<str>>,
    /// A StatefulSet with `OrderedReady`. It replaces no pod while one is not ready.
    pub is_ordered: bool,
    /// `minReadySeconds`.
    pub min_ready: Duration,
    pub status: Status,
}

impl Workload {
    pub(super) fn is_argo_rollout(&self) -> bool {
        self.reference.kind == OwnerKind::Rollout
    }

    /// Whether the last restart replaces this pod. The pods of a Rollout get no copy of its timestamp.
    pub(super) fn replaces(&self, request: &Request) -> bool {
        if self.is_argo_rollout() {
            return self.restart_time.is_some_and(|time| request.created < time);
        }
        request.restarted_at != self.restarted_at
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Status {
    /// The controller manager has seen the current spec.
    pub is_current: bool,
    pub wanted: u64,
    /// The pods with an earlier template.
    pub old_pods: u64,
    pub new_pods: u64,
    pub available: u64,
    /// All pods of the current template have once been available, or there is no earlier revision.
    pub has_completed: bool,
    /// `ProgressDeadlineExceeded`.
    pub is_past_deadline: bool,
    /// Argo Rollouts would evict no pod now, or the last one that serves requests.
    pub has_too_few_ready: bool,
    /// Argo Rollouts may evict all pods of one version together, while requests are routed to that version.
    pub may_evict_whole_version: bool,
}

impl Status {
    /// A pod with the current template holds up nothing, unless Kubernetes itself waits for it.
    pub fn is_rolling_out(&self, is_ordered: bool) -> bool {
        // `kubectl rollout undo` must still lead to the last release that worked.
        let may_have_failed = !self.has_completed && self.available == 0;
        let waits_for_a_pod = is_ordered && self.available < self.wanted;
        !self.is_current || self.old_pods > 0 || may_have_failed || waits_for_a_pod
    }
}
