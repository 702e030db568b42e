//! What the spec and the status of one pod say about its secrets.

use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::time::Duration;

use references::Source;
use references::all_keys::{self, AllKeys, InvalidLine};
use references::pod::PodView;
use references::summary::{Incomplete, Kind, Secret, Summary, certificate_expiry_in};

use crate::containers::Containers;
use crate::declared::{self, Declared};
use crate::hand_written::{HandWritten, OtherInit};
use crate::object::{ContainerSpec, ContainerStatus, PodObject, StateDetails};
use crate::selection::Selection;
use crate::times::Times;
use crate::variables::Variables;
use crate::verdict::{Advice, State, Verdict};
use crate::warnings;
use crate::workloads::Name;
use crate::written::Writer;

/// `KubernetesVaultSecretOutdated` waits for this time.
const LONG_REFRESH_INTERVAL: Duration = Duration::from_secs(1_800);

pub struct Pod {
    pub name: Name,
    pub uid: String,
    pub resource_version: String,
    pub workload: Name,
    pub node: String,
    /// The kubelet no longer updates its volumes.
    pub is_terminating: bool,
    pub follows_refresh: bool,
    /// The watcher's `--refresh-selector` does not match its labels.
    pub is_excluded_from_refresh: bool,
    /// It is `None` unless a change of its secrets restarts its workload.
    pub rolling: Option<Rolling>,
    /// How often its containers were restarted, and its value of `vault-refresh`. Each makes the sidecar's summary old.
    pub disturbances: (u32, Option<u32>),
    /// It is meant to end, as the pod of a Job or of a task in Airflow.
    pub runs_to_completion: bool,
    /// The application gets a token, and may read any secret with it.
    pub has_only_token: bool,
    /// How often the sidecar reads its secrets. It is `None` for the default.
    pub refresh_interval: Option<Duration>,
    /// The spec shows no secret, but only a summary can rule one out.
    pub(crate) may_hide_secrets: bool,
    /// One of our containers has started again, and has then read the annotations as they were at that time.
    pub(crate) has_restarted: bool,
    pub(crate) unresolved: Vec<Verdict>,
    /// The faults with which the pod has started, as its init containers report them.
    pub warnings: Vec<Verdict>,
    /// The secrets of `vault-all-keys`.
    pub(crate) all_keys: Result<Vec<AllKeys>, InvalidLine>,
    pub(crate) variables: Variables,
    pub(crate) declared: Declared,
    pub(crate) hand_written: HandWritten,
    /// The init container has published this. It is empty if it has not.
    pub(crate) at_start: Summary,
    /// The first expiry of a stored certificate that the init container has written.
    pub(crate) first_certificate_expiry_seconds: Option<i64>,
    /// The run of the init container, on the node's clock.
    pub(crate) init_started_millis: Option<i64>,
    pub(crate) init_finished_millis: Option<i64>,
    pub(crate) evidence: Evidence,
    pub(crate) sidecar: Option<String>,
    pub(crate) containers: Containers,
    pub(crate) writer: Option<Writer>,
    pub(crate) refresh: Option<u32>,
    /// The init container's own VAULT_ADDR and VAULT_NAMESPACE are only compared, and never used.
    pub(crate) vault_address: Option<String>,
    pub(crate) vault_namespace: Option<String>,
}

/// What the watcher needs to know about a pod with `vault-on-change: restart`.
pub struct Rolling {
    /// Each rolling restart gives the new pods another value.
    pub restarted_at: Option<String>,
    /// The API server writes this time in UTC, so its text can be compared.
    pub created: Option<String>,
    pub is_ready: bool,
}

pub(crate) enum Evidence {
    /// No container can have started. On a node, one may run before the status says so.
    NoNode,
    /// The pod has no sidecar, so it still has what the init container has written.
    AtStart,
    /// The sidecar's log has not been read yet.
    InLog,
    OfSidecar(Summary),
    /// The pod has only a token, or the init container of the Go version.
    NoSummary,
    /// This verdict applies to all secrets.
    Lacking(Verdict),
}

