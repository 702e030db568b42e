//! Records what a set-up has created in Vault and in the cluster, and restores it into another testbed.
//!
//! A recording has no private key and no token, so the restored PKI mount gets a new CA.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use support::installation::controller::json_stream;
use support::paths::repository;
use support::releases;
use testbed::{Testbed, Vault};

use super::objects::{self, Objects};
use crate::helpers::clusters::file;
use crate::helpers::shell::Shell;

const FILE: &str = "objects.json";
const PKI: &str = "kubernetes-vault-pki";
const KINDS: &str = "namespaces,configmaps,rolebindings,clusterrolebindings";

/// Each testbed starts with it, but a recording has its own.
const TESTBED_STORE: &str = "sys/mounts/secret";

pub(super) const PRINT_KEYS: &str = "kubernetes-vault keys --context $CONTEXT";

#[derive(Serialize, Deserialize)]
pub(super) struct Recording {
    /// The values that differ in each Vault and cluster, and that other objects repeat.
    generated: BTreeMap<String, String>,
    /// By their paths below `sys/`, such as `auth/NAME` or `mounts/NAME`.
    mounts: Objects,
    vault: Objects,
    cluster: Objects,
}

/// Turns the generated values of a recording into those of this testbed.
pub(super) struct Replacements(Vec<(String, String)>);

impl Replacements {
    pub(super) fn apply(&self, json: &str) -> String {
        let escaped = |text: &str| text.replace('\n', "\\n");

        self.0.iter().fold(json.to_owned(), |json, (old, new)| json.replace(&escaped(old), &escaped(new)))
    }
}

/// Returns the directory with the recordings of this kind, which has one directory for each release.
pub(super) fn directory(kind: &str) -> PathBuf {
    repository().join("tests/fixtures/released").join(kind)
}

/// Returns the directory into which this run must record the last release, if `KV_RECORD` asks for that.
pub(super) fn wanted(kind: &str) -> Result<Option<PathBuf>> {
    if std::env::var_os("KV_RECORD").is_none() {
        return Ok(None);
    }

    let of_release = directory(kind).join(releases::last().version);
    std::fs::create_dir_all(&of_release)?;
    Ok(Some(of_release))
}

/// Returns the directory of each recording of this kind.
pub(super) fn all(kind: &str) -> Result<Vec<PathBuf>> {
    let version = releases::last().version;
    ensure!(directory(kind).join(version).is_dir(), "{version} is not recorded: see docs/contributing/building.md");

    let mut paths = Vec::new();
    for entry in std::fs::read_dir(directory(kind))? {
        paths.push(entry?.path());
    }

    paths.retain(|path| path.is_dir());
    paths.sort();
    Ok(paths)
}

/// Runs `commands`, and writes the objects that they have added into `directory`.
pub(super) async fn record(bed: &Testbed, shell: &Shell, commands: &[&str], directory: &Path) -> Result<()> {
    bed.vault()?.delete(TESTBED_STORE).await?;
    let before = read(bed, shell).await?;
    for command in commands {
        shell.one(command).await?;
    }

    let mut after = read(bed, shell).await?;
    after.generated.retain(|name, _| !name.starts_with("accessor") || !before.generated.contains_key(name));
    after.mounts.retain(|name, _| !before.mounts.contains_key(name));
    after.vault.retain(|name, _| !before.vault.contains_key(name));
    // Vault creates an entity at the first login, with an id that no request can choose.
    after.vault.retain(|name, _| !name.starts_with("identity/"));
    after.cluster.retain(|name, _| !before.cluster.contains_key(name));

    Ok(std::fs::write(directory.join(FILE), serde_json::to_string_pretty(&after)? + "\n")?)
}

/// Creates the objects that are recorded in `directory`, and checks that they read as they did then.
pub(super) async fn restore(bed: &Testbed, shell: &Shell, directory: &Path) -> Result<Replacements> {
    let vault = bed.vault()?;
    let text = std::fs::read_to_string(directory.join(FILE))?;
    let old: Recording = serde_json::from_str(&text)?;

    vault.delete(TESTBED_STORE).await?;
    for (path, mount) in &old.mounts {
        enable(vault, path, mount).await?;
    }
    let ca = json!({"common_name": "kubernetes-vault", "ttl": "87600h"});
    vault.write(&format!("{PKI}/root/generate/internal"), &ca).await?;

    let mut generated = read(bed, shell).await?.generated;
    let mut replacements = Replacements(Vec::new());
    for (name, old) in old.generated {
        replacements.0.push((old, generated.remove(&name).with_context(|| format!("this testbed has no {name}"))?));
    }
    let wanted: Recording = serde_json::from_str(&replacements.apply(&text))?;

    // The record needs the id of this cluster's key, and only a tune turns off the lockout.
    for (path, mount) in wanted.mounts.iter().filter(|(_, mount)| mount["type"] == "approle") {
        let lockout = json!({"lockout_disable": mount["config"]["user_lockout_config"]["user_lockout_disable"]});
        vault
            .write(&format!("sys/{path}/tune"), &json!({"options": mount["options"], "user_lockout_config": lockout}))
            .await?;
    }

    // In this order, a role comes before its role_id.
    for (path, object) in &wanted.vault {
        let mut fields = object.as_object().with_context(|| format!("{path} is empty"))?.clone();
        fields.retain(|_, value| !value.is_null());
        vault.write(path, &fields.into()).await?;
    }

    let (namespaces, others): (Vec<_>, Vec<_>) = wanted.cluster.values().partition(|one| one["kind"] == "Namespace");
    let objects = json_stream([namespaces, others].concat());
    bed.kubectl(&["create", "-f", &file(bed, "recorded.json", &objects)?]).await?;

    let found = read(bed, shell).await?;
    ensure_restored(&wanted.mounts, &found.mounts)?;
    ensure_restored(&wanted.vault, &found.vault)?;
    ensure_restored(&wanted.cluster, &found.cluster)?;
    Ok(replacements)
}

