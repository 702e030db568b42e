//! The API server's own rules that a pod can break with our labels and annotations.

use serde_json::Value as Json;

use super::functions::parse_quantity;
use super::request::typed;
use crate::object::{PREFIX, shortened};
use crate::pod::{CONTAINER_LISTS, Pod};
use crate::yaml::{Node, Value};

/// A sum of floats may be this much above the exact one.
const ROUNDING: f64 = 1e-6;

pub(crate) fn unquoted_option(pod: &Pod<'_>) -> Option<String> {
    let maps = ["labels", "annotations"].into_iter().filter_map(|field| pod.node.at(&["metadata", field]));
    let (name, _) = maps.flat_map(Node::entries).find(|(name, value)| name.starts_with(PREFIX) && !is_string(value))?;
    Some(format!("The value of {} must be a string: put it in quotes", shortened(name)))
}

fn is_string(node: &Node) -> bool {
    let Value::Scalar(scalar) = &node.value else { return false };
    let is_word = typed(scalar.text()).is_string() && !scalar.text().parse().is_ok_and(f64::is_finite);
    !scalar.is_plain || scalar.tag.is_some() || is_word
}

pub(super) fn error_in_completed(pod: &Json) -> Option<String> {
    let spec = &pod["spec"];
    if CONTAINER_LISTS.iter().flat_map(|list| items(&spec[list])).any(has_files_at_path_of_token) {
        return Some("vault-secrets-path is the directory of the token: choose another path".to_owned());
    }

    let is_set = |name: &&str| pod["metadata"]["annotations"][format!("{PREFIX}{name}")].is_string();
    let name = ["cpu", "memory"].into_iter().filter(is_set).find(|name| exceeds_pod_level(spec, name))?;
    Some(format!("With vault-{name}, the containers need more than spec.resources has: lower it, or remove it"))
}

fn has_files_at_path_of_token(container: &Json) -> bool {
    let mounts = items(&container["volumeMounts"]);
    let path_of = |volume: &str| mounts.iter().find(|mount| mount["name"] == volume).map(|mount| &mount["mountPath"]);
    path_of("vault-secrets").is_some() && path_of("vault-secrets") == path_of("vault-credentials")
}

/// Our init container runs alone, and our sidecar runs beside all others.
fn exceeds_pod_level(spec: &Json, resource: &str) -> bool {
    let init_containers = items(&spec["initContainers"]);
    let sidecars = init_containers.iter().filter(|container| container["restartPolicy"] == "Always");
    let running: f64 = sidecars.chain(items(&spec["containers"])).filter_map(|one| request(one, resource)).sum();
    let at_start = init_containers.first().and_then(|ours| request(ours, resource)).unwrap_or_default();
    request(spec, resource).is_some_and(|of_pod| running.max(at_start) > of_pod + ROUNDING)
}

/// Without a request, the limit counts.
fn request(holder: &Json, resource: &str) -> Option<f64> {
    ["requests", "limits"].iter().find_map(|part| {
        let quantity = &holder["resources"][part][resource];
        quantity.as_f64().or_else(|| parse_quantity(quantity.as_str()?))
    })
}

fn items(list: &Json) -> &[Json] {
    list.as_array().map_or_default(Vec::as_slice)
}