impl Pod {
    /// Returns `None` if the pod has nothing to do with us.
    pub fn of(object: &PodObject) -> Option<Self> {
        let view = object.view();
        let init = view.our_init_container().and_then(|init| object.container(init.name));
        let unresolved = declared::unresolved(object, &view);
        if init.is_none() && unresolved.is_empty() {
            return None;
        }

        let status = init.map_or_default(|init| object.status_of(&init.name));
        let end = status.state.terminated.as_ref();
        let summary = end.and_then(|end| Summary::last_in(&end.message));
        let at_start = summary.clone().and_then(Result::ok).unwrap_or_default();

        let sidecar = init.and_then(|init| object.our_sidecar(init));
        let declared = init.map_or_default(|init| Declared::of(object, &view, init));
        let hand_written = init.map_or_default(|init| HandWritten::of(object, &view, init, &declared, sidecar));

        let sidecar_status = sidecar.map(|sidecar| object.status_of(&sidecar.name));
        let has_restarted = sidecar_status.iter().chain([&status]).any(|status| status.restart_count > 0);

        let mut evidence = evidence(object, &status, summary.as_ref(), sidecar_status);
        // A sidecar without secrets publishes nothing.
        let writer = Writer::of(object);
        let has_empty_summary = summary == Some(Ok(Summary::default())) && writer.is_none();
        if matches!(evidence, Evidence::InLog) && has_empty_summary && !hand_written.sidecar_may_have_own_references {
            evidence = Evidence::AtStart;
        }

        // A restart in place, which needs the sidecar, leaves no summary in the termination message.
        let shows_no_secret = init.is_some() && !view.reads_secrets();
        let needs_summary = declared.has_hidden_references || declared.is_editable && sidecar.is_some();
        let may_hide_secrets =
            shows_no_secret && (needs_summary && summary.is_none() || hand_written.sidecar_may_have_own_references);

        let metadata = &object.metadata;
        let refresh = references::summary::refresh_mark(view.option("refresh").as_bytes());
        let statuses = || object.containers().map(|container| object.status_of(&container.name));
        let rolling = (view.option("on-change") == "restart" && workload(object).is_some()).then(|| Rolling {
            restarted_at: metadata.annotations.get("kubectl.kubernetes.io/restartedAt").cloned(),
            created: metadata.creation_timestamp.clone(),
            is_ready: object.spec.containers.iter().all(|container| object.status_of(&container.name).ready),
        });

        Some(Self {
            workload: object.workload(),
            name: object.own_name(),
            uid: metadata.uid.clone(),
            resource_version: metadata.resource_version.clone(),
            node: object.spec.node_name.clone(),
            is_terminating: metadata.deletion_timestamp.is_some(),
            follows_refresh: object.follows_refresh(),
            is_excluded_from_refresh: false,
            rolling,
            disturbances: (statuses().fold(0, |sum, status| status.restart_count.saturating_add(sum)), refresh),
            runs_to_completion: matches!(object.spec.restart_policy.as_str(), "Never" | "OnFailure"),
            has_only_token: shows_no_secret && !may_hide_secrets,
            refresh_interval: setting(&view, "SECRET_REFRESH_INTERVAL").and_then(|text| {
                Some(Duration::from_secs(wire::duration::parse(&text).ok()?.as_secs().try_into().ok()?))
            }),
            may_hide_secrets,
            has_restarted,
            unresolved,
            warnings: init.map_or_default(|init| warnings::of(object, init)),
            variables: Variables::of(object, &view),
            all_keys: wanted_keys(&view),
            declared,
            hand_written,
            at_start,
            first_certificate_expiry_seconds: end.and_then(|end| certificate_expiry_in(&end.message)),
            init_started_millis: end.and_then(StateDetails::started_millis),
            init_finished_millis: end.and_then(StateDetails::finished_millis),
            evidence,
            sidecar: sidecar.map(|sidecar| sidecar.name.clone()),
            containers: Containers::of(object, &view, &status, sidecar),
            writer,
            refresh,
            vault_address: setting(&view, "VAULT_ADDR"),
            vault_namespace: setting(&view, "VAULT_NAMESPACE"),
        })
    }

    pub fn has_node(&self) -> bool {
        !matches!(self.evidence, Evidence::NoNode)
    }

    /// Whether its init container has started after the time that the user has stated.
    pub fn has_started_after(&self, times: Times) -> bool {
        self.init_started_millis.zip(times.changed_seconds).is_some_and(|(started, changed)| started / 1_000 > changed)
    }

    /// The sidecar may not read a new version before the alert for it fires.
    pub(crate) fn has_long_refresh_interval(&self) -> bool {
        self.refresh_interval >= Some(LONG_REFRESH_INTERVAL)
    }

    pub fn has_sidecar(&self) -> bool {
        self.sidecar.is_some()
    }

    /// Returns the container whose log has the evidence, unless the pod cannot have a selected secret.
    pub fn log_to_read(&self, selection: &Selection) -> Option<&str> {
        if !matches!(self.evidence, Evidence::InLog) {
            return None;
        }

        // After a restart in place only the spec names the sources, and a user may have edited its annotations.
        let may_have_any = selection.includes_all()
            || self.declared.is_incomplete()
            || self.hand_written.sidecar_may_have_own_references
            || self.at_start.sources.is_empty();
        self.sidecar.as_deref().filter(|_| may_have_any || !self.sources(selection).is_empty())
    }

