//! Finds our labels and annotations that have no effect where they stand.
//!
//! The policy `injection/workloads.yaml` has the same rules. It sees one object at a time, so only `lint` can tell whether
//! the entry of a Namespace or a Secret is a harmless copy.

use std::collections::HashSet;

use references::all_keys;

use crate::finding::{Findings, Location};
use crate::message::{self, Message};
use crate::object::{MARK, Object, PREFIX};
use crate::pod::{LOGINS, Origin, Pod};
use crate::workload;
use crate::yaml::Node;

const DOMAIN: &str = "pod.boostport.com/";

/// The annotations that a user may write, after [`PREFIX`].
const OPTIONS: [&str; 19] = [
    "all-keys",
    "containers",
    "cpu",
    "credentials",
    "discard-token",
    "keep",
    "literal-env",
    "may-expire",
    "memory",
    "on-change",
    "readiness",
    "refresh",
    "refresh-interval",
    "resolve",
    "run-as-user",
    "secret-env",
    "secret-files",
    "secrets-path",
    "unresolved-references",
];

/// Without a prefix, only these count in the pods of others. Another name may belong to another tool.
const DISTINCT_OPTIONS: [&str; 4] = ["on-change", "resolve", "secret-env", "secret-files"];

/// These leave no trace in a container that could show whether the policy has applied them.
const OPTIONS_OF_POLICY: [&str; 7] =
    ["containers", "cpu", "credentials", "discard-token", "memory", "run-as-user", "secrets-path"];

/// An operator may pass the metadata of any other kind on to its pods.
const OTHER_KINDS: [&str; 5] = ["ConfigMap", "Namespace", "Secret", "Service", "ServiceAccount"];

/// A label or an annotation.
struct Entry<'a> {
    is_label: bool,
    key: &'a str,
    value: &'a Node,
}

