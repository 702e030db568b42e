//! Reads all objects that a script could change.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use testbed::{Testbed, Vault};

/// By names such as `vault-0 sys/policies/acl/a` or `cluster-1 ConfigMap shop/a`.
pub(super) type Objects = BTreeMap<String, Value>;

const KINDS: &str = "namespaces,configmaps,secrets,rolebindings,clusterrolebindings,validatingadmissionpolicies";

pub(super) async fn read(beds: &[&Testbed]) -> Result<Objects> {
    let mut all = Objects::new();

    for (index, bed) in beds.iter().enumerate() {
        for (path, object) in in_vault(bed.vault()?).await? {
            all.insert(format!("vault-{index} {path}"), object);
        }
        for (name, object) in in_cluster(bed).await? {
            all.insert(format!("cluster-{index} {name}"), object);
        }
    }
    Ok(all)
}

pub(super) fn changed(before: &Objects, after: &Objects) -> BTreeSet<String> {
    before.keys().chain(after.keys()).filter(|name| before.get(*name) != after.get(*name)).cloned().collect()
}

pub(super) async fn in_vault(vault: &Vault) -> Result<Objects> {
    let mut objects = Objects::new();
    let mut paths = Vec::new();
    let mut directories = vec!["sys/policies/acl".to_owned(), "identity/entity/id".to_owned()];

    for (kind, prefix) in [("auth", "auth/"), ("mounts", "")] {
        let mounts = vault.read(&format!("sys/{kind}")).await?["data"].take();

        for (name, mount) in mounts.as_object().context("no mounts")? {
            match mount["type"].as_str() {
                Some("approle") => directories.push(format!("auth/{name}role")),
                Some("jwt") => {
                    directories.push(format!("auth/{name}role"));
                    paths.push(format!("auth/{name}config"));
                }
                Some("pki") => directories.extend([format!("{name}roles"), format!("{name}certs")]),
                _ => {}
            }
            objects.insert(format!("{prefix}{name}"), mount.clone());
        }
    }

    for directory in directories {
        for name in vault.list(&directory).await? {
            paths.push(format!("{directory}/{name}"));
        }
    }

    // The stand-in for `sh` writes that policy.
    paths.retain(|path| !path.ends_with("/tests-administrator"));
    for path in paths {
        let object = vault.read(&path).await.map(|mut response| response["data"].take());
        objects.insert(path, object.unwrap_or_default());
    }

    objects.insert("tokens".to_owned(), json!(vault.list("auth/token/accessors").await?));
    Ok(objects)
}

async fn in_cluster(bed: &Testbed) -> Result<Objects> {
    let list: Value = serde_json::from_str(&bed.kubectl(&["get", KINDS, "--all-namespaces", "-o=json"]).await?)?;
    let mut objects = Objects::new();

    for object in list["items"].as_array().context("no list")? {
        let metadata = &object["metadata"];
        let namespace = metadata["namespace"].as_str().unwrap_or_default();
        let name = metadata["name"].as_str().unwrap_or_default();

        // Kubernetes writes these in its own time.
        if namespace.starts_with("kube-") || name.starts_with("kube-") || name.starts_with("system:") {
            continue;
        }

        let kind = object["kind"].as_str().unwrap_or_default();
        let is_deleted = !metadata["deletionTimestamp"].is_null();
        let content = json!([metadata["uid"], metadata["labels"], is_deleted, object["data"], object["subjects"]]);
        objects.insert(format!("{kind} {namespace}/{name}"), content);
    }
    Ok(objects)
}
