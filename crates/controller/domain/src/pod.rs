//! Which pods get a `secret_id`: those whose annotated init container runs and has an id, if the pod has an address and
//! is not being deleted.
//!
//! The status of the init container decides, not the phase of the pod. When a node restarts, init containers run again,
//! and kubelets 1.28 to 1.31 report the phase `Running` meanwhile. If such an init container fails, every kubelet
//! reports `Running` until its next start.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use super::ids::{ContainerId, InvalidRoleName, PodRef, RoleName, Timestamp};

pub const ROLE_ANNOTATION: &str = "pod.boostport.com/vault-approle";
/// Names the init container that receives the push.
pub const CONTAINER_ANNOTATION: &str = "pod.boostport.com/vault-init-container";
/// Names the init container that logs in with the pod's service account. Such a pod gets no push.
pub const LOGIN_ANNOTATION: &str = "pod.boostport.com/vault-login-container";

/// The part of a pod that the controller keeps: a few hundred bytes, since thousands of pods may start at once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pod {
    pub reference: PodRef,
    /// Empty until the pod is scheduled.
    pub node: Arc<str>,
    pub service_account: Arc<str>,
    /// The pod has the address of its node.
    pub host_network: bool,
    pub deleting: bool,
    /// `deletionTimestamp`: the end of the grace period of a pod that is being deleted.
    pub grace_ends: Option<Timestamp>,
    pub phase: Phase,
    pub ips: Vec<IpAddr>,
    /// `None` if the pod has neither annotation.
    pub role_request: Option<RoleRequest>,
    /// If the pod logs in with its service account: the status of the container in [`LOGIN_ANNOTATION`].
    pub login: Option<Box<ContainerStatus>>,
    /// It has a token for a controller, so it must authenticate, whatever its binding says.
    pub has_identity: bool,
    /// A container has the argument `keep`.
    pub has_keep: bool,
    /// Its containers are meant to exit, as those of a Job.
    pub runs_to_completion: bool,
    pub oversight: Option<Oversight>,
}

/// Why a pod that no policy refuses gets no secrets, or a reference as text.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Oversight {
    /// It has annotations for injection, and no label.
    NoLabel,
    /// It has no label, and this container has a reference in a variable.
    ReferenceWithoutLabel(Arc<str>),
    /// In the command or the arguments of this container of a labelled pod.
    ReferenceInArguments(Arc<str>),
    /// The kubelet cannot start the init container, because the namespace has no `role_id` for this AppRole.
    NoRoleId(Arc<str>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    Pending,
    /// Init containers may run again in this phase.
    Running,
    Succeeded,
    Failed,
    Unknown,
}

/// The two annotations of a pod, and the container that they name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RoleRequest {
    /// The value of [`ROLE_ANNOTATION`].
    pub role: Option<Arc<str>>,
    /// The value of [`CONTAINER_ANNOTATION`].
    pub container: Option<Arc<str>>,
    pub misspelt: Option<Box<Misspelt>>,
    pub target: Target,
}

/// Names of other annotations that resemble a missing one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Misspelt {
    /// Resembles [`ROLE_ANNOTATION`].
    pub role: Option<Arc<str>>,
    /// Resembles [`CONTAINER_ANNOTATION`].
    pub container: Option<Arc<str>>,
}

/// The container that [`CONTAINER_ANNOTATION`] names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Target {
    Missing,
    Ordinary,
    Init {
        /// A native sidecar: an init container with `restartPolicy: Always`.
        sidecar: bool,
        /// The kubelet does not restart it after a failure, by `restartPolicy` and `restartPolicyRules` of the
        /// container, else by `restartPolicy` of the pod.
        never_restarts: bool,
        restarts: u32,
        status: ContainerStatus,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct ContainerStatus {
    pub state: ContainerState,
    /// `lastState`: how the previous start ended, if the kubelet still reports it.
    pub last: Option<Termination>,
}

#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub enum ContainerState {
    /// Also without a status, and for a container that has ended and will run again because an earlier init container
    /// runs again.
    #[default]
    Waiting,
    Running {
        /// The kubelet may report it later than the state.
        id: Option<ContainerId>,
        /// In whole seconds.
        since: Option<Timestamp>,
    },
    Terminated(Termination),
}

