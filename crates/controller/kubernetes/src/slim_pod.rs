//! Decodes the few fields of a pod that are needed, and converts them to a [`Pod`].
//!
//! All other fields are skipped while parsing and never allocated, so that a pod of 10 kB costs a few hundred bytes.
//! Absent, `null` or unknown values are accepted, unless the pod has no identity.

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;

use serde::Deserialize;
use serde::de::{Deserializer, IgnoredAny, Visitor};

use super::annotations::{Annotations, MAX_NAME_BYTES};
use super::truncate;
use domain::ids::{ContainerId, PodRef, PodUid, Timestamp};
use domain::pod::{
    ContainerState, ContainerStatus, MAX_TERMINATION_MESSAGE_BYTES, Oversight, Phase, Pod, RoleRequest, Target,
    Termination,
};

#[derive(Debug, Deserialize)]
pub(super) struct SlimPod {
    metadata: Metadata,
    spec: Option<Spec>,
    status: Option<Status>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Metadata {
    namespace: Option<String>,
    name: Option<String>,
    uid: Option<String>,
    resource_version: Option<String>,
    deletion_timestamp: Option<String>,
    annotations: Option<Annotations>,
    labels: Option<Labels>,
}

#[derive(Debug, Deserialize)]
struct Labels {
    #[serde(rename = "pod.boostport.com/vault-approle")]
    approle: Option<IgnoredAny>,
    #[serde(rename = "pod.boostport.com/vault-role")]
    role: Option<IgnoredAny>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Spec {
    node_name: Option<Arc<str>>,
    service_account_name: Option<Arc<str>>,
    host_network: Option<bool>,
    restart_policy: Option<String>,
    init_containers: Option<Vec<Container>>,
    containers: Option<Vec<Container>>,
    volumes: Option<Vec<Volume>>,
}

#[derive(Debug, Deserialize)]
struct Volume {
    projected: Option<Projected>,
}

#[derive(Debug, Deserialize)]
struct Projected {
    sources: Option<Vec<Projection>>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Projection {
    service_account_token: Option<Token>,
}

#[derive(Debug, Deserialize)]
struct Token {
    audience: Option<String>,
}

impl Volume {
    fn is_identity(&self) -> bool {
        let sources = self.projected.iter().flat_map(|projected| projected.sources.iter().flatten());
        let mut audiences = sources.filter_map(|source| source.service_account_token.as_ref()?.audience.as_ref());

        audiences.any(|audience| audience.starts_with(wire::proof::SCHEME))
    }
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Container {
    name: String,
    restart_policy: Option<String>,
    restart_policy_rules: Option<Vec<RestartRule>>,
    command: Option<Vec<Word>>,
    args: Option<Vec<Word>>,
    env: Option<Vec<Variable>>,
}

#[derive(Debug, Deserialize)]
struct Variable {
    value: Option<Word>,
}

/// An argument of a container, or the value of a variable. It may be a long script, so its text is not kept.
#[derive(Debug)]
struct Word {
    is_keep: bool,
    has_reference: bool,
    /// In a variable, the label would resolve that reference.
    is_resolvable: bool,
}

impl<'de> Deserialize<'de> for Word {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct WordVisitor;
        impl Visitor<'_> for WordVisitor {
            type Value = Word;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a string")
            }

            fn visit_str<E>(self, word: &str) -> Result<Word, E> {
                let has_reference = word.contains("vault") && references::text::first_line(word).is_some();
                let is_resolvable = has_reference && references::variable::is_reference(word);
                Ok(Word { is_keep: word == "keep", has_reference, is_resolvable })
            }
        }
        deserializer.deserialize_str(WordVisitor)
    }
}

/// Since Kubernetes 1.34. Each action restarts the container.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct RestartRule {
    exit_codes: Option<ExitCodes>,
}