    /// Takes the end of that log, or the reason why it cannot be read.
    pub fn set_log(&mut self, log: Result<&str, &str>) {
        self.evidence = match log.map(Summary::last_in) {
            Ok(Some(Ok(summary))) => Evidence::OfSidecar(summary),
            Ok(None) if self.at_start.sources.is_empty() => {
                unknown("the sidecar publishes no versions", Advice::NoSummary)
            }
            Ok(_) => unknown("the sidecar's log has no complete summary", Advice::RotatedLog),
            Err(why) => unknown(&format!("the sidecar's log cannot be read: {why}"), Advice::LogAccess),
        };

        // After a restart in place, the log may be the only sign of a secret.
        self.has_only_token &= self.summary().sources.is_empty();
    }

    pub(crate) fn summary(&self) -> &Summary {
        if let Evidence::OfSidecar(summary) = &self.evidence { summary } else { &self.at_start }
    }

    pub(crate) fn has_summary(&self) -> bool {
        matches!(self.evidence, Evidence::AtStart | Evidence::OfSidecar(_))
    }

    pub(crate) fn shown_vault_namespace(&self) -> &str {
        self.vault_namespace.as_deref().unwrap_or_default()
    }

    /// Returns each selected source with what the pod has published about it.
    pub(crate) fn sources(&self, selection: &Selection) -> Vec<(Source, Option<&Secret>)> {
        let published = parsed(&self.summary().sources).into_iter();
        let mut all: Vec<_> = published.map(|(source, secret)| (source, Some(secret))).collect();
        let at_start = OnceCell::new();

        for line in &self.declared.references {
            if all.iter().any(|(source, _)| is_same(source, &line.source)) {
                continue;
            }

            // `other_sources` has those that only the init container lists.
            let at_start = at_start.get_or_init(|| parsed(&self.at_start.sources));
            if !at_start.iter().any(|(source, _)| is_same(source, &line.source)) {
                all.push((line.source.clone(), None));
            }
        }

        all.retain(|(source, _)| selection.includes(source, self.shown_vault_namespace()));
        all
    }

    /// Returns the selected sources that an init container has written, and that the sidecar's summary does not cover.
    /// Each has its init container, unless that is our first one.
    pub(crate) fn other_sources(&self, selection: &Selection) -> Vec<(Source, &Secret, Option<&OtherInit>)> {
        let covered: BTreeSet<&String> = self.summary().sources.iter().map(|secret| &secret.source).collect();
        let mut all = Vec::new();

        for (source, secret) in parsed(&self.at_start.sources) {
            if !covered.contains(&secret.source) || self.is_missing_in_sidecar(&source) {
                all.push((source, secret, None));
            }
        }

        for init in &self.hand_written.other_inits {
            let Some(summary) = &init.summary else { continue };
            all.extend(parsed(&summary.sources).into_iter().map(|(source, secret)| (source, secret, Some(init))));
        }

        all.retain(|(source, ..)| selection.includes(source, self.shown_vault_namespace()));
        all
    }

    pub(crate) fn is_missing_in_sidecar(&self, source: &Source) -> bool {
        self.hand_written.missing_in_sidecar.iter().any(|other| is_same(source, other))
    }

    /// Returns the sources that Vault must be asked about.
    pub fn vault_sources(&self, selection: &Selection, times: Times) -> Vec<Source> {
        let mut vault_sources = Vec::new();
        let others = self.other_sources(selection).into_iter().map(|(source, secret, _)| (source, Some(secret)));

        for (source, secret) in self.sources(selection).into_iter().chain(others) {
            let kind = secret.map_or(Kind::Unknown, |secret| secret.origin.kind);
            // A stated time needs Vault's clock, which each response has, even a refusal.
            let is_compared = matches!(kind, Kind::Versioned | Kind::StaticRole | Kind::Absent | Kind::Unknown);
            if is_compared || times.changed_seconds.is_some() {
                vault_sources.push(selection.for_user(&source, self.shown_vault_namespace()));
            }
        }

        vault_sources
    }
}

fn parsed(secrets: &[Secret]) -> Vec<(Source, &Secret)> {
    secrets.iter().filter_map(|secret| Some((references::parse(&secret.source).ok()?.source, secret))).collect()
}