/// How one start of a container ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Termination {
    /// `None` if the container was never created.
    pub id: Option<ContainerId>,
    pub exit_code: i32,
    /// `finishedAt`, in whole seconds.
    pub at: Option<Timestamp>,
    /// The container's termination log, cut to [`MAX_TERMINATION_MESSAGE_BYTES`].
    pub message: Option<Arc<str>>,
}

/// Long enough for the lines `attempt=<id>` and `expires=<time>`, and for two warnings with the place in an object.
pub const MAX_TERMINATION_MESSAGE_BYTES: usize = 512;

/// The exit code of an init container that accepted a push, but could not deliver its secrets.
pub const EXIT_SECRET_FAILED: i32 = 10;

/// The exit code of an init container that has got no usable push in time.
const EXIT_TIMEOUT: i32 = 3;

impl Termination {
    /// Whether the init container accepted a push, and failed afterwards. Only then does a failure name an attempt.
    pub fn failed_after_push(&self) -> bool {
        let names_attempt = self.message.as_deref().is_some_and(|message| message.starts_with("attempt="));
        self.exit_code == EXIT_SECRET_FAILED || (self.exit_code != 0 && names_attempt)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decision {
    /// The pod has no annotations of kubernetes-vault, is being deleted, or has ended.
    Ignore,
    /// The next change of its status decides.
    Wait,
    /// The pod cannot be served until it is changed.
    Refuse(PodError),
    Deliver(Candidate),
}

/// An init container that waits for a push.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Candidate {
    pub container: Arc<str>,
    pub container_id: ContainerId,
    pub role: RoleName,
    /// In whole seconds, by the node's clock.
    pub running_since: Option<Timestamp>,
}

/// Why a pod cannot be served until it is changed.
#[derive(Clone, Debug, PartialEq, Eq, Hash, thiserror::Error)]
pub enum PodError {
    /// The missing annotation, and another one that may be a misspelling of it.
    #[error(
        "the annotation {0} is missing{misspelt}; a pod needs both {ROLE_ANNOTATION} and {CONTAINER_ANNOTATION}, \
         which the admission policy adds to a new pod with the label {ROLE_ANNOTATION}",
        misspelt = .1.as_deref().map_or_else(String::new, |other| format!(" (there is {other})"))
    )]
    AnnotationMissing(&'static str, Option<Arc<str>>),
    #[error("the annotation {ROLE_ANNOTATION} is not a valid AppRole name: {0}")]
    InvalidRole(#[from] InvalidRoleName),
    #[error("the annotation {CONTAINER_ANNOTATION} names {0:?}, but the pod has no init container of that name")]
    NoSuchContainer(Arc<str>),
    #[error(
        "the annotation {CONTAINER_ANNOTATION} names {0:?}, which is a regular container; it must be an init container"
    )]
    OrdinaryContainer(Arc<str>),
    #[error(
        "the init container {0:?} failed with exit code {1}, and its restartPolicy is Never, so it does not run again"
    )]
    WillNotRestart(Arc<str>, i32),
    #[error(
        "the init container {0:?} has restartPolicy Always and was restarted; the controller serves it at its first start only"
    )]
    RestartedSidecar(Arc<str>),
    /// The service account with its namespace, and the AppRole. The text names no binding, because those of other teams
    /// do not concern the pod's author.
    #[error("no binding allows {0} to have the AppRole {1}; ask the operator of kubernetes-vault")]
    NotBound(String, RoleName),
    #[error(
        "this is a mirror pod, which any node can create; use a DaemonSet, or run the controller without bindings and \
         with ACCEPT_RISKS=any-pod-gets-any-approle"
    )]
    MirrorPod,
}

impl PodError {
    pub(super) fn not_bound(pod: &Pod, role: RoleName) -> Self {
        Self::NotBound(owner(pod), role)
    }
}

/// The service account of `pod` with its namespace.
pub fn owner(pod: &Pod) -> String {
    let namespace = &pod.reference.namespace;
    match &*pod.service_account {
        "" => format!("a mirror pod in the namespace {namespace}"),
        account => format!("the service account {account} in the namespace {namespace}"),
    }
}

impl Pod {
    /// The termination message of our init container, if it has succeeded.
    pub fn success_message(&self) -> Option<&str> {
        let ContainerState::Terminated(Termination { exit_code: 0, message, .. }) = &self.init_status()?.state else {
            return None;
        };
        message.as_deref()
    }

    /// The termination message of our init container, if its last finished run has failed.
    pub fn failure_message(&self) -> Option<&str> {
        self.last_run().filter(|end| end.exit_code != 0)?.message.as_deref()
    }

