//! The files of the last release, and what an upgrade and a rollback must keep.

use std::collections::BTreeMap;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use support::paths::repository;
use support::releases;
use tempfile::TempDir;
use testbed::Testbed;

/// Objects by kind and name: each with its UID, and without the fields that every write changes.
pub(crate) type Objects = BTreeMap<String, Value>;

/// `charts/` and `deploy/` of the last release. `None` if this clone lacks it.
pub(crate) fn released() -> Result<Option<TempDir>> {
    released_paths(releases::last().commit, &["charts", "deploy"])
}

pub(crate) fn released_paths(commit: &str, paths: &[&str]) -> Result<Option<TempDir>> {
    let found = Command::new("git").current_dir(repository()).args(["cat-file", "-e", commit]).output();
    if !found.is_ok_and(|output| output.status.success()) {
        println!("LEFT OUT: the upgrade of the released manifests, because this is not a git clone with its history");
        return Ok(None);
    }

    let directory = tempfile::tempdir()?;
    let archive = directory.path().join("released.tar");
    let mut git = Command::new("git");
    git.current_dir(repository()).args(["archive", "--output"]).arg(&archive).arg(commit).args(paths);
    ensure!(git.status()?.success(), "{commit} lacks one of {paths:?}");

    let status = Command::new("tar").arg("-xf").arg(&archive).current_dir(&directory).status()?;
    ensure!(status.success(), "tar: {status}");
    Ok(Some(directory))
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
