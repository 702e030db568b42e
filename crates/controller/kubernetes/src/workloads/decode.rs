//! Reads owners and rollouts from the JSON of pods and workloads.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::time::Duration;

use serde_json::Value;

use super::argo_rollout;
use super::fields::{is_name, number, text, time};
use domain::ids::Timestamp;
use domain::restart::{
    LastStart, ON_CHANGE_ANNOTATION, Obstacle, Origin, Owner, OwnerKind, RESTARTED_AT_ANNOTATION, Status, Workload,
};

/// A rollout of pods that need longer counts as stuck. So a later time is that of a pod which was unready in between.
const START_TIME_MAX: Duration = Duration::from_secs(600);

/// An init container has no probes, and may be a long migration. With this, it runs until its rollout counts as stuck.
const INIT_CONTAINER_TIME: Duration = Duration::from_secs(300);

/// Only a startup probe says how long a container may need. Any other one may run a migration at its start.
const UNSTATED_START_TIME: Duration = Duration::from_secs(120);

pub(super) fn origin(namespace: &str, pod: &Value) -> Origin {
    let metadata = &pod["metadata"];
    let created = text(&metadata["creationTimestamp"]).and_then(time).unwrap_or_default();
    let ready = condition(pod, "Ready").filter(|ready| ready["status"] == "True");
    let ready_since = ready.and_then(|ready| text(&ready["lastTransitionTime"])).and_then(time);

    Origin {
        owner: owner(namespace, metadata, &[OwnerKind::ReplicaSet, OwnerKind::StatefulSet, OwnerKind::DaemonSet]),
        restarted_at: restarted_at(metadata).map(Into::into),
        created,
        is_ready: ready.is_some(),
        start_time: ready_since.map(|since| start_time(pod, since.since(created))),
        in_place: last_start(pod),
    }
}

fn start_time(pod: &Value, until_last_ready: Duration) -> Duration {
    if until_last_ready <= START_TIME_MAX { until_last_ready } else { allowed_by_probes(pod) }
}