pub(super) fn check(objects: &[Object<'_>], findings: &mut Findings) {
    let mut in_templates = HashSet::new();
    for object in objects {
        for pod in workload::pods(object) {
            in_templates.extend(entries(pod.node).into_iter().map(|entry| (entry.key, entry.value.text())));

            if !object.ignores_references() && !pod.ignores_references() {
                check_template(object, &pod, findings);
                check_workload(object, &pod, findings);
            }
        }
    }

    for object in objects {
        if !object.group.is_empty() || !OTHER_KINDS.contains(&object.kind) || object.ignores_references() {
            continue;
        }
        for entry in entries(object.node) {
            // `env-from` has written it, and a template may have several such lines.
            if object.kind == "Secret" && entry.key.strip_prefix(PREFIX) == Some(all_keys::NAME) {
                continue;
            }
            if entry.key.starts_with(DOMAIN) && !in_templates.contains(&(entry.key, entry.value.text())) {
                findings.add(entry.location(object), message::on_other_kind(object.kind));
            }
        }
    }
}

fn check_template(object: &Object<'_>, pod: &Pod<'_>, findings: &mut Findings) {
    for entry in entries(pod.node) {
        if let Some(message) = problem_in_template(pod, &entry) {
            findings.add(entry.location(object), message);
        }
    }
}

fn problem_in_template(pod: &Pod<'_>, entry: &Entry<'_>) -> Option<Message> {
    if lacks_prefix(pod, entry.key) {
        return Some(message::without_prefix(entry.key, pod.is_for_us()));
    }
    // Without its own init container, the policies refuse the pod, or it lacks the label. Both are errors.
    if pod.init_container.is_none() || !entry.key.starts_with(DOMAIN) {
        return None;
    }

    let name = entry.key.strip_prefix(PREFIX).unwrap_or_default();
    if entry.is_label {
        let is_harmless = LOGINS.contains(&name) || has_key(pod, "annotations", entry.key);
        return (!is_harmless).then(message::option_as_label);
    }
    is_not_applied(pod, name, entry.value.text().unwrap_or_default()).then(message::not_applied)
}

/// The annotations with references are not checked here, because they give the error `injected-pod`.
fn is_not_applied(pod: &Pod<'_>, name: &str, value: &str) -> bool {
    match name {
        "on-change" => !value.is_empty() && !may_have_variable(pod, "ON_CHANGE"),
        "refresh-interval" => !value.is_empty() && !may_have_variable(pod, "SECRET_REFRESH_INTERVAL"),
        "keep" => value == "true" && pod.sidecar().is_none(),
        "readiness" => value == "true" && pod.sidecar().is_none_or(|keep| keep.at(&["readinessProbe"]).is_none()),
        _ => {
            let container = pod.init_container.and_then(|ours| ours.text_at(&["name"]));
            OPTIONS_OF_POLICY.contains(&name) && container != Some("vault-init")
        }
    }
}

fn may_have_variable(pod: &Pod<'_>, name: &str) -> bool {
    for container in pod.init_container.into_iter().chain(pod.sidecar()) {
        let is_defined = container.items_at(&["env"]).iter().any(|variable| variable.text_at(&["name"]) == Some(name));
        if is_defined || !container.items_at(&["envFrom"]).is_empty() {
            return true;
        }
    }

    false
}

/// Checks the metadata that a user may take for that of the pods.
fn check_workload(object: &Object<'_>, pod: &Pod<'_>, findings: &mut Findings) {
    if pod.path.is_empty() || pod.origin == Origin::Operator {
        return;
    }

    let holders = std::iter::once(object.node).chain(object.node.at(&["spec", "jobTemplate"]));
    for entry in holders.flat_map(entries) {
        if !entry.is_label && lacks_prefix(pod, entry.key) {
            findings.add(entry.location(object), message::without_prefix(entry.key, pod.is_for_us()));
        } else if entry.key.starts_with(DOMAIN) && !is_copy(pod, &entry) {
            findings.add(entry.location(object), message::outside_of_template());
        }
    }
}

/// A label may have another value, because the Kustomize component selects a workload only by the label's key.
fn is_copy(pod: &Pod<'_>, entry: &Entry<'_>) -> bool {
    if entry.is_label {
        return has_key(pod, "labels", entry.key) || has_key(pod, "annotations", entry.key);
    }
    pod.node.at(&["metadata", "annotations", entry.key]).is_some_and(|own| own.text() == entry.value.text())
}

/// The policies refuse the other keys that have the word boostport.
fn name_after_other_domain(key: &str) -> Option<&str> {
    let (domain, name) = key.split_once("/vault-")?;

    (DISTINCT_OPTIONS.contains(&name) && !domain.contains("boostport")).then_some(name)
}

fn lacks_prefix(pod: &Pod<'_>, key: &str) -> bool {
    if let Some(name) = name_after_other_domain(key) {
        return pod.is_for_us() && pod.option(name).is_none();
    }

    let Some(name) = key.strip_prefix("vault-") else { return false };
    let names: &[&str] = if pod.is_for_us() { &OPTIONS } else { &DISTINCT_OPTIONS };
    let is_copy_of_label = has_key(pod, "labels", key) && has_key(pod, "labels", &format!("{PREFIX}{name}"));

    // Other tools have a label `vault-role`.
    (names.contains(&name) || name == "approle") && pod.option(name).is_none() && !is_copy_of_label
}

fn has_key(pod: &Pod<'_>, field: &str, key: &str) -> bool {
    pod.node.at(&["metadata", field, key]).is_some()
}

/// Returns the labels and annotations that may be ours.
fn entries(holder: &Node) -> Vec<Entry<'_>> {
    let mut all = Vec::new();
    for (field, is_label) in [("labels", true), ("annotations", false)] {
        for (key, value) in holder.at(&["metadata", field]).into_iter().flat_map(Node::entries) {
            // A chart's `commonAnnotations` give the mark to each object.
            let may_have_mark = !is_label || holder.text_at(&["kind"]) == Some("Secret");
            let is_mark = may_have_mark && key.strip_prefix(PREFIX) == Some(MARK.0);
            let is_similar = key.starts_with("vault-") || name_after_other_domain(key).is_some();
            if (key.starts_with(DOMAIN) || is_similar) && !is_mark {
                all.push(Entry { is_label, key, value });
            }
        }
    }

    all
}

impl Entry<'_> {
    fn location(&self, object: &Object<'_>) -> Location {
        let field = if self.is_label { "label" } else { "annotation" };
        Location::new(object, self.value, &format!("{field} {}", self.key), 1)
    }
}