    /// The last finished run of our init container, if it has waited in vain. The pod then still waits, also in its back-off.
    pub fn timed_out_run(&self) -> Option<&Termination> {
        self.last_run().filter(|end| end.exit_code == EXIT_TIMEOUT)
    }

    fn last_run(&self) -> Option<&Termination> {
        let status = self.init_status()?;

        if let ContainerState::Terminated(end) = &status.state { Some(end) } else { status.last.as_ref() }
    }

    fn init_status(&self) -> Option<&ContainerStatus> {
        match &self.role_request {
            Some(RoleRequest { target: Target::Init { status, .. }, .. }) => Some(status),
            _ => self.login.as_deref(),
        }
    }
}

impl Phase {
    /// No container of the pod runs or will run.
    pub fn is_final(self) -> bool {
        matches!(self, Self::Succeeded | Self::Failed)
    }
}

/// The pod of a native sidecar without a startup probe becomes `Running` at once, and the sidecar's status never shows
/// whether it was served. So the pod counts as starting for this long: longer than the 5 minutes that an init container
/// waits by default, and shorter than the 10 minutes for which the ledger remembers a delivery.
pub const SIDECAR_WAITS: Duration = Duration::from_secs(6 * 60);

/// Whether `pod` may need a push, now or after a restart of its init container. The controller keeps only such pods in
/// memory.
pub fn is_starting(pod: &Pod, now: Timestamp) -> bool {
    if pod.phase == Phase::Pending {
        return true;
    }

    let Some(RoleRequest { target: Target::Init { sidecar, never_restarts, restarts, status }, .. }) =
        &pod.role_request
    else {
        return false;
    };

    if pod.phase.is_final() || pod.deleting {
        return false;
    }

    match &status.state {
        ContainerState::Running { since, .. } if *sidecar => {
            *restarts == 0 && since.is_some_and(|since| now.since(since) < SIDECAR_WAITS)
        }
        ContainerState::Running { .. } => true,
        ContainerState::Terminated(end) => end.exit_code != 0 && !never_restarts && !sidecar,
        ContainerState::Waiting => status.last.is_some() && !sidecar,
    }
}

pub fn decide(pod: &Pod) -> Decision {
    let Some(role_request) = &pod.role_request else { return Decision::Ignore };
    if pod.deleting || pod.phase.is_final() {
        return Decision::Ignore;
    }

    match candidate(pod, role_request) {
        Ok(Some(candidate)) => Decision::Deliver(candidate),
        Ok(None) => Decision::Wait,
        Err(refusal) => Decision::Refuse(refusal),
    }
}

/// Whether the annotation names a native sidecar.
pub fn is_sidecar(pod: &Pod) -> bool {
    matches!(pod.role_request, Some(RoleRequest { target: Target::Init { sidecar: true, .. }, .. }))
}

/// Whether the annotation names a native sidecar in a pod whose other containers were started. It keeps running, served
/// or not.
pub fn runs_beside(pod: &Pod) -> bool {
    is_sidecar(pod) && pod.phase != Phase::Pending
}

/// Whether `keep` may have restarted all containers. The init container then exits at once, and needs no push.
pub fn may_restart_in_place(pod: &Pod) -> bool {
    let Some(RoleRequest { target: Target::Init { status, .. }, .. }) = &pod.role_request else { return false };
    // The kubelet removes the containers for such a restart, so their last state has no id.
    pod.has_keep && status.last.as_ref().is_some_and(|end| end.id.is_none())
}

fn candidate(pod: &Pod, role_request: &RoleRequest) -> Result<Option<Candidate>, PodError> {
    let missing = |name, of: fn(&Misspelt) -> &Option<Arc<str>>| {
        PodError::AnnotationMissing(name, role_request.misspelt.as_deref().and_then(|misspelt| of(misspelt).clone()))
    };
    let role = role_request.role.as_deref().ok_or_else(|| missing(ROLE_ANNOTATION, |misspelt| &misspelt.role))?;
    let container = role_request.container.clone();
    let container = container.ok_or_else(|| missing(CONTAINER_ANNOTATION, |misspelt| &misspelt.container))?;
    let role = RoleName::parse(role)?;

    let (sidecar, never_restarts, restarts, status) = match &role_request.target {
        Target::Missing => return Err(PodError::NoSuchContainer(container)),
        Target::Ordinary => return Err(PodError::OrdinaryContainer(container)),
        Target::Init { sidecar, never_restarts, restarts, status } => (*sidecar, *never_restarts, *restarts, status),
    };
    match &status.state {
        ContainerState::Waiting => Ok(None),
        // It has had its `secret_id`, so no Event may say that none is delivered.
        ContainerState::Terminated(end) if end.failed_after_push() => Ok(None),
        ContainerState::Terminated(end) if end.exit_code != 0 && never_restarts && !sidecar => {
            Err(PodError::WillNotRestart(container, end.exit_code))
        }
        ContainerState::Terminated(_) => Ok(None),
        ContainerState::Running { .. } if sidecar && restarts > 0 => Err(PodError::RestartedSidecar(container)),
        ContainerState::Running { id, since } => Ok(id
            .clone()
            .filter(|_| !pod.ips.is_empty())
            .map(|container_id| Candidate { container, container_id, role, running_since: *since })),
    }
}

