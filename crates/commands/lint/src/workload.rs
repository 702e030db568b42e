//! Finds the pod templates of an object: in a built-in workload by their path, and in any other kind by their shape.

use crate::data::is_data_field;
use crate::object::Object;
use crate::pod::{Origin, Pod};
use crate::yaml::{Node, Step};

/// The controllers of these kinds add no label, container or volume that our annotations could need.
const PLAIN_WORKLOADS: [(&str, &str); 5] = [
    ("apps.kruise.io", "CloneSet"),
    ("apps.openshift.io", "DeploymentConfig"),
    ("argoproj.io", "Rollout"),
    ("keda.sh", "ScaledJob"),
    ("serving.knative.dev", "Service"),
];

pub(crate) fn pods<'a>(object: &Object<'a>) -> Vec<Pod<'a>> {
    if let Some(keys) = built_in_path(object) {
        let path = keys.iter().copied().map(Step::Key).collect();
        return Vec::from_iter(object.node.at(keys).map(|node| Pod::new(path, node, Origin::BuiltIn)));
    }

    // Kyverno's patterns have the shape of a pod, but create none.
    if is_data_field(object, "data") || object.group == "kyverno.io" {
        return Vec::new();
    }

    let is_plain = PLAIN_WORKLOADS.contains(&(object.group, object.kind));
    let mut pods = by_shape(object.node, if is_plain { Origin::PlainWorkload } else { Origin::Operator });
    pods.retain(|pod| !pod.path.is_empty() && (pod.has_label() || !object.ignores_references()));
    pods
}

pub(crate) fn by_shape(root: &Node, origin: Origin) -> Vec<Pod<'_>> {
    let mut pods = Vec::new();
    root.walk(&mut |path, node| {
        if matches!(path, [Step::Key("status" | "metadata")]) {
            return false;
        }

        let has_container = node.items_at(&["spec", "containers"]).iter().any(|item| item.entries().next().is_some());
        // A Prometheus has `spec.containers` too, but its labels are not those of its pods.
        let is_template = has_container && node.text_at(&["kind"]).is_none_or(|kind| kind == "Pod");
        if is_template {
            pods.push(Pod::new(path.to_vec(), node, origin));
        }

        !is_template
    });

    pods
}

fn built_in_path(object: &Object<'_>) -> Option<&'static [&'static str]> {
    Some(match (object.group, object.kind) {
        ("", "Pod") => &[],
        ("", "PodTemplate") => &["template"],
        ("", "ReplicationController")
        | ("apps", "Deployment" | "StatefulSet" | "DaemonSet" | "ReplicaSet")
        | ("batch", "Job") => &["spec", "template"],
        ("batch", "CronJob") => &["spec", "jobTemplate", "spec", "template"],
        _ => return None,
    })
}