fn last_start(pod: &Value) -> Option<LastStart> {
    let can_restart_pod = |container: &&Value| {
        items(&container["args"]).any(|word| word == "keep")
            && items(&container["restartPolicyRules"]).any(|rule| rule["action"] == "RestartAllContainers")
    };
    let sidecar = items(&pod["spec"]["initContainers"]).find(can_restart_pod)?;
    let status = items(&pod["status"]["initContainerStatuses"]).find(|status| status["name"] == sidecar["name"])?;

    // The condition `Initialized` does not show an init container that runs again.
    let has_started = items(&pod["status"]["initContainerStatuses"]).all(|status| {
        let is_sidecar = |one: &Value| one["name"] == status["name"] && one["restartPolicy"] == "Always";
        status["state"]["running"].is_null() || items(&pod["spec"]["initContainers"]).any(is_sidecar)
    });

    let time_at = |field: &Value| text(field).and_then(time);
    // An init container that fails again and again must not look like a new start each time.
    let ends = items(&pod["status"]["initContainerStatuses"])
        .map(|one| &one["state"]["terminated"])
        .filter(|end| end["exitCode"] == 0)
        .map(|end| time_at(&end["finishedAt"]));
    let started = time_at(&status["state"]["running"]["startedAt"])?;

    Some(LastStart {
        at: ends.flatten().fold(started, Timestamp::max),
        unready_since: condition(pod, "Ready")
            .and_then(|ready| time_at(&ready["lastTransitionTime"]))
            .unwrap_or(started),
        restarts: number(&status["restartCount"]).try_into().unwrap_or(u32::MAX),
        allowed: match has_started {
            false => INIT_CONTAINER_TIME,
            true if items(&pod["spec"]["containers"]).all(|one| one["startupProbe"].is_object()) => {
                allowed_by_probes(pod)
            }
            true => allowed_by_probes(pod).max(UNSTATED_START_TIME),
        },
    })
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// The probes say what the pod's author expects. The API server has filled in their defaults.
fn allowed_by_probes(pod: &Value) -> Duration {
    let mut seconds = 0;
    for container in items(&pod["spec"]["containers"]) {
        let of = |probe: &str, field: &str| container[probe][field].as_u64().unwrap_or(0);
        let startup = of("startupProbe", "initialDelaySeconds")
            + of("startupProbe", "periodSeconds") * of("startupProbe", "failureThreshold");

        seconds =
            seconds.max(startup + of("readinessProbe", "initialDelaySeconds") + of("readinessProbe", "periodSeconds"));
    }
    Duration::from_secs(seconds)
}

/// The controlling owner, if it is one of `kinds`.
pub(super) fn owner(namespace: &str, metadata: &Value, kinds: &[OwnerKind]) -> Result<Owner, Obstacle> {
    let reference = controller(metadata).ok_or(Obstacle::NoOwner)?;
    let written_kind = text(&reference["kind"]).unwrap_or_default();
    let kind = kinds.iter().find(|kind| reference["apiVersion"] == kind.api_version() && kind.as_str() == written_kind);
    let kind = *kind.ok_or_else(|| Obstacle::UnknownOwner(written_kind.into()))?;

    // The name becomes part of a URL.
    let name = text(&reference["name"]).filter(|name| is_name(name)).ok_or(Obstacle::OwnerGone)?;
    let uid = text(&reference["uid"]).ok_or(Obstacle::OwnerGone)?;
    Ok(Owner { namespace: namespace.into(), kind, name: name.into(), uid: uid.into() })
}

pub(super) fn workload(reference: &Owner, object: &Value) -> Workload {
    let spec = &object["spec"];
    let is_argo = reference.kind == OwnerKind::Rollout;
    let restarted_at = if is_argo { text(&spec["restartAt"]) } else { restarted_at(&spec["template"]["metadata"]) };

    let mut template = DefaultHasher::new();
    spec[if is_argo { "restartAt" } else { "template" }].hash(&mut template);

    let describe = |owner: &Value| Some(format!("{} {}", text(&owner["kind"])?, text(&owner["name"])?).into());
    Workload {
        reference: reference.clone(),
        version: text(&object["metadata"]["resourceVersion"]).unwrap_or_default().into(),
        template: template.finish(),
        restarted_at: restarted_at.map(Into::into),
        restart_time: restarted_at.and_then(time),
        obstacle: if is_argo { argo_rollout::obstacle(object) } else { obstacle(spec) },
        operator: controller(&object["metadata"]).and_then(describe),
        is_ordered: spec["podManagementPolicy"] == "OrderedReady",
        min_ready: Duration::from_secs(number(&spec["minReadySeconds"])),
        status: if is_argo { argo_rollout::status(object) } else { status(reference.kind, object) },
    }
}

/// Selects the pods of a DaemonSet that have an earlier template. The API server has validated the labels.
pub(super) fn old_pods_selector(daemon_set: &Value) -> Option<String> {
    let annotations = &daemon_set["metadata"]["annotations"];
    let generation: u64 = text(&annotations["deprecated.daemonset.template.generation"])?.parse().ok()?;
    let mut selector = format!("pod-template-generation,pod-template-generation!={generation}");
    for (name, value) in daemon_set["spec"]["selector"]["matchLabels"].as_object().into_iter().flatten() {
        selector += &format!(",{name}={}", value.as_str()?);
    }

    Some(selector)
}

fn obstacle(spec: &Value) -> Option<Obstacle> {
    let strategy = text(&spec["strategy"]["type"]).or(text(&spec["updateStrategy"]["type"]));
    // The strategy comes first, because only it rules restarts out.
    if let Some(other) = strategy.filter(|name| *name != "RollingUpdate") {
        Some(Obstacle::Strategy(other.into()))
    } else if spec["template"]["metadata"]["annotations"][ON_CHANGE_ANNOTATION] != "restart" {
        Some(Obstacle::NotRequested)
    } else if spec["paused"] == true {
        Some(Obstacle::Paused)
    } else {
        (number(&spec["updateStrategy"]["rollingUpdate"]["partition"]) > 0).then_some(Obstacle::Partition)
    }
}

fn status(kind: OwnerKind, object: &Value) -> Status {
    let status = &object["status"];
    let is_daemon_set = kind == OwnerKind::DaemonSet;
    let count =
        |of_daemon_set: &str, of_others: &str| number(&status[if is_daemon_set { of_daemon_set } else { of_others }]);
    let new_pods = count("updatedNumberScheduled", "updatedReplicas");

    // Only a Deployment has it, and only with a deadline.
    let progress = condition(object, "Progressing").filter(|_| kind == OwnerKind::Deployment);
    let has_completed = if kind == OwnerKind::StatefulSet {
        status["currentRevision"] == status["updateRevision"]
    } else {
        let is_first = object["metadata"]["annotations"]["deployment.kubernetes.io/revision"] == "1";
        is_first || progress.is_none_or(|progress| progress["reason"] == "NewReplicaSetAvailable")
    };

    Status {
        is_current: number(&status["observedGeneration"]) >= number(&object["metadata"]["generation"]),
        wanted: number(if is_daemon_set { &status["desiredNumberScheduled"] } else { &object["spec"]["replicas"] }),
        old_pods: count("currentNumberScheduled", "replicas").saturating_sub(new_pods),
        new_pods,
        available: count("numberAvailable", "availableReplicas"),
        has_completed,
        is_past_deadline: progress.is_some_and(|progress| progress["reason"] == "ProgressDeadlineExceeded"),
        ..Status::default()
    }
}

fn controller(metadata: &Value) -> Option<&Value> {
    metadata["ownerReferences"].as_array()?.iter().find(|reference| reference["controller"] == true)
}

fn condition<'a>(object: &'a Value, name: &str) -> Option<&'a Value> {
    object["status"]["conditions"].as_array()?.iter().find(|condition| condition["type"] == name)
}

fn restarted_at(metadata: &Value) -> Option<&str> {
    text(&metadata["annotations"][RESTARTED_AT_ANNOTATION])
}
