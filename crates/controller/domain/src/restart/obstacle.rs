//! Why an outdated pod is not restarted, and what to do about it.

use std::sync::Arc;

use crate::problem::Problem;

pub const ON_CHANGE_ANNOTATION: &str = "pod.boostport.com/vault-on-change";

/// Only for a single pod: replicas that restart in place do not wait for each other.
const IN_PLACE: &str = "set vault-on-change: restart-containers";

const BY_HAND: &str = "replace its pods yourself, one after another";

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Obstacle {
    Disabled,
    NoOwner,
    /// With its kind.
    UnknownOwner(Arc<str>),
    /// No such object has the UID that the pod names.
    OwnerGone,
    /// The pod template lacks the annotation.
    NotRequested,
    /// With its name. Any but `RollingUpdate`.
    Strategy(Arc<str>),
    Paused,
    Partition,
    Stuck,
    /// The pod is not ready, and its StatefulSet has `OrderedReady`.
    Unready,
    /// With the owner of the workload, if it has one.
    Undone(Option<Arc<str>>),
    RolloutsDisabled,
    /// The admission policy cannot read the template that a Rollout's `workloadRef` names.
    WorkloadRef,
    RolloutPaused,
    /// A Rollout has one replica.
    SingleReplica,
    /// A Rollout routes requests to a single pod of one version.
    SinglePod,
    TooFewReady,
    /// The same, and the pod itself is not ready.
    UnreadyInRollout,
    RestartScheduled,
    NotEvicted,
    NoGuard,
    VaultUnavailable(Problem),
    /// The API server has not answered, or has refused a request.
    ApiServer(Problem),
}

impl Obstacle {
    /// Whether it lasts until a user changes a setting, and holds whether the pod is ready or not.
    ///
    /// A pod with expired variables becomes unready then. So this must leave out each step of a rollout, which would
    /// wait for that pod for ever. A template without the annotation is such a step, because the pod still has it.
    pub fn rules_restarts_out(&self) -> bool {
        matches!(
            self,
            Self::Disabled
                | Self::NoOwner
                | Self::UnknownOwner(_)
                | Self::OwnerGone
                | Self::Strategy(_)
                | Self::RolloutsDisabled
                | Self::WorkloadRef
                | Self::SingleReplica
        )
    }

    /// Whether the pod's own readiness is the cause.
    pub fn is_unready_pod(&self) -> bool {
        matches!(self, Self::Unready | Self::UnreadyInRollout)
    }

    pub fn problem(&self) -> Problem {
        match self {
            Self::Disabled => {
                Problem::new("this installation does not restart workloads", "set restarts.enabled=true in the chart")
            }
            Self::NoOwner => Problem::new(
                "it has no Deployment, StatefulSet or DaemonSet",
                format!("replace the pod yourself, or {IN_PLACE}"),
            ),
            // Its pods have a restartPolicy that allows no restart in place.
            Self::UnknownOwner(kind) if &**kind == "Job" => {
                Problem::new("it belongs to a Job", "replace the pod yourself, or remove vault-on-change")
            }
            Self::UnknownOwner(kind) => Problem::new(
                format!("it belongs to a {kind:?}, and not to a Deployment, StatefulSet or DaemonSet"),
                BY_HAND,
            ),
            Self::OwnerGone => Problem::new("its owner does not exist", "replace the pod yourself"),
            Self::NotRequested => Problem::new(
                format!("the pod template of its workload lacks the annotation {ON_CHANGE_ANNOTATION}: restart"),
                "add it there",
            ),
            Self::Strategy(name) => Problem::new(
                format!("its workload has the strategy {name}, which does not replace one pod after another"),
                format!("use RollingUpdate, or {BY_HAND}"),
            ),
            Self::Paused => Problem::new("its Deployment is paused", "run kubectl rollout resume"),
            Self::Partition => Problem::new(
                "its StatefulSet has a partition, which keeps some pods as they are",
                format!("set the partition to 0, or {BY_HAND}"),
            ),
            Self::Stuck => Problem::new(
                "the rollout of its workload makes no progress",
                "find the pods that are not ready with kubectl get pods, and repair them or run kubectl rollout undo",
            ),
            Self::Unready => Problem::new(
                "it is not ready, and a StatefulSet with OrderedReady then replaces no pod",
                "to recover now, delete the pod. For the next time, set restarts.inPlace=true in the chart",
            ),
            Self::Undone(operator) => {
                let client =
                    operator.as_ref().map_or("another client".into(), |name| format!("its owner, the {name},"));
                Problem::new(format!("the workload was restarted twice, and {client} has undone both"), BY_HAND)
            }
            Self::RolloutsDisabled => Problem::new(
                "it belongs to a Rollout, which this installation does not restart",
                format!("set restarts.rollouts=true in the chart, or {BY_HAND}"),
            ),
            Self::WorkloadRef => Problem::new(
                "its Rollout has workloadRef, and does not ask for restarts itself",
                format!("also give the Rollout's own metadata the annotation {ON_CHANGE_ANNOTATION}: restart"),
            ),
            Self::RolloutPaused => {
                Problem::new("its Rollout has spec.paused", "resume it, or replace the pod yourself")
            }
            Self::SingleReplica => Problem::new(
                "a single pod serves its Rollout, and Argo Rollouts evicts a pod before it starts the next",
                format!("run two replicas, replace the pod yourself, or {IN_PLACE}"),
            ),
            Self::SinglePod => Problem::new(
                "a single pod serves one version of its canary, and Argo Rollouts evicts a pod before it starts the next",
                format!("run two pods of each version, finish the canary, or {BY_HAND}"),
            ),
            Self::TooFewReady => Problem::new(
                "its Rollout has too few ready pods for Argo Rollouts to evict one",
                "repair or delete the pods that are not ready, also those of a canary or preview, or abort that release",
            ),
            Self::UnreadyInRollout => Problem::new(
                "it is not ready, and its Rollout has too few ready pods for Argo Rollouts to evict one",
                "if an old secret is the cause, delete this pod: its replacement gets the latest secrets. Otherwise \
                 repair its release, or abort it",
            ),
            Self::RestartScheduled => {
                Problem::new("its Rollout has a spec.restartAt in the future", "wait until then, or remove that field")
            }
            Self::NotEvicted => Problem::new(
                "Argo Rollouts has not finished the last restart",
                "check that its controller runs, that the new pods are ready, and that a PodDisruptionBudget allows evictions",
            ),
            Self::NoGuard => Problem::new(
                "the admission policy that limits the controller to one annotation is not active",
                "install the chart again with restarts.enabled=true",
            ),
            Self::VaultUnavailable(cause) => cause.within("a new pod would get no secrets: "),
            Self::ApiServer(cause) => cause.clone(),
        }
    }
}