/// The spec has the parameters of a certificate before the pod's name is put in.
pub(crate) fn is_same(one: &Source, other: &Source) -> bool {
    one.path == other.path && one.namespace() == other.namespace() && one.version() == other.version()
}

/// Returns a variable of the init container. One that the spec does not show is empty.
fn setting(view: &PodView<'_>, name: &str) -> Option<String> {
    let init = view.our_init_container()?;
    init.variable(name)?;

    Some(view.text_of(init, name).unwrap_or_default().to_owned())
}

fn wanted_keys(view: &PodView<'_>) -> Result<Vec<AllKeys>, InvalidLine> {
    let mut all = all_keys::parse(view.option(all_keys::NAME))?;

    for wanted in &mut all {
        wanted.source.expand_store(setting(view, references::STORE_VARIABLE).as_deref()).map_err(|_| InvalidLine)?;
    }

    Ok(all)
}

fn unknown(detail: &str, advice: Advice) -> Evidence {
    Evidence::Lacking(Verdict::new(State::Unknown, detail, advice))
}

fn failing(detail: String, advice: Advice) -> Evidence {
    Evidence::Lacking(Verdict::new(State::Failing, detail, advice))
}

fn evidence(
    pod: &PodObject,
    init: &ContainerStatus,
    summary: Option<&Result<Summary, Incomplete>>,
    sidecar: Option<ContainerStatus>,
) -> Evidence {
    if pod.spec.node_name.is_empty() && init.state.terminated.is_none() && init.state.running.is_none() {
        return Evidence::NoNode;
    }
    if init.state.terminated.as_ref().is_none_or(|end| end.exit_code != 0) {
        return lacks_role_id(pod, init).unwrap_or_else(|| not_working("the init container", init, Advice::InitLog));
    }

    match (sidecar, summary) {
        (Some(sidecar), _) if sidecar.state.running.is_some() => Evidence::InLog,
        (Some(sidecar), _) => not_working("the sidecar", &sidecar, Advice::SidecarLog),
        (None, Some(Ok(_))) => Evidence::AtStart,
        (None, Some(Err(Incomplete))) => unknown("the kubelet has cut the pod's list of versions", Advice::CutList),
        (None, None) => Evidence::NoSummary,
    }
}

fn not_working(container: &str, status: &ContainerStatus, advice: Advice) -> Evidence {
    let end = status.state.terminated.as_ref().or(status.last_state.terminated.as_ref());
    let is_error = |reason: &&str| reason.contains("Err") || reason.contains("BackOff");
    let reason = status.state.waiting.as_ref().map(|waiting| waiting.reason.as_str()).filter(is_error);

    match (end, reason) {
        (Some(end), _) if end.exit_code != 0 => {
            let causes = wire::failed_start::causes(&end.message).map_or_default(|causes| format!(": {causes}"));
            failing(format!("{container} has exited with {}{causes}", end.exit_code), advice)
        }
        // It has no log.
        (_, Some(reason)) => failing(format!("{container} cannot start: {reason}"), Advice::DescribePod),
        _ => unknown("the pod is starting or stopping", Advice::Starting),
    }
}

/// The policy takes the `role_id` from a ConfigMap, whose key is the AppRole in the label.
fn lacks_role_id(pod: &PodObject, init: &ContainerStatus) -> Option<Evidence> {
    let waiting = init.state.waiting.as_ref().filter(|waiting| waiting.reason == "CreateContainerConfigError")?;
    let key = pod.container(&init.name).and_then(ContainerSpec::role_id_key)?;
    if !pod.has_label() || !waiting.message.contains(key["name"].as_str()?) {
        return None;
    }

    let detail =
        format!("the label vault-approle asks for {}, whose role_id is not in this namespace", key["key"].as_str()?);
    Some(failing(detail, Advice::AddApplication))
}

/// The name of a ReplicaSet is that of its owner and the hash in a label, which saves a list of all ReplicaSets.
pub(crate) fn workload(pod: &PodObject) -> Option<Name> {
    let owner = pod.metadata.owner_references.iter().find(|owner| owner.controller)?;
    let above = [("Deployment", "pod-template-hash"), ("Rollout", "rollouts-pod-template-hash")];
    let above = above.into_iter().filter(|_| owner.kind == "ReplicaSet").find_map(|(kind, label)| {
        Some((kind, owner.name.strip_suffix(pod.metadata.labels.get(label)?)?.strip_suffix('-')?))
    });
    let (kind, name) = above.unwrap_or((&owner.kind, &owner.name));
    Some(Name { namespace: pod.metadata.namespace.clone(), kind: kind.to_owned(), name: name.to_owned() })
}
