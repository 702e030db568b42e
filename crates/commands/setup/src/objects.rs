//! The paths of the objects in the cluster.

use serde_json::Value;

use crate::observed::text;

pub(crate) const NAMESPACES: &str = "/api/v1/namespaces";
pub(crate) const RBAC: &str = "/apis/rbac.authorization.k8s.io/v1";
pub(crate) const ADMISSION: &str = "/apis/admissionregistration.k8s.io/v1";

pub(crate) fn namespace(name: &str) -> String {
    format!("{NAMESPACES}/{name}")
}

pub(crate) fn config_map(namespace: &str, name: &str) -> String {
    format!("{NAMESPACES}/{namespace}/configmaps/{name}")
}

/// The list of those with this name in all namespaces.
pub(crate) fn config_maps_named(name: &str) -> String {
    format!("/api/v1/configmaps?fieldSelector=metadata.name%3D{name}")
}

pub(crate) fn secret(namespace: &str, name: &str) -> String {
    format!("{NAMESPACES}/{namespace}/secrets/{name}")
}

pub(crate) fn name_of(object: &Value) -> &str {
    text(&object["metadata"]["name"])
}

pub(crate) fn namespace_of(object: &Value) -> &str {
    text(&object["metadata"]["namespace"])
}

pub(crate) fn is_active(namespace: &Value) -> bool {
    namespace["status"]["phase"] != "Terminating"
}

/// Returns a value of a Secret.
pub(crate) fn decoded(secret: &Value, key: &str) -> zeroize::Zeroizing<Vec<u8>> {
    use base64::prelude::{BASE64_STANDARD, Engine as _};

    BASE64_STANDARD.decode(text(&secret["data"][key])).unwrap_or_default().into()
}
