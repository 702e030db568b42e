//! The files of the last release, and what an upgrade and a rollback must keep.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use support::releases;
use tempfile::TempDir;
use testbed::Testbed;

/// Objects by kind and name: each with its UID, and without the fields that every write changes.
pub(crate) type Objects = BTreeMap<String, Value>;

/// `charts/` and `deploy/` of the last release. `None` if this clone lacks it.
pub(crate) fn released() -> Result<Option<TempDir>> {
    releases::last().export(&["charts", "deploy"])
}

pub(crate) async fn objects(bed: &Testbed, selection: &[&str]) -> Result<Objects> {
    let list: Value = serde_json::from_str(&bed.kubectl(&[&["get", "-o=json"], selection].concat()).await?)?;
    let mut found = Objects::new();
    for mut object in list["items"].as_array().cloned().context("no list")? {
        let name = format!("{} {}", object["kind"], object["metadata"]["name"]).replace('"', "");
        object["metadata"] = json!({"uid": object["metadata"]["uid"], "labels": object["metadata"]["labels"]});
        object["status"].take();
        found.insert(name, object);
    }

    ensure!(found.len() > 5, "{selection:?} finds only {:?}", found.keys());
    Ok(found)
}

/// No object was replaced or removed, and any bindings stay as they are.
pub(crate) fn ensure_upgraded(before: &Objects, after: &Objects) -> Result<()> {
    let bindings = |object: &Value| -> Result<Value> {
        let file: Value = serde_yaml::from_str(object["data"]["kubernetes-vault.yml"].as_str().unwrap_or("{}"))?;
        Ok(json!([file["bindings"], object["data"]["bindings.yaml"]]))
    };

    for (name, old) in before {
        let new = after.get(name).with_context(|| format!("{name} was removed"))?;
        ensure!(new["metadata"]["uid"] == old["metadata"]["uid"], "{name} was replaced");
        let had_none = bindings(old)? == json!([null, null]);
        ensure!(had_none || bindings(new)? == bindings(old)?, "the bindings of {name} have changed: {new}");
    }

    ensure!(before != after, "the upgrade has changed nothing");
    Ok(())
}

pub(crate) fn ensure_rolled_back(before: &Objects, after: &Objects) -> Result<()> {
    ensure!(before.keys().eq(after.keys()), "the rollback leaves {:?}, not {:?}", after.keys(), before.keys());
    for (name, old) in before {
        ensure!(after[name] == *old, "the rollback leaves {}\n\nnot {old}", after[name]);
    }
    Ok(())
}
