//! Reads owners and rollouts from the JSON of pods and workloads.

use serde_json::Value;

use crate::truncate;
use domain::ids::Timestamp;
use domain::restart::{ON_CHANGE_ANNOTATION, Obstacle, Origin, Owner, OwnerKind, RESTARTED_AT_ANNOTATION, Workload};

/// Of a name in Kubernetes. A pod's author can write longer text into an owner or an annotation.
const MAX_TEXT_BYTES: usize = 253;

pub(super) fn origin(namespace: &str, metadata: &Value) -> Origin {
    let kinds = [OwnerKind::ReplicaSet, OwnerKind::StatefulSet, OwnerKind::DaemonSet];
    Origin { owner: owner(namespace, metadata, &kinds), restarted_at: restarted_at(metadata).map(Into::into) }
}

/// The controlling owner, if it is one of `kinds`.
pub(super) fn owner(namespace: &str, metadata: &Value, kinds: &[OwnerKind]) -> Result<Owner, Obstacle> {
    let mut references = metadata["ownerReferences"].as_array().into_iter().flatten();
    let reference = references.find(|reference| reference["controller"] == true).ok_or(Obstacle::NoOwner)?;
    let written_kind = text(&reference["kind"]).unwrap_or_default();
    let kind = kinds.iter().find(|kind| reference["apiVersion"] == "apps/v1" && kind.as_str() == written_kind);
    let kind = *kind.ok_or_else(|| Obstacle::UnknownOwner(written_kind.into()))?;
    // The name becomes part of a URL.
    let name = text(&reference["name"]).filter(|name| is_name(name)).ok_or(Obstacle::OwnerGone)?;
    let uid = text(&reference["uid"]).ok_or(Obstacle::OwnerGone)?;
    Ok(Owner { namespace: namespace.into(), kind, name: name.into(), uid: uid.into() })
}

pub(super) fn workload(reference: &Owner, object: &Value) -> Workload {
    let restarted_at = restarted_at(&object["spec"]["template"]["metadata"]);
    let time = restarted_at.and_then(|text| text.parse::<jiff::Timestamp>().ok());
    Workload {
        reference: reference.clone(),
        version: text(&object["metadata"]["resourceVersion"]).unwrap_or_default().into(),
        restarted_at: restarted_at.map(Into::into),
        restart_time: time.and_then(|time| time.as_millisecond().try_into().ok()).map(Timestamp),
        obstacle: obstacle(&object["spec"]),
        is_rolled_out: is_rolled_out(reference.kind, object),
    }
}

fn obstacle(spec: &Value) -> Option<Obstacle> {
    let partition = spec["updateStrategy"]["rollingUpdate"]["partition"].as_i64().unwrap_or(0);
    if spec["template"]["metadata"]["annotations"][ON_CHANGE_ANNOTATION] != "restart" {
        Some(Obstacle::NotRequested)
    } else if spec["strategy"]["type"] == "Recreate" {
        Some(Obstacle::Recreate)
    } else if spec["updateStrategy"]["type"] == "OnDelete" {
        Some(Obstacle::OnDelete)
    } else if spec["paused"] == true {
        Some(Obstacle::Paused)
    } else {
        (partition > 0).then_some(Obstacle::Partition)
    }
}

/// By the rules of `kubectl rollout status`.
fn is_rolled_out(kind: OwnerKind, object: &Value) -> bool {
    let number = |value: &Value| value.as_i64().unwrap_or(0);
    let status = &object["status"];
    let (wanted, counts) = match kind {
        OwnerKind::DaemonSet => (&status["desiredNumberScheduled"], &["updatedNumberScheduled", "numberAvailable"][..]),
        OwnerKind::StatefulSet => (&object["spec"]["replicas"], &["updatedReplicas", "readyReplicas"][..]),
        OwnerKind::Deployment | OwnerKind::ReplicaSet => {
            (&object["spec"]["replicas"], &["replicas", "updatedReplicas", "availableReplicas"][..])
        }
    };
    let is_observed = number(&status["observedGeneration"]) >= number(&object["metadata"]["generation"]);
    is_observed && counts.iter().all(|count| number(&status[count]) == number(wanted))
}

fn restarted_at(metadata: &Value) -> Option<&str> {
    text(&metadata["annotations"][RESTARTED_AT_ANNOTATION])
}

fn text(value: &Value) -> Option<&str> {
    value.as_str().map(|text| truncate(text, MAX_TEXT_BYTES))
}

fn is_name(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.'))
}
