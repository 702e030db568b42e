//! A change of a pod template as patches to merge into the template and its containers.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::check::{Change, DataEdit, KeyVariable};
use crate::object::{MARK, Object, PREFIX};
use crate::pod::{LOGINS, PodContainer};

/// The longest value of a label in Kubernetes.
const LABEL_BYTES_MAX: usize = 63;

/// The label of a pod whose role is in the annotation.
const ANY_VALUE: &str = "annotated";

/// `--approle` or `--role`.
pub(crate) struct Login {
    /// One of [`LOGINS`].
    pub(crate) label: &'static str,
    pub(crate) role: String,
}

pub(super) fn metadata(change: &Change<'_>, login: &Login) -> Value {
    let pod = &change.pod;
    let mut template = json!({});
    let mut set =
        |field: &str, name: &str, value: &str| template["metadata"][field][format!("{PREFIX}{name}")] = json!(value);
    if change.needs_label {
        // The annotation wins over the label, and the policy refuses that of the other login.
        match LOGINS.into_iter().find(|label| pod.option(label).is_some()) {
            Some(label) => set("labels", label, ANY_VALUE),
            None if is_label_value(&login.role) => set("labels", login.label, &login.role),
            None => {
                set("labels", login.label, ANY_VALUE);
                set("annotations", login.label, &login.role);
            }
        }
    }

    if !change.objects.is_empty() {
        set("annotations", "resolve", &[pod.resolved(), change.objects.clone()].concat().join(","));
    }

    if let Some(lines) = &change.all_keys {
        set("annotations", references::all_keys::NAME, lines);
    }
    if change.needs_keep {
        set("annotations", "keep", "true");
    }
    if change.needs_restart {
        set("annotations", "on-change", "restart");
    }
    if change.needs_token {
        set("annotations", "credentials", "token");
    }

    template
}

pub(super) fn data(edit: &DataEdit<'_>) -> Value {
    json!({edit.field: {&edit.key: *edit.value}})
}

/// The API server finds a Secret only by a label, when it checks a workload that reads it.
pub(super) fn mark(object: &Object<'_>) -> Value {
    let mark = json!({format!("{PREFIX}{}", MARK.0): MARK.1});
    let mut metadata = json!({"annotations": mark});
    if object.kind == "Secret" {
        metadata["labels"] = mark;
    }

    json!({"metadata": metadata})
}

fn is_label_value(role: &str) -> bool {
    role.len() <= LABEL_BYTES_MAX && !role.starts_with('_') && !role.ends_with('_')
}

/// Returns each container that needs new variables, and its patch.
pub(super) fn containers<'a>(change: &Change<'a>) -> Vec<(PodContainer<'a>, Value)> {
    let mut by_container: BTreeMap<&str, BTreeMap<&str, Value>> = BTreeMap::new();
    for KeyVariable { container, name, object, key } in &change.variables {
        let (kind, object) = object.split_once('/').unwrap_or_default();
        let field = if kind == "secret" { "secretKeyRef" } else { "configMapKeyRef" };
        let variable = json!({"name": name, "valueFrom": {field: {"name": object, "key": key, "optional": true}}});
        by_container.entry(container).or_default().insert(name, variable);
    }

    let with_patch = |container: PodContainer<'a>| {
        let env: Vec<Value> = by_container.remove(&*container.name)?.into_values().collect();
        Some((container, json!({"env": env})))
    };
    change.pod.containers().filter_map(with_patch).collect()
}
