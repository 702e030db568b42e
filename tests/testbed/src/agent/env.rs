//! Resolves a container's environment from `env`, `envFrom` and `valueFrom`.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context as _, Result, bail};
use k8s_openapi::api::core::v1::{ConfigMap, Container, EnvVarSource, Pod, Secret};
use kube::{Api, Client};

use super::env_file;
use super::expand::expand;
use super::retry::retry;

/// The values that a `fieldRef` can refer to.
pub(crate) struct Fields<'a> {
    pub(crate) pod: &'a Pod,
    pub(crate) pod_ips: &'a [String],
    pub(crate) host_ip: &'a str,
}

/// The variables of the pod's spec in order; later ones take precedence. `directory` is the pod's.
pub(crate) async fn resolve(
    client: &Client,
    container: &Container,
    fields: &Fields<'_>,
    directory: &Path,
    minor_version: u32,
) -> Result<Vec<(String, String)>> {
    let namespace = fields.pod.metadata.namespace.as_deref().unwrap_or("default");
    let mut values: Vec<(String, String)> = Vec::new();
    for source in container.env_from.iter().flatten() {
        let prefix = source.prefix.clone().unwrap_or_default();
        let (data, optional, what) = if let Some(reference) = &source.config_map_ref {
            (config_map(client, namespace, &reference.name).await?, reference.optional, &reference.name)
        } else if let Some(reference) = &source.secret_ref {
            (secret(client, namespace, &reference.name).await?, reference.optional, &reference.name)
        } else {
            bail!("envFrom names neither a ConfigMap nor a Secret");
        };

        match data {
            Some(data) => values.extend(data.into_iter().map(|(key, value)| (format!("{prefix}{key}"), text(value)))),
            None if optional == Some(true) => {}
            None => bail!("envFrom: {what:?} not found"),
        }
    }

    // A source that our types do not know looks empty.
    let unknown = Some(EnvVarSource::default());
    let files = if container.env.iter().flatten().any(|variable| variable.value_from == unknown) {
        env_file::references(client, fields.pod, &container.name).await?
    } else {
        BTreeMap::new()
    };

    for (index, variable) in container.env.iter().flatten().enumerate() {
        let value = match (files.get(&index), &variable.value_from) {
            (Some(file), _) => file.read(fields.pod, directory, minor_version)?,
            (None, Some(source)) => from_source(client, namespace, source, fields).await?,
            (None, None) => Some(expand(variable.value.as_deref().unwrap_or_default(), |name| lookup(&values, name))),
        };
        if let Some(value) = value {
            values.retain(|(name, _)| *name != variable.name);
            values.push((variable.name.clone(), value));
        }
    }

    Ok(values)
}

/// A `subPathExpr` needs a value in each of its variables.
pub(crate) fn check_sub_paths(container: &Container, values: &[(String, String)]) -> Result<()> {
    let expressions = container.volume_mounts.iter().flatten().filter_map(|mount| mount.sub_path_expr.as_deref());
    for name in expressions.flat_map(|text| text.split("$(").skip(1)).filter_map(|rest| rest.split(')').next()) {
        if lookup(values, name).is_none_or(|value| value.is_empty()) {
            bail!("missing value for {name}");
        }
    }

    Ok(())
}

pub(crate) fn lookup(values: &[(String, String)], name: &str) -> Option<String> {
    values.iter().rev().find(|(key, _)| key == name).map(|(_, value)| value.clone())
}

async fn from_source(
    client: &Client,
    namespace: &str,
    source: &EnvVarSource,
    fields: &Fields<'_>,
) -> Result<Option<String>> {
    if let Some(reference) = &source.field_ref {
        return field(&reference.field_path, fields).map(Some);
    }

    let (kind, name, key, optional, data) = if let Some(source) = &source.config_map_key_ref {
        ("ConfigMap", &source.name, &source.key, source.optional, config_map(client, namespace, &source.name).await?)
    } else if let Some(source) = &source.secret_key_ref {
        ("Secret", &source.name, &source.key, source.optional, secret(client, namespace, &source.name).await?)
    } else {
        bail!("valueFrom has a type that the testbed does not support");
    };

    // The messages are those of a kubelet.
    match data.map(|mut data| data.remove(key)) {
        Some(Some(value)) => Ok(Some(text(value))),
        _ if optional == Some(true) => Ok(None),
        Some(None) => bail!("couldn't find key {key} in {kind} {namespace}/{name}"),
        None => bail!("{} {name:?} not found", kind.to_lowercase()),
    }
}

