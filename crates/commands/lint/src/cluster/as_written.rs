//! Takes back what admission has added to a pod. An operator's pod and a bare pod have no template that lint could check.

use std::collections::{HashMap, HashSet};

use references::description::{Description, VolumeSource};
use references::pod::SECRET_VARIABLES;
use serde_json::{Value, json};

use crate::object::PREFIX;
use crate::pod::{CONTAINER_LISTS, LOGINS, MARKERS};

const INIT: &str = "vault-init";
const KEEP: &str = "vault-keep";

/// A pod may define and mount our other two volumes itself.
const PRIVATE_VOLUMES: [&str; 4] = ["vault-identity", "vault-login", "vault-env", "vault-kubelet"];

/// The policy gives a reference inside a text a variable with this start.
const INNER: &str = "VAULT_REFERENCE_";

pub(super) fn as_written(mut pod: Value) -> Value {
    remove_volumes(&mut pod, |name| name.starts_with("kube-api-access-"));
    let Some(settings) = injected_settings(&pod) else { return pod };
    let setting = |name: &str| settings.get(name).map_or("", String::as_str);

    let mut remove_annotation =
        |name| pod["metadata"]["annotations"].as_object_mut()?.remove(&format!("{PREFIX}{name}"));
    let escaped = remove_annotation("escaped").unwrap_or_default();
    MARKERS.into_iter().for_each(|marker| _ = remove_annotation(marker));

    retain(&mut pod["spec"], "initContainers", |container| container["name"] != INIT && container["name"] != KEEP);
    remove_volumes(&mut pod, |name| PRIVATE_VOLUMES.contains(&name) || name.starts_with("vault-object-"));
    restore_volumes(&mut pod, &Description::parse(&setting("POD_OBJECTS").replace("$$", "$")).unwrap_or_default());

    let references = references(setting("SECRET_ENV"));
    let path = pod["metadata"]["annotations"][format!("{PREFIX}secrets-path")].as_str().unwrap_or("/vault/secrets");
    let files = json!({"name": "vault-secrets", "mountPath": path.trim_end_matches('/'), "readOnly": true});

    for list in CONTAINER_LISTS {
        for container in items(&mut pod["spec"], list) {
            retain(container, "volumeMounts", |mount| *mount != files);
            restore_variables(container, &references, escaped.as_str().unwrap_or_default());
        }
    }

    pod
}

/// Returns the variables of our init container, unless the pod's author has written it.
fn injected_settings(pod: &Value) -> Option<HashMap<String, String>> {
    let metadata = &pod["metadata"];
    let has_label = LOGINS.iter().any(|login| metadata["labels"][format!("{PREFIX}{login}")].is_string());
    let is_marked = MARKERS.iter().any(|marker| metadata["annotations"][format!("{PREFIX}{marker}")] == INIT);

    let init = pod["spec"]["initContainers"].as_array()?.iter().find(|container| container["name"] == INIT)?;
    let pair = |variable: &Value| (text(variable, "name").to_owned(), text(variable, "value").to_owned());
    let settings: HashMap<_, _> = init["env"].as_array()?.iter().map(pair).collect();

    let has_secrets = SECRET_VARIABLES.iter().any(|name| settings.contains_key(*name));
    (has_label && is_marked && has_secrets == settings.contains_key("SETTINGS_FROM_LABEL")).then_some(settings)
}

/// Returns each reference by its `CONTAINER/NAME`.
fn references(secret_env: &str) -> HashMap<&str, String> {
    let lines = secret_env.lines().filter_map(|line| line.split_once('='));

    lines
        .map(|(target, rest)| {
            let words = rest.rsplit_once(" # in ").map_or(rest, |(words, _)| words);
            (target, format!("vault:{}", words.replace("%24", "$")))
        })
        .collect()
}

fn restore_variables(container: &mut Value, references: &HashMap<&str, String>, escaped: &str) {
    let container_name = text(container, "name").to_owned();
    let target = |name: &str| format!("{container_name}/{name}");
    let is_ours = |variable: &Value| variable["valueFrom"]["fileKeyRef"]["volumeName"] == "vault-env";

    // Of the three definitions of a reference, the first stays.
    let mut seen = HashSet::new();
    let mut variables = Vec::from_iter(items(container, "env").map(Value::take));
    variables.retain(|variable| {
        let name = text(variable, "name");
        !references.contains_key(target(name).as_str()) || seen.insert(name.to_owned())
    });
    if !variables.is_empty() {
        container["env"] = variables.into();
    }

    for variable in items(container, "env") {
        let name = text(variable, "name").to_owned();
        let own = references.get(target(&name).as_str()).filter(|_| is_ours(variable) && !name.starts_with(INNER));

        if let Some(reference) = own {
            *variable = json!({"name": name, "value": reference});
        } else if let Some(Value::String(value)) = variable.get_mut("value") {
            if escaped.lines().any(|line| line == target(&name)) {
                *value = value.replacen(':', "::", 1);
            }
            *value = with_references(value, |name| references.get(target(name).as_str()));
        }
    }

    retain(container, "env", |variable| !is_ours(variable));
}

fn with_references<'a>(value: &str, reference_of: impl Fn(&str) -> Option<&'a String>) -> String {
    let mut parts = value.split("$(");
    let mut restored = parts.next().unwrap_or_default().to_owned();

    for part in parts {
        let inner = part.split_once(')').filter(|(name, _)| name.starts_with(INNER));
        match inner.and_then(|(name, rest)| Some((reference_of(name)?, rest))) {
            Some((reference, rest)) => restored.extend(["${", reference, "}", rest]),
            None => restored.extend(["$(", part]),
        }
    }

    restored
}

/// The policy has replaced each volume of `vault-resolve` with an empty directory for its copy.
fn restore_volumes(pod: &mut Value, description: &Description) {
    for volume in items(&mut pod["spec"], "volumes").filter(|volume| volume["emptyDir"].is_object()) {
        let own = description.volume_sources.iter().filter(|source| volume["name"] == source.volume);
        let sources = Vec::from_iter(own.map(projection));

        if !sources.is_empty() {
            *volume = json!({"name": volume["name"], "projected": {"sources": sources}});
        }
    }
}

fn projection(source: &VolumeSource) -> Value {
    let (kind, name) = source.object.split_once('/').unwrap_or_default();
    let field = if kind == "secret" { "secret" } else { "configMap" };
    let items = Vec::from_iter(source.item.iter().map(|item| json!({"key": item.key.name, "path": item.path})));
    let is_optional = source.item.as_ref().is_some_and(|item| item.key.is_optional);

    json!({field: {"name": name, "items": items, "optional": is_optional}})
}

fn remove_volumes(pod: &mut Value, is_added: impl Fn(&str) -> bool) {
    let is_own = |entry: &Value| !is_added(text(entry, "name"));

    retain(&mut pod["spec"], "volumes", is_own);
    for list in CONTAINER_LISTS {
        items(&mut pod["spec"], list).for_each(|container| retain(container, "volumeMounts", is_own));
    }
}

fn text<'a>(parent: &'a Value, field: &str) -> &'a str {
    parent[field].as_str().unwrap_or_default()
}

fn items<'a>(parent: &'a mut Value, list: &str) -> impl Iterator<Item = &'a mut Value> + use<'a> {
    parent.get_mut(list).and_then(Value::as_array_mut).into_iter().flatten()
}

fn retain(parent: &mut Value, list: &str, keeps: impl Fn(&Value) -> bool) {
    if let Some(Value::Array(items)) = parent.get_mut(list) {
        items.retain(keeps);
    }
}