async fn enable(vault: &Vault, path: &str, mount: &Value) -> Result<()> {
    let config = &mount["config"];
    let body = json!({
        "type": mount["type"],
        "description": mount["description"],
        "options": mount["options"],
        "config": {
            "max_lease_ttl": config["max_lease_ttl"].to_string(),
            "audit_non_hmac_request_keys": config["audit_non_hmac_request_keys"],
        },
    });

    vault.write(&format!("sys/{path}"), &body).await.map(drop)
}

/// A later version of Vault may return more fields.
fn ensure_restored(wanted: &Objects, found: &Objects) -> Result<()> {
    for (name, object) in wanted {
        let restored = found.get(name).with_context(|| format!("{name} was not restored"))?;

        for (key, value) in object.as_object().with_context(|| format!("{name} is empty"))? {
            ensure!(restored[key] == *value, "{name}: {key} is {}, but {value} is recorded", restored[key]);
        }
    }
    Ok(())
}

async fn read(bed: &Testbed, shell: &Shell) -> Result<Recording> {
    let vault = bed.vault()?;
    let mut generated = cluster_key(shell).await?;
    let (mut mounts, mut in_vault) = (Objects::new(), Objects::new());

    for (path, mut object) in objects::in_vault(vault).await? {
        if let Some(mount) = path.strip_suffix('/') {
            generated.insert(format!("accessor of {mount}"), text(&object["accessor"])?);
            object.as_object_mut().context("no mount")?.retain(|key, _| key != "uuid" && !key.starts_with("running_"));

            let prefix = if mount.starts_with("auth/") { "" } else { "mounts/" };
            mounts.insert(format!("{prefix}{mount}"), object);
        } else if path != "tokens" && !path.contains("/certs/") {
            if object.get("secret_id_ttl").is_some() {
                let role_id = format!("{path}/role-id");
                in_vault.insert(role_id.clone(), vault.read(&role_id).await?["data"].take());
            }
            in_vault.insert(path, object);
        }
    }

    if mounts.contains_key(&format!("mounts/{PKI}")) {
        generated.extend(ca(vault).await?);
    }
    Ok(Recording { generated, mounts, vault: in_vault, cluster: in_cluster(bed).await? })
}

async fn cluster_key(shell: &Shell) -> Result<BTreeMap<String, String>> {
    let key = shell.one(PRINT_KEYS).await?.trim().to_owned();
    // The recorded mount has this part of the key among its options.
    let id = key.lines().nth(1).and_then(|line| line.get(44..64)).context("no public key")?.to_owned();

    Ok([("cluster key".to_owned(), key), ("cluster key id".to_owned(), id)].into())
}

async fn ca(vault: &Vault) -> Result<BTreeMap<String, String>> {
    let issuer = vault.read(&format!("{PKI}/issuer/default")).await?["data"].take();
    let mut values = BTreeMap::new();

    for name in ["certificate", "issuer_id", "key_id"] {
        values.insert(format!("CA {name}"), text(&issuer[name])?);
    }

    let serial_number = vault.list(&format!("{PKI}/certs")).await?.pop().context("no certificate")?;
    values.insert("CA serial_number".to_owned(), serial_number);
    Ok(values)
}

async fn in_cluster(bed: &Testbed) -> Result<Objects> {
    let mut list: Value = serde_json::from_str(&bed.kubectl(&["get", KINDS, "--all-namespaces", "-o=json"]).await?)?;
    let mut objects = Objects::new();

    for mut object in list["items"].as_array_mut().context("no list")?.drain(..) {
        let name = text(&object["metadata"]["name"])?;
        let namespace = object["metadata"]["namespace"].as_str().unwrap_or_default().to_owned();
        // Kubernetes writes these in its own time.
        if namespace.starts_with("kube-") || name.starts_with("kube-") || name.starts_with("system:") {
            continue;
        }

        let metadata = object["metadata"].as_object_mut().context("no metadata")?;
        metadata.retain(|key, _| ["name", "namespace", "labels", "annotations"].contains(&key.as_str()));
        object.as_object_mut().context("no object")?.remove("status");
        objects.insert(format!("{} {namespace}/{name}", text(&object["kind"])?), object);
    }
    Ok(objects)
}

fn text(value: &Value) -> Result<String> {
    Ok(value.as_str().with_context(|| format!("{value} is not a string"))?.trim().to_owned())
}
