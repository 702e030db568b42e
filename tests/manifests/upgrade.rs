//! An installation of the released chart, or of the released `deploy/`, upgrades to today's and rolls back.
//!
//! Only the API server takes part: it refuses changes of immutable fields.

use std::collections::BTreeMap;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use support::paths::repository;
use tempfile::TempDir;
use testbed::Testbed;

use crate::helpers::clusters::{deploy, file};
use crate::helpers::helm::done;

testbed::cases! {
    #[gate] ApiServer: the_released_chart_upgrades_and_rolls_back = chart,
    #[slow] ApiServer: released_profiles_upgrade_and_roll_back = profiles,
}

/// 0.2.0, the first release with a chart.
const FIRST: &str = "941e476";
pub(crate) const RELEASE_0_4: &str = "9571d57";
pub(crate) const RELEASE_0_5: &str = "09f64f6";
pub(crate) const RELEASE_0_6: &str = "2007c19";
pub(crate) const RELEASE_0_7: &str = "928f4e1";
const RELEASES: [&str; 5] = [FIRST, RELEASE_0_4, RELEASE_0_5, RELEASE_0_6, RELEASE_0_7];
const KINDS: &str = "statefulset,deployment,service,configmap,serviceaccount,role,rolebinding,networkpolicy,\
                     poddisruptionbudget,clusterrole,clusterrolebinding,priorityclass";

/// Objects by kind and name: each with its UID, and without the fields that every write changes.
pub(crate) type Objects = BTreeMap<String, Value>;

/// `charts/` and `deploy/` of a release. `None` if this clone lacks it.
pub(crate) fn released(commit: &str) -> Result<Option<TempDir>> {
    released_paths(commit, &["charts", "deploy"])
}

pub(crate) fn released_paths(commit: &str, paths: &[&str]) -> Result<Option<TempDir>> {
    let directory = tempfile::tempdir()?;
    let archive = directory.path().join("released.tar");
    let mut git = Command::new("git");
    git.current_dir(repository()).args(["archive", "--output"]).arg(&archive).arg(commit).args(paths);
    if !git.output().is_ok_and(|output| output.status.success()) {
        println!("LEFT OUT: the upgrade of the released manifests, because this is not a git clone with its history");
        return Ok(None);
    }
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

/// No object was replaced or removed, and the same bindings apply.
pub(crate) fn ensure_upgraded(before: &Objects, after: &Objects) -> Result<()> {
    let bindings = |object: &Value| -> Result<Value> {
        let file: Value = serde_yaml::from_str(object["data"]["kubernetes-vault.yml"].as_str().unwrap_or("{}"))?;
        Ok(json!([file["bindings"], object["data"]["bindings.yaml"]]))
    };
    for (name, old) in before {
        let new = after.get(name).with_context(|| format!("{name} was removed"))?;
        ensure!(new["metadata"]["uid"] == old["metadata"]["uid"], "{name} was replaced");
        ensure!(bindings(new)? == bindings(old)?, "the bindings of {name} have changed: {new}");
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

async fn chart(bed: &Testbed) -> Result<()> {
    for commit in RELEASES {
        chart_of(bed, commit).await.context(commit)?;
    }
    bed.kubectl(&["delete", "namespace", "released", "--ignore-not-found", "--wait=false"]).await.map(drop)
}

async fn chart_of(bed: &Testbed, commit: &str) -> Result<()> {
    const NAMESPACE: &str = "--namespace=released";
    let Some(released) = released(commit)? else { return Ok(()) };
    let old = released.path().join("charts/kubernetes-vault").display().to_string();
    let selection = [KINDS, NAMESPACE, "--selector=app.kubernetes.io/instance=released"];
    // Other cases leave a PriorityClass with the usual name in the shared control plane.
    let own = "--set=watchNamespace=released,persistence.enabled=true,priorityClassName=released";
    for profile in ["cases/sample.yaml", "cases/production.yaml"] {
        let (old_values, new_values) = (format!("--values={old}/{profile}"), format!("--values={profile}"));
        done(bed, &["install", "released", &old, NAMESPACE, "--create-namespace", &old_values, own]).await?;
        let before = objects(bed, &selection).await?;
        for values in ["--reuse-values", &new_values] {
            done(bed, &["upgrade", "released", ".", NAMESPACE, values, own]).await?;
            ensure_upgraded(&before, &objects(bed, &selection).await?).context(format!("{profile} {values}"))?;
        }
        done(bed, &["rollback", "released", "1", NAMESPACE]).await?;
        ensure_rolled_back(&before, &objects(bed, &selection).await?).context(profile)?;
        done(bed, &["uninstall", "released", NAMESPACE]).await?;
    }
    Ok(())
}

async fn profiles(bed: &Testbed) -> Result<()> {
    for commit in RELEASES {
        profiles_of(bed, commit).await.context(commit)?;
    }
    Ok(())
}

async fn profiles_of(bed: &Testbed, commit: &str) -> Result<()> {
    let Some(released) = released(commit)? else { return Ok(()) };
    let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "team-a"}}).to_string();
    bed.kubectl(&["apply", "--server-side", "-f", &file(bed, "namespace.json", &namespace)?]).await?;
    for profile in ["quick-start", "replicated", "production", "external-ca", "one-namespace"] {
        let [old, new] =
            [released.path().join("deploy"), deploy()].map(|root| root.join(profile).display().to_string());
        let apply = async |directory: &str| {
            bed.kubectl(&["apply", "--server-side", "--force-conflicts", "-k", directory]).await?;
            objects(bed, &["-k", &new, "--ignore-not-found"]).await
        };
        let before = apply(&old).await?;
        ensure_upgraded(&before, &apply(&new).await?).context(profile)?;
        ensure_rolled_back(&before, &apply(&old).await?).context(profile)?;
        // The namespace stays, because deleting one takes long.
        let others = "--selector=!pod-security.kubernetes.io/enforce";
        bed.kubectl(&["delete", "--wait=false", others, "-k", &new]).await?;
    }
    Ok(())
}