/// How one start of the annotated init container ended, by the status of its pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StartOutcome {
    /// It still runs, or the status lags behind.
    Open,
    Exited {
        code: i32,
        message: Option<Arc<str>>,
        /// In whole seconds, by the node's clock.
        at: Option<Timestamp>,
        /// When the next start began, if the status shows one: in whole seconds, by the node's clock. Zero if the
        /// status does not say when.
        next: Option<Timestamp>,
    },
    /// The pod's other containers were started, so it must have succeeded, although no status says so.
    Passed,
    /// Unknown: the pod is gone or replaced, or its status shows only other starts.
    Lost,
}

impl StartOutcome {
    /// For logs: without the container's message.
    pub fn label(&self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Exited { code: 0, .. } => "exited_well",
            Self::Exited { .. } => "failed",
            Self::Passed => "passed",
            Self::Lost => "lost",
        }
    }
}

/// How the start `id` of the annotated init container of the pod `reference` ended. `found`: the pod that now has that
/// name, if any.
pub fn start_outcome(found: Option<&Pod>, reference: &PodRef, id: &ContainerId) -> StartOutcome {
    let Some(pod) = found.filter(|pod| pod.reference.uid == reference.uid) else { return StartOutcome::Lost };
    let status = match pod.role_request.as_ref().map(|role_request| &role_request.target) {
        Some(Target::Init { status, .. }) => Some(status),
        _ => None,
    };
    if let Some(status) = status
        && let Some(end) = termination_of(status, id)
    {
        let code = end.exit_code;
        let message = end.message.clone();
        let at = end.at;
        return StartOutcome::Exited { code, message, at, next: start_after(status, id) };
    }

    let Some(status) = status.filter(|_| !pod.phase.is_final()) else {
        return if matches!(pod.phase, Phase::Running | Phase::Succeeded) {
            StartOutcome::Passed
        } else {
            StartOutcome::Lost
        };
    };

    match &status.state {
        ContainerState::Running { id: Some(now), .. } if now == id => StartOutcome::Open,
        // Without an id, the status does not say which start it describes. The next one will.
        ContainerState::Running { id: None, .. } => StartOutcome::Open,
        // Some kubelets report no status for an init container that has succeeded.
        ContainerState::Waiting if pod.phase == Phase::Running && status.last.is_none() => StartOutcome::Passed,
        ContainerState::Waiting => StartOutcome::Open,
        // An init container does not start again after a success.
        ContainerState::Terminated(Termination { id: None, exit_code: 0, .. }) => StartOutcome::Passed,
        ContainerState::Running { .. } | ContainerState::Terminated(_) => StartOutcome::Lost,
    }
}

fn termination_of<'a>(status: &'a ContainerStatus, id: &ContainerId) -> Option<&'a Termination> {
    let current = match &status.state {
        ContainerState::Terminated(end) => Some(end),
        // If `lastState` names the running container, `state` counts, as in `decide`.
        ContainerState::Running { id: Some(now), .. } if now == id => return None,
        _ => None,
    };
    current.into_iter().chain(&status.last).find(|end| end.id.as_ref() == Some(id))
}

/// When a later start than `id` began.
fn start_after(status: &ContainerStatus, id: &ContainerId) -> Option<Timestamp> {
    match &status.state {
        ContainerState::Running { id: now, since } if now.as_ref() != Some(id) => Some(since.unwrap_or_default()),
        ContainerState::Terminated(end) if end.id.as_ref() != Some(id) => Some(Timestamp::default()),
        _ => None,
    }
}

#[cfg(test)]
mod tests;
