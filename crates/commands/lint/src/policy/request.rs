//! The pod that the policies would see: a template, with what its controller and the API server add.

use serde_json::{Map, Value as Json, json};

use super::POD_BYTES_MAX;
use crate::error::Failure;
use crate::object::Object;
use crate::pod::{CONTAINER_LISTS, Pod};
use crate::search::mentions_vault;
use crate::yaml::{Node, Value};

const TOKEN_VOLUME: &str = "kube-api-access-lint";
const TOKEN_PATH: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

/// Equal requests get the same verdict.
#[derive(PartialEq, Eq, Hash)]
pub(crate) struct Request {
    /// JSON text needs a fraction of the memory of a tree.
    pod: String,
    /// This is `None` if only the cluster knows it.
    pub(super) mounts_token: Option<bool>,
}

impl Request {
    /// `account` is the pod's ServiceAccount, if the manifests have it.
    pub(crate) fn new(object: &Object<'_>, pod: &Pod<'_>, account: Option<&Node>) -> Self {
        let strings = |field| -> Json {
            let entries = pod.node.at(&["metadata", field]).into_iter().flat_map(Node::entries);
            entries.map(|(key, value)| (key, value.text().unwrap_or_default())).collect()
        };

        let mut spec = Json::Object(pod.node.at(&["spec"]).map_or_default(fields));
        if spec["dnsPolicy"].is_null() {
            spec["dnsPolicy"] = json!("ClusterFirst");
        }

        for container in pod.containers() {
            if let Some(fields) = spec[container.list][container.index].as_object_mut() {
                fields.insert("name".to_owned(), json!(container.name));
            }
        }

        if object.kind == "StatefulSet" {
            add_claims(&mut spec, object.node.items_at(&["spec", "volumeClaimTemplates"]));
        }

        let field = "automountServiceAccountToken";
        let of_account = account.map(|account| account.text_at(&[field]).is_none() || account.is_true_at(&[field]));
        let mounts_token = spec[field].as_bool().or(of_account);
        let metadata = json!({"labels": strings("labels"), "annotations": strings("annotations")});
        Self { pod: json!({"metadata": metadata, "spec": spec}).to_string(), mounts_token }
    }

    pub(crate) fn pod(&self, has_token: bool) -> Result<Json, Failure> {
        if self.pod.len() > POD_BYTES_MAX {
            return Err(Failure::TooLarge);
        }

        let mut pod: Json = serde_json::from_str(&self.pod).map_err(Failure::evaluator)?;
        if has_token {
            add_token(&mut pod["spec"]);
        }

        Ok(pod)
    }
}

/// A claim replaces a volume of the same name.
fn add_claims(spec: &mut Json, claims: &[Node]) {
    let names: std::collections::BTreeSet<&str> =
        claims.iter().filter_map(|claim| claim.text_at(&["metadata", "name"])).collect();
    let Some(volumes) = list(spec, "volumes") else { return };
    volumes.retain(|volume| !names.contains(volume["name"].as_str().unwrap_or_default()));
    volumes.extend(names.iter().map(|name| json!({"name": name, "persistentVolumeClaim": {"claimName": name}})));
}

/// The ServiceAccount admission plugin runs before the policies.
fn add_token(spec: &mut Json) {
    for name in CONTAINER_LISTS {
        for mounts in list(spec, name).into_iter().flatten().filter_map(|container| list(container, "volumeMounts")) {
            if mounts.iter().all(|mount| mount["mountPath"] != TOKEN_PATH) {
                mounts.push(json!({"name": TOKEN_VOLUME, "mountPath": TOKEN_PATH, "readOnly": true}));
            }
        }
    }

    if let Some(volumes) = list(spec, "volumes") {
        volumes.push(json!({"name": TOKEN_VOLUME, "projected": {}}));
    }
}

/// Adds the list if it is missing. Returns `None` if a value has the wrong type.
fn list<'a>(parent: &'a mut Json, name: &str) -> Option<&'a mut Vec<Json>> {
    parent.as_object_mut()?.entry(name).or_insert(json!([])).as_array_mut()
}

/// The API server drops a field that is null or an empty string.
fn fields(node: &Node) -> Map<String, Json> {
    let mut map: Map<String, Json> = node.entries().map(|(key, value)| (key.to_owned(), field(key, value))).collect();
    map.retain(|_, value| !value.is_null() && *value != "");
    map
}

fn field(key: &str, node: &Node) -> Json {
    match (&node.value, node.text()) {
        (Value::List(items, _), _) => items.iter().map(|item| field(key, item)).collect(),
        (Value::Map(..), _) => {
            let mut map = fields(node);
            if key == "volumes" && map.len() == 1 {
                map.insert("emptyDir".to_owned(), json!({}));
            }
            Json::Object(map)
        }
        (_, None) => Json::Null,
        // These may be passwords, and the evaluator does not zero its memory.
        (_, Some(text)) if ["value", "args", "command"].contains(&key) && !mentions_vault(text) && text != "keep" => {
            json!("text")
        }
        (Value::Scalar(scalar), Some(text)) if scalar.is_plain && scalar.tag.is_none() => typed(text),
        (_, Some(text)) => json!(text),
    }
}

/// Kubernetes reads YAML 1.1.
pub(super) fn typed(text: &str) -> Json {
    match text.to_ascii_lowercase().as_str() {
        "true" | "yes" | "on" | "y" => json!(true),
        "false" | "no" | "off" | "n" => json!(false),
        word => integer(word).map_or_else(|| json!(text), Json::from),
    }
}

fn integer(text: &str) -> Option<i64> {
    let with_prefix = |(prefix, radix)| i64::from_str_radix(text.strip_prefix(prefix)?, radix).ok();
    // Helm prints a large number of its values as 1e+06.
    let of_float = || text.parse::<f64>().ok().filter(|number| number.fract() == 0.0).map(|number| number as i64);
    [("0x", 16), ("0o", 8), ("0", 8), ("", 10)].into_iter().find_map(with_prefix).or_else(of_float)
}
