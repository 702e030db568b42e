//! What the spec and the status of one pod say about its secrets.

use references::Source;
use references::pod::PodView;
use references::summary::{Incomplete, Kind, Secret, Summary};

use crate::containers::Containers;
use crate::declared::{self, Declared};
use crate::object::{ContainerStatus, PodObject};
use crate::vault::is_at;
use crate::verdict::{Advice, State, Verdict};
use crate::workloads::Name;

pub struct Pod {
    pub name: Name,
    pub workload: Name,
    pub node: String,
    /// The application gets a token, and may read any secret with it.
    pub has_only_token: bool,
    pub(crate) unresolved: Vec<Verdict>,
    pub(crate) declared: Declared,
    /// The init container has published this. It is empty if it has not.
    pub(crate) at_start: Summary,
    pub(crate) evidence: Evidence,
    pub(crate) sidecar: Option<String>,
    pub(crate) containers: Containers,
    pub(crate) has_reaction: bool,
    pub(crate) refresh: Option<u32>,
    /// The init container's own VAULT_ADDR and VAULT_NAMESPACE are only compared, and never used.
    pub(crate) vault_address: Option<String>,
    pub(crate) vault_namespace: Option<String>,
}

pub(crate) enum Evidence {
    /// The pod has no sidecar, so it still has what the init container has written.
    AtStart,
    /// The sidecar's log has not been read yet.
    InLog,
    OfSidecar(Summary),
    /// A release before 0.7.0 tells only when it has read its secrets, and when the first one expires.
    OlderRelease {
        finished_millis: Option<i64>,
        expires_seconds: Option<i64>,
    },
    /// This verdict applies to all secrets.
    Lacking(Verdict),
}

impl Pod {
    /// Returns `None` if the pod has nothing to do with us.
    pub fn of(object: &PodObject) -> Option<Self> {
        let view = object.view();
        let init = view.our_init_container();
        let mut unresolved = declared::unresolved(object, &view);
        if init.is_none() && unresolved.is_empty() {
            return None;
        }

        let status = init.map(|init| object.status_of(init.name)).unwrap_or_default();
        let summary = status.state.terminated.as_ref().and_then(|end| Summary::last_in(&end.message));
        let at_start = summary.clone().and_then(Result::ok).unwrap_or_default();
        if at_start.has_unresolved {
            let detail = "the pod reads a reference in a Secret or ConfigMap as text";
            unresolved.push(Verdict::new(State::Unresolved, detail, Advice::InitLog));
        }

        let sidecar = object.our_sidecar();
        let metadata = &object.metadata;
        let name = Name { namespace: metadata.namespace.clone(), kind: "Pod".to_owned(), name: metadata.name.clone() };

        Some(Self {
            workload: workload(object).unwrap_or_else(|| name.clone()),
            name,
            node: object.spec.node_name.clone(),
            has_only_token: init.is_some() && !view.reads_secrets(),
            unresolved,
            declared: init.map(|init| Declared::of(object, &view, init)).unwrap_or_default(),
            at_start,
            evidence: evidence(&status, summary.as_ref(), sidecar.map(|sidecar| object.status_of(&sidecar.name))),
            sidecar: sidecar.map(|sidecar| sidecar.name.clone()),
            containers: Containers::of(object, &status),
            has_reaction: sidecar.is_some_and(|sidecar| object.container_view(sidecar).variable("ON_CHANGE").is_some()),
            refresh: references::summary::refresh_mark(view.option("refresh").as_bytes()),
            vault_address: setting(&view, "VAULT_ADDR"),
            vault_namespace: setting(&view, "VAULT_NAMESPACE"),
        })
    }

    /// Returns the container whose log has the evidence, unless the pod cannot have a secret at `path`.
    pub fn log_to_read(&self, path: Option<&str>) -> Option<&str> {
        let may_use =
            |path| self.declared.is_incomplete() || self.declared.lines.iter().any(|line| is_at(&line.source, path));
        self.sidecar.as_deref().filter(|_| matches!(self.evidence, Evidence::InLog) && path.is_none_or(may_use))
    }