#[derive(Debug, Deserialize)]
struct ExitCodes {
    operator: Option<String>,
    values: Option<Vec<i32>>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Status {
    phase: Option<String>,
    #[serde(rename = "podIP")]
    pod_ip: Option<String>,
    #[serde(rename = "podIPs")]
    pod_ips: Option<Vec<Address>>,
    init_container_statuses: Option<Vec<SlimContainerStatus>>,
}

#[derive(Debug, Deserialize)]
struct Address {
    ip: Option<String>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct SlimContainerStatus {
    name: String,
    #[serde(rename = "containerID")]
    container_id: Option<String>,
    restart_count: Option<i64>,
    state: Option<State>,
    last_state: Option<State>,
}

#[derive(Debug, Deserialize)]
struct State {
    running: Option<Running>,
    terminated: Option<Terminated>,
    waiting: Option<Waiting>,
}

#[derive(Debug, Deserialize)]
struct Waiting {
    message: Option<String>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Running {
    started_at: Option<String>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Terminated {
    #[serde(rename = "containerID")]
    container_id: Option<String>,
    exit_code: Option<i32>,
    finished_at: Option<String>,
    message: Option<String>,
}

/// A pod without namespace, name or UID cannot be told from others.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("the pod has no metadata.{0}")]
pub(super) struct NoIdentity(&'static str);

impl SlimPod {
    pub(super) fn take_version(&mut self) -> Option<String> {
        self.metadata.resource_version.take()
    }

    pub(super) fn into_pod(self) -> Result<Pod, NoIdentity> {
        let Self { metadata, spec, status } = self;
        let spec = spec.unwrap_or_default();
        let status = status.unwrap_or_default();
        let oversight = oversight(&metadata, &spec).or_else(|| missing_role_id(&metadata, &status));

        let reference = PodRef {
            namespace: given(metadata.namespace).ok_or(NoIdentity("namespace"))?.into(),
            name: given(metadata.name).ok_or(NoIdentity("name"))?.into(),
            uid: PodUid::from(given(metadata.uid).ok_or(NoIdentity("uid"))?.as_str()),
        };

        let login_container = metadata.annotations.as_ref().and_then(|all| all.login_container.as_deref());
        Ok(Pod {
            login: login_container.map(|name| Box::new(login_status(name, &spec, &status))),
            has_identity: spec.volumes.iter().flatten().any(Volume::is_identity),
            has_keep: spec.init_containers.iter().chain(&spec.containers).flatten().any(Container::is_keep),
            runs_to_completion: matches!(spec.restart_policy.as_deref(), Some("Never" | "OnFailure")),
            oversight,
            reference,
            node: spec.node_name.clone().unwrap_or_default(),
            service_account: spec.service_account_name.clone().unwrap_or_default(),
            host_network: spec.host_network.unwrap_or(false),
            grace_ends: metadata.deletion_timestamp.as_deref().and_then(timestamp),
            deleting: given(metadata.deletion_timestamp).is_some(),
            phase: phase(status.phase.as_deref()),
            ips: addresses(&status),
            role_request: metadata.annotations.and_then(|annotations| role_request(annotations, &spec, &status)),
        })
    }
}

fn oversight(metadata: &Metadata, spec: &Spec) -> Option<Oversight> {
    let no_annotations = Annotations::default();
    let annotations = metadata.annotations.as_ref().unwrap_or(&no_annotations);
    let has_label = metadata.labels.as_ref().is_some_and(|labels| labels.approle.is_some() || labels.role.is_some());
    let is_injected = annotations.container.is_some() || annotations.login_container.is_some();
    let first_container = |has_it: fn(&Container) -> bool| {
        let container = spec.init_containers.iter().chain(&spec.containers).flatten().find(|one| has_it(one))?;
        (!annotations.ignores_references).then(|| container.name.as_str().into())
    };

    if has_label {
        first_container(|one| one.words().any(|word| word.has_reference)).map(Oversight::ReferenceInArguments)
    } else if is_injected {
        None
    } else if annotations.needs_label {
        Some(Oversight::NoLabel)
    } else if annotations.has_literal_env {
        None
    } else {
        first_container(Container::has_resolvable_variable).map(Oversight::ReferenceWithoutLabel)
    }
}

/// The policy takes the `role_id` from a ConfigMap whose key is the AppRole. These are the kubelet's two messages for it.
fn missing_role_id(metadata: &Metadata, status: &Status) -> Option<Oversight> {
    metadata.labels.as_ref()?.approle?;
    let annotations = metadata.annotations.as_ref()?;
    let (role, name) = annotations.role.as_deref().zip(annotations.container.as_deref())?;

    let init = status.init_container_statuses.iter().flatten().find(|one| one.name == name)?;
    let message = init.state.as_ref()?.waiting.as_ref()?.message.as_deref()?;
    let is_missing = message.contains(&format!("couldn't find key {role} in ConfigMap"))
        || message.starts_with("configmap ") && message.ends_with("role-ids\" not found");

    is_missing.then(|| Oversight::NoRoleId(truncate(role, MAX_NAME_BYTES).into()))
}

fn given(text: Option<String>) -> Option<String> {
    text.filter(|text| !text.is_empty())
}

/// The API server sets `Pending` on a new pod.
fn phase(text: Option<&str>) -> Phase {
    match text {
        None | Some("" | "Pending") => Phase::Pending,
        Some("Running") => Phase::Running,
        Some("Succeeded") => Phase::Succeeded,
        Some("Failed") => Phase::Failed,
        Some(_) => Phase::Unknown,
    }
}

fn addresses(status: &Status) -> Vec<IpAddr> {
    let several = status.pod_ips.iter().flatten().filter_map(|address| address.ip.as_deref());
    let mut ips: Vec<IpAddr> = several.filter_map(|ip| ip.parse().ok()).collect();
    if ips.is_empty() {
        ips.extend(status.pod_ip.as_deref().and_then(|ip| ip.parse::<IpAddr>().ok()));
    }
    ips
}

fn role_request(annotations: Annotations, spec: &Spec, status: &Status) -> Option<RoleRequest> {
    let Annotations { role, container, misspelt, .. } = annotations;
    if role.is_none() && container.is_none() && misspelt.is_none() {
        return None;
    }

    let target = container.as_deref().map_or(Target::Missing, |name| target(name, spec, status));
    let kept = |text: Arc<str>| if text.len() > MAX_NAME_BYTES { truncate(&text, MAX_NAME_BYTES).into() } else { text };
    Some(RoleRequest { role: role.map(kept), container: container.map(kept), misspelt, target })
}

fn login_status(name: &str, spec: &Spec, status: &Status) -> ContainerStatus {
    match target(name, spec, status) {
        Target::Init { status, .. } => status,
        Target::Missing | Target::Ordinary => ContainerStatus::default(),
    }
}

fn target(name: &str, spec: &Spec, status: &Status) -> Target {
    let init: &[Container] = spec.init_containers.as_deref().unwrap_or_default();
    let Some(place) = init.iter().position(|container| container.name == name) else {
        let is_ordinary = spec.containers.iter().flatten().any(|container| container.name == name);
        return if is_ordinary { Target::Ordinary } else { Target::Missing };
    };

    let status_of = |name: &str| status.init_container_statuses.iter().flatten().find(|status| status.name == name);
    let container = &init[place];
    let of_it = status_of(name);
    let mut status = of_it.map_or_default(container_status);

    // Init containers run in order: this one succeeded before an earlier one was started again, so it will run again.
    let runs_again = |before: &Container| !before.is_sidecar() && status_of(&before.name).is_some_and(is_unfinished);
    if let ContainerState::Terminated(end) = &status.state
        && end.exit_code == 0
        && init[..place].iter().any(runs_again)
    {
        status = ContainerStatus { state: ContainerState::Waiting, last: Some(end.clone()) };
    }

    let last_code = match &status.state {
        ContainerState::Terminated(end) => end.exit_code,
        _ => status.last.as_ref().map_or(0, |end| end.exit_code),
    };

    Target::Init {
        sidecar: container.is_sidecar(),
        never_restarts: container.never_restarts_after(last_code, spec.restart_policy.as_deref()),
        restarts: of_it.and_then(|status| status.restart_count).map_or(0, |n| u32::try_from(n).unwrap_or(0)),
        status,
    }
}

impl Container {
    fn words(&self) -> impl DoubleEndedIterator<Item = &Word> {
        self.command.iter().chain(&self.args).flatten()
    }

    fn has_resolvable_variable(&self) -> bool {
        self.env.iter().flatten().flat_map(|variable| &variable.value).any(|value| value.is_resolvable)
    }

    fn is_keep(&self) -> bool {
        self.words().next_back().is_some_and(|word| word.is_keep)
    }

    /// For an init container, only this value makes it a sidecar.
    fn is_sidecar(&self) -> bool {
        self.restart_policy.as_deref() == Some("Always")
    }

    /// As the kubelet decides: first the container's rules, then its policy, then the pod's.
    fn never_restarts_after(&self, exit_code: i32, of_the_pod: Option<&str>) -> bool {
        let rules = self.restart_policy_rules.iter().flatten().filter_map(|rule| rule.exit_codes.as_ref());
        let restarts = |codes: &ExitCodes| {
            let named = codes.values.iter().flatten().any(|code| *code == exit_code);
            match codes.operator.as_deref() {
                Some("In") => named,
                Some("NotIn") => !named,
                _ => false,
            }
        };
        self.restart_policy.as_deref().or(of_the_pod) == Some("Never") && !rules.into_iter().any(restarts)
    }
}

/// Whether an init container runs or has yet to run.
fn is_unfinished(status: &SlimContainerStatus) -> bool {
    let ended_well = |state: &State| state.terminated.as_ref().is_some_and(|end| end.exit_code == Some(0));
    !status.state.as_ref().is_some_and(ended_well)
}

fn container_status(status: &SlimContainerStatus) -> ContainerStatus {
    let own_id = || id(status.container_id.as_deref());
    let state = match &status.state {
        Some(State { running: Some(running), .. }) => {
            ContainerState::Running { id: own_id(), since: running.started_at.as_deref().and_then(timestamp) }
        }
        Some(State { terminated: Some(end), .. }) => {
            let mut end = termination(end);
            // The id next to the current state belongs to it.
            end.id = end.id.or_else(own_id);
            ContainerState::Terminated(end)
        }
        _ => ContainerState::Waiting,
    };

    let last = status.last_state.as_ref().and_then(|state| state.terminated.as_ref()).map(termination);
    ContainerStatus { state, last }
}

fn termination(end: &Terminated) -> Termination {
    let message = end.message.as_deref().map(|text| truncate(text, MAX_TERMINATION_MESSAGE_BYTES));
    Termination {
        id: id(end.container_id.as_deref()),
        // A missing exit code is not a success.
        exit_code: end.exit_code.unwrap_or(-1),
        at: end.finished_at.as_deref().and_then(timestamp),
        message: message.filter(|text| !text.is_empty()).map(Into::into),
    }
}

fn id(text: Option<&str>) -> Option<ContainerId> {
    text.filter(|text| !text.is_empty()).map(ContainerId::from)
}

fn timestamp(text: &str) -> Option<Timestamp> {
    let moment: jiff::Timestamp = text.parse().ok()?;
    u64::try_from(moment.as_millisecond()).ok().map(Timestamp)
}

#[cfg(test)]
mod tests;
