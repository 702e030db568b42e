//! `--patches`: the changes of `--fix`, as the field `patches` of a Kustomization.
//!
//! Kustomize has two kinds of patches. Only a strategic merge patch without `target` fails if its object is missing, so
//! each object gets one. Only a JSON patch leaves the order of a list alone, so it makes all changes inside lists.

use std::collections::{BTreeMap, HashSet};

use serde_json::{Value, json};

use super::patch::{self, Login};
use crate::check::{Change, Check};
use crate::object::Object;
use crate::pod::Origin;
use crate::yaml::{self, Node, Step, write};

/// Kustomize has no schema for this field, and so merges no list in it.
const UNMERGED_FIELD: &str = "/unmergedPodSpec";

pub(super) fn patches(check: &Check<'_>, login: &Login) -> String {
    let mut patches: Vec<Value> = check.changes.iter().flat_map(|change| patches_of(change, login)).collect();
    patches.extend(check.decodings.iter().map(|edit| merge_patch(edit.object, patch::data(edit))));
    patches.extend(check.unmarked.iter().map(|object| merge_patch(object, patch::mark(object))));

    block(&json!({"patches": patches}))
}

fn patches_of(change: &Change<'_>, login: &Login) -> Vec<Value> {
    let Change { object, pod, .. } = change;
    let template: String = pod.path.iter().map(pointer).collect();
    let mut before = Vec::new();
    let mut after = Vec::new();
    if pod.origin == Origin::BuiltIn && has_repeated_merge_key(pod.node) {
        let spec = format!("{template}/spec");
        before.push(json!({"op": "move", "from": spec, "path": UNMERGED_FIELD}));
        after.push(json!({"op": "move", "from": UNMERGED_FIELD, "path": spec}));
    }

    let metadata = patch::metadata(change, login);
    let nested = pod.path.iter().rev().try_fold(metadata.clone(), |inner, step| Some(json!({step.key()?: inner})));
    if nested.is_none() {
        add_operations(Some(pod.node), &template, &metadata, &mut after);
    }

    for (container, variables) in patch::containers(change) {
        let path = format!("{template}/spec/{}/{}", container.list, container.index);
        // A later version of the chart may have another container at this index.
        if let Some(name) = container.node.text_at(&["name"]) {
            after.push(json!({"op": "test", "path": format!("{path}/name"), "value": name}));
        }
        add_operations(Some(container.node), &path, &variables, &mut after);
    }

    let merge = merge_patch(object, nested.unwrap_or(json!({})));
    [json_patch(object, &before), Some(merge), json_patch(object, &after)].into_iter().flatten().collect()
}

fn merge_patch(object: &Object<'_>, mut patch: Value) -> Value {
    patch["apiVersion"] = json!(object.api_version);
    patch["kind"] = json!(object.kind);
    patch["metadata"]["name"] = json!(object.name);

    if let Some(namespace) = written_namespace(object) {
        patch["metadata"]["namespace"] = json!(namespace);
    }

    json!({"patch": block(&patch)})
}

fn json_patch(object: &Object<'_>, operations: &[Value]) -> Option<Value> {
    // A target is a regular expression.
    let name = object.name.replace('.', r"\.");
    let namespace = written_namespace(object).unwrap_or_default();
    let mut target =
        BTreeMap::from([("group", object.group), ("kind", object.kind), ("name", &name), ("namespace", namespace)]);
    target.retain(|_, value| !value.is_empty());
    (!operations.is_empty()).then(|| json!({"target": target, "patch": block(&json!(operations))}))
}

/// Flux and Argo CD add a missing namespace only after their patches.
fn written_namespace<'a>(object: &Object<'a>) -> Option<&'a str> {
    object.node.text_at(&["metadata", "namespace"]).filter(|name| !name.is_empty())
}

/// Adds the operations that merge `wanted` into `node`. As with `--fix`, new items come first.
fn add_operations(node: Option<&Node>, path: &str, wanted: &Value, operations: &mut Vec<Value>) {
    match (node.map(|node| &node.value), wanted) {
        (Some(yaml::Value::Map(..)), Value::Object(entries)) => {
            for (key, value) in entries {
                let path = format!("{path}{}", pointer(&Step::Key(key)));
                add_operations(node.and_then(|node| node.at(&[key])), &path, value, operations);
            }
        }
        (Some(yaml::Value::List(old, _)), Value::Array(items)) if !old.is_empty() => {
            for (index, item) in items.iter().enumerate() {
                add_operations(None, &format!("{path}/{index}"), item, operations);
            }
        }
        _ => operations.push(json!({"op": "add", "path": path, "value": wanted})),
    }
}

/// Any strategic merge patch drops one of two such items, even in a list that it does not name.
fn has_repeated_merge_key(template: &Node) -> bool {
    let mut is_repeated = false;
    template.walk(&mut |path, node| {
        let merge_key = match path.last().and_then(Step::key) {
            Some("ports") => "containerPort",
            Some("volumeMounts") => "mountPath",
            Some("hostAliases") => "ip",
            Some("topologySpreadConstraints") => "topologyKey",
            _ => "name",
        };

        let mut seen = HashSet::new();
        is_repeated |= node.items().iter().filter_map(|item| item.text_at(&[merge_key])).any(|key| !seen.insert(key));
        !is_repeated
    });

    is_repeated
}

fn pointer(step: &Step<'_>) -> String {
    match step {
        Step::Key(key) => format!("/{}", key.replace('~', "~0").replace('/', "~1")),
        Step::Index(index) => format!("/{index}"),
    }
}

fn block(value: &Value) -> String {
    write::block(&Node::from(value), 0) + "\n"
}