    /// Takes the end of that log, or the reason why it cannot be read.
    pub fn set_log(&mut self, log: Result<&str, &str>) {
        self.evidence = match log.map(Summary::last_in) {
            Ok(Some(Ok(summary))) => Evidence::OfSidecar(summary),
            Ok(None) if self.at_start.sources.is_empty() => {
                unknown("the sidecar publishes no versions", Advice::OlderRelease)
            }
            Ok(_) => unknown("the sidecar's log has no complete summary", Advice::RotatedLog),
            Err(why) => unknown(&format!("the sidecar's log cannot be read: {why}"), Advice::LogAccess),
        };
    }

    pub(crate) fn summary(&self) -> &Summary {
        if let Evidence::OfSidecar(summary) = &self.evidence { summary } else { &self.at_start }
    }

    /// Returns each source with what the pod has published about it.
    pub(crate) fn sources(&self) -> Vec<(Source, Option<&Secret>)> {
        let published = self.summary().sources.iter();
        let mut all: Vec<_> = published
            .filter_map(|secret| Some((references::parse(&secret.source).ok()?.source, Some(secret))))
            .collect();
        for line in &self.declared.lines {
            if !all.iter().any(|(source, _)| is_same(source, &line.source)) {
                all.push((line.source.clone(), None));
            }
        }
        all
    }

    /// Vault must be asked about these sources.
    pub fn questions(&self) -> impl Iterator<Item = Source> {
        let may_be_kv = |secret: Option<&Secret>| {
            secret.is_none_or(|one| matches!(one.origin.kind, Kind::Versioned | Kind::Unknown))
        };
        self.sources().into_iter().filter_map(move |(source, secret)| may_be_kv(secret).then_some(source))
    }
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

fn unknown(detail: &str, advice: Advice) -> Evidence {
    Evidence::Lacking(Verdict::new(State::Unknown, detail, advice))
}

fn evidence(
    init: &ContainerStatus,
    summary: Option<&Result<Summary, Incomplete>>,
    sidecar: Option<ContainerStatus>,
) -> Evidence {
    let Some(end) = init.state.terminated.as_ref().filter(|end| end.exit_code == 0) else {
        return not_working("the init container", init, Advice::InitLog);
    };
    match (sidecar, summary) {
        (Some(sidecar), _) if sidecar.state.running.is_some() => Evidence::InLog,
        (Some(sidecar), _) => not_working("the sidecar", &sidecar, Advice::SidecarLog),
        (None, Some(Ok(_))) => Evidence::AtStart,
        (None, Some(Err(Incomplete))) => unknown("the kubelet has cut the pod's list of versions", Advice::CutList),
        (None, None) => Evidence::OlderRelease {
            finished_millis: end.finished_millis(),
            expires_seconds: wire::report::parse_expiry(&end.message).and_then(|seconds| seconds.try_into().ok()),
        },
    }
}

fn not_working(container: &str, status: &ContainerStatus, advice: Advice) -> Evidence {
    let end = status.state.terminated.as_ref().or(status.last_state.terminated.as_ref());
    let is_error = |reason: &&str| reason.contains("Err") || reason.contains("BackOff");
    let detail = match (end, status.state.waiting.as_ref().map(|waiting| waiting.reason.as_str()).filter(is_error)) {
        (Some(end), _) if end.exit_code != 0 => format!("{container} has exited with {}", end.exit_code),
        (_, Some(reason)) => format!("{container} cannot start: {reason}"),
        _ => return unknown("the pod is starting or stopping", Advice::Starting),
    };
    Evidence::Lacking(Verdict::new(State::Failing, detail, advice))
}

/// The name of a ReplicaSet is that of its owner and the hash in a label, which saves a list of all ReplicaSets.
fn workload(pod: &PodObject) -> Option<Name> {
    let owner = pod.metadata.owner_references.iter().find(|owner| owner.controller)?;
    let above = [("Deployment", "pod-template-hash"), ("Rollout", "rollouts-pod-template-hash")];
    let above = above.into_iter().filter(|_| owner.kind == "ReplicaSet").find_map(|(kind, label)| {
        Some((kind, owner.name.strip_suffix(pod.metadata.labels.get(label)?)?.strip_suffix('-')?))
    });
    let (kind, name) = above.unwrap_or((&owner.kind, &owner.name));
    Some(Name { namespace: pod.metadata.namespace.clone(), kind: kind.to_owned(), name: name.to_owned() })
}
