//! Whether the workload of an outdated pod gets a rolling restart.
//!
//! The timestamp in the pod template is the whole state. A pod that lacks the current one is older than the last restart,
//! so one change causes one rollout, whichever leader gets the reports. A newer pod reports a later change itself.

mod obstacle;
mod scheduler;
#[cfg(test)]
mod tests;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

pub use self::obstacle::Obstacle;
pub use self::scheduler::Scheduler;
use super::ids::{PodRef, Timestamp};

/// In the pod template. `kubectl rollout restart` sets the same one, so tools and operators already accept it.
pub const RESTARTED_AT_ANNOTATION: &str = "kubectl.kubernetes.io/restartedAt";

pub const ON_CHANGE_ANNOTATION: &str = "pod.boostport.com/vault-on-change";

/// A rollout that takes longer frees its place. Credentials with a TTL of an hour can wait for eight of them.
pub const STUCK_AFTER: Duration = Duration::from_secs(300);

/// The section `restarts` of the configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RestartLimits {
    /// `restarts.inFlight`: rollouts at the same time.
    pub in_flight: usize,
    /// `restarts.interval`: the least time between two restarts of one workload.
    pub interval: Duration,
}

impl RestartLimits {
    /// The leader reads each rollout every two seconds.
    pub const MAX_IN_FLIGHT: usize = 100;
}

impl Default for RestartLimits {
    /// Ten surges fit into most clusters, and 500 workloads of a minute each are done within an hour.
    fn default() -> Self {
        Self { in_flight: 10, interval: Duration::from_secs(60) }
    }
}

/// The controlling owner of a pod, as the pod claims it.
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
}

impl OwnerKind {
    /// The `kind` of the object.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::ReplicaSet => "ReplicaSet",
            Self::Deployment => "Deployment",
            Self::StatefulSet => "StatefulSet",
            Self::DaemonSet => "DaemonSet",
        }
    }
}

impl fmt::Display for Owner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind.as_str(), self.name)
    }
}

/// What has created a pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Origin {
    pub owner: Result<Owner, Obstacle>,
    /// The pod's copy of [`RESTARTED_AT_ANNOTATION`].
    pub restarted_at: Option<Arc<str>>,
}

/// A pod that is outdated, and whose replacement could get its secrets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    pub pod: PodRef,
    pub owner: Owner,
    pub restarted_at: Option<Arc<str>>,
    /// Of the credentials with which the application has started.
    pub expires: Option<Timestamp>,
    /// Of its first report.
    pub since: Timestamp,
}

/// A Deployment, StatefulSet or DaemonSet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Workload {
    pub reference: Owner,
    /// `resourceVersion`.
    pub version: Arc<str>,
    /// [`RESTARTED_AT_ANNOTATION`], as written.
    pub restarted_at: Option<Arc<str>>,
    /// The same, if it is a time.
    pub restart_time: Option<Timestamp>,
    /// Why its spec allows no restart.
    pub obstacle: Option<Obstacle>,
    /// All its pods have the current template, and are available.
    pub is_rolled_out: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RestartState {
    /// It waits for a free place.
    Due,
    /// The last restart is too recent, or not finished.
    TooSoon,
    /// A rollout replaces the pod.
    Started,
    Blocked(Obstacle),
}

/// `last_restart`: of this workload, by its template or by the leader's memory.
pub fn decide(
    request: &Request,
    workload: &Workload,
    last_restart: Option<Timestamp>,
    interval: Duration,
    now: Timestamp,
) -> RestartState {
    if let Some(obstacle) = &workload.obstacle {
        return RestartState::Blocked(obstacle.clone());
    }
    let is_within = |time: Duration| last_restart.is_some_and(|at| now < at.plus(time));
    let is_rolling = !workload.is_rolled_out && is_within(STUCK_AFTER);
    if request.restarted_at != workload.restarted_at {
        let is_stuck = !workload.is_rolled_out && !is_rolling;
        return if is_stuck { RestartState::Blocked(Obstacle::Stuck) } else { RestartState::Started };
    }
    if is_rolling || is_within(interval) { RestartState::TooSoon } else { RestartState::Due }
}