pub(crate) fn field(path: &str, fields: &Fields<'_>) -> Result<String> {
    let meta = &fields.pod.metadata;
    let spec = fields.pod.spec.as_ref();
    let text = match path {
        "metadata.name" => meta.name.clone(),
        "metadata.namespace" => meta.namespace.clone(),
        "metadata.uid" => meta.uid.clone(),
        "metadata.labels" => Some(lines(meta.labels.as_ref())),
        "metadata.annotations" => Some(lines(meta.annotations.as_ref())),
        "spec.nodeName" => spec.and_then(|spec| spec.node_name.clone()),
        "spec.serviceAccountName" => spec.and_then(|spec| spec.service_account_name.clone()),
        "status.hostIP" | "status.hostIPs" => Some(fields.host_ip.to_owned()),
        "status.podIP" => fields.pod_ips.first().cloned(),
        "status.podIPs" => Some(fields.pod_ips.join(",")),
        _ => {
            let (map, key) = match path.split_once("['").and_then(|(map, key)| Some((map, key.strip_suffix("']")?))) {
                Some(("metadata.labels", key)) => (meta.labels.as_ref(), key),
                Some(("metadata.annotations", key)) => (meta.annotations.as_ref(), key),
                _ => bail!("the testbed does not support the field {path:?}"),
            };
            Some(map.and_then(|map| map.get(key)).cloned().unwrap_or_default())
        }
    };
    Ok(text.unwrap_or_default())
}

fn lines(map: Option<&BTreeMap<String, String>>) -> String {
    let lines: Vec<String> = map.into_iter().flatten().map(|(key, value)| format!("{key}={value:?}")).collect();
    lines.join("\n")
}

/// The data of a ConfigMap, if it exists.
pub(crate) async fn config_map(
    client: &Client,
    namespace: &str,
    name: &str,
) -> Result<Option<BTreeMap<String, Vec<u8>>>> {
    let api: Api<ConfigMap> = Api::namespaced(client.clone(), namespace);
    let Some(object) = retry(|| api.get_opt(name)).await.with_context(|| format!("cannot read ConfigMap {name}"))?
    else {
        return Ok(None);
    };

    let text = object.data.into_iter().flatten().map(|(key, value)| (key, value.into_bytes()));
    let binary = object.binary_data.into_iter().flatten().map(|(key, value)| (key, value.0));
    Ok(Some(text.chain(binary).collect()))
}

/// The data of a Secret, if it exists.
pub(crate) async fn secret(client: &Client, namespace: &str, name: &str) -> Result<Option<BTreeMap<String, Vec<u8>>>> {
    let api: Api<Secret> = Api::namespaced(client.clone(), namespace);
    let object = retry(|| api.get_opt(name)).await.with_context(|| format!("cannot read Secret {name}"))?;
    Ok(object.map(|object| object.data.into_iter().flatten().map(|(key, value)| (key, value.0)).collect()))
}

fn text(bytes: Vec<u8>) -> String {
    String::from_utf8(bytes).unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn fields_of_the_downward_api() {
        let pod: Pod = serde_json::from_value(json!({
            "metadata": {"name": "p", "namespace": "n", "uid": "u", "labels": {"app": "web"}},
            "spec": {"containers": [], "nodeName": "node"},
        }))
        .unwrap();

        let ips = ["10.0.0.2".to_owned()];
        let fields = Fields { pod: &pod, pod_ips: &ips, host_ip: "10.0.0.1" };
        let value = |path| field(path, &fields).unwrap();
        assert_eq!(value("metadata.name"), "p");
        assert_eq!(value("status.podIP"), "10.0.0.2");
        assert_eq!(value("status.hostIP"), "10.0.0.1");
        assert_eq!(value("metadata.labels['app']"), "web");
        assert_eq!(value("metadata.annotations['none']"), "");
        assert!(field("spec.hostPID", &fields).is_err());
    }
}
