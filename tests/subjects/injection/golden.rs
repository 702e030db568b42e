//! What the policies make of each pod in `golden/pods/`: the admitted pod or the refusal is in `golden/results/`.
//!
//! `make generate` rewrites the results, so a review shows what a change does to pods.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use regex::Regex;
use serde_json::Value;
use support::paths::repository;
use support::{programs, releases};
use testbed::{Testbed, poll_until};

use super::{Release, create_namespace, dry_run, with_release};
use crate::helpers::{LIMIT, UPDATE};

/// Both labels, with reports. The tag is fixed, so that a new version changes no result.
const VALUES: &str = "--set=injection.image.tag=golden,calls.enabled=true,restarts.enabled=true,\
                      vault.addr=https://vault.example,serviceAccountLogin.enabled=true,\
                      serviceAccountLogin.method=kubernetes,serviceAccountLogin.rolesHaveAudience=true";
/// The only namespace that a pod may name. All other pods are created in a watched one.
const UNWATCHED: &str = "unwatched";
const NEEDS_1_36: &str = "on-change-restart-containers.yaml";

/// Another installation would admit this pod, so `lint` must not refuse it.
const DEPENDS_ON_CLUSTER: &str = "refused-namespace.yaml";

/// The policies admit these pods, and their references would stay text.
const WITH_TEXT: [&str; 2] = ["no-label.yaml", "texts.yaml"];

/// The last release admits these pods. Each has an upgrade step in the changelog.
const BROKEN: [&str; 0] = [];

const PODS: &str = "tests/subjects/injection/golden/pods";

/// The content of each file, by its name.
type Files = BTreeMap<String, String>;

pub(super) async fn unchanged(bed: &Testbed) -> Result<()> {
    let directory = repository().join("tests/subjects/injection/golden");
    let pods = read(&repository().join(PODS))?;
    with_release(bed, "golden", &[VALUES], async |release| {
        create_namespace(bed, UNWATCHED).await?;
        wait_for_role_policies(release, &pods).await?;

        let mut results = Files::new();
        for (name, pod) in &pods {
            let mut result = admit(release, pod).await.with_context(|| name.clone())?;
            if name == NEEDS_1_36 && !bed.control_plane().is_at_least(36) {
                ensure!(result.starts_with("refused:") && result.contains("RestartAllContainers"), "{result}");
                result = fs::read_to_string(directory.join("results").join(name))?;
            }

            ensure!(result.starts_with("refused:") == name.starts_with("refused-"), "{name} gives {result}");
            results.insert(name.clone(), result);
        }

        released_pods_are_admitted(release).await?;
        let path = directory.join("results");
        if std::env::var_os(UPDATE).is_some() { write(&path, &results) } else { compare(&read(&path)?, &results) }
    })
    .await
}

pub(super) async fn random_pods(bed: &Testbed) -> Result<()> {
    let pods = read(&repository().join(PODS))?;
    with_release(bed, "random", &[VALUES], async |release| {
        wait_for_role_policies(release, &pods).await?;
        super::random::agree_with_lint(release).await
    })
    .await
}

/// `lint` reports an error in exactly the pods that the policies refuse or miss. One run compiles the policies only once.
pub(super) fn agree_with_lint() -> Result<()> {
    let directory = repository().join("tests/subjects/injection/golden");
    let mut files = Vec::new();
    let mut expected = BTreeSet::new();
    for (name, result) in read(&directory.join("results"))? {
        let is_refused = result.starts_with("refused:");
        let paths = [Some(format!("pods/{name}")), (!is_refused).then(|| format!("results/{name}"))];
        if WITH_TEXT.contains(&name.as_str()) || is_refused && name != DEPENDS_ON_CLUSTER {
            expected.extend(paths.iter().flatten().cloned());
        }
        files.extend(paths.into_iter().flatten());
    }

    let mut lint = std::process::Command::new(programs::controller()?);
    let output = lint.args(["lint", "-o=json"]).args(files).current_dir(directory).output()?;
    let report: Value = serde_json::from_slice(&output.stdout)?;
    let findings = report["findings"].as_array().context("no findings")?;
    let errors = findings.iter().filter(|one| one["severity"] == "error" || one["code"] == "unchecked-pod");
    let found: BTreeSet<String> = errors.filter_map(|one| Some(one["file"].as_str()?.to_owned())).collect();
    ensure!(found == expected, "lint disagrees about {:?}", &found ^ &expected);
    Ok(())
}

/// The pods come from the commit of the last release, so `make generate` cannot rewrite them.
async fn released_pods_are_admitted(release: &Release<'_>) -> Result<()> {
    let Some(released) = releases::last().export(&[PODS])? else { return Ok(()) };
    for (name, pod) in read(&released.path().join(PODS))? {
        if name.starts_with("refused-") || (name == NEEDS_1_36 && !release.bed.control_plane().is_at_least(36)) {
            continue;
        }

        let result = admit(release, &pod).await?;
        let is_broken = BROKEN.contains(&name.as_str());
        ensure!(result.starts_with("refused:") == is_broken, "the last release admits {name}, and now it is {result}");
    }

    Ok(())
}

/// The installation waits only for the policies of `vault-approle`.
async fn wait_for_role_policies(release: &Release<'_>, pods: &Files) -> Result<()> {
    poll_until("the policies for vault-role", LIMIT, || async {
        let result = admit(release, &pods["refused-role-with-secret-id.yaml"]).await?;
        Ok(result.contains("Only an AppRole").then_some(()))
    })
    .await
}

async fn admit(release: &Release<'_>, text: &str) -> Result<String> {
    let pod: Value = serde_yaml::from_str(text)?;
    let namespace = pod["metadata"]["namespace"].as_str().unwrap_or(&release.namespace);
    let mut stored = match dry_run(release.bed, namespace, &pod).await? {
        Ok(stored) => stored,
        Err(message) => {
            // If two policies refuse a pod, the API server names either.
            let cause = message.split_once("denied request: ").map_or(message.as_str(), |(_, cause)| cause);
            return Ok(format!("refused: |-\n  {cause}\n"));
        }
    };

    let metadata = stored["metadata"].as_object_mut().context("no metadata")?;
    metadata.retain(|name, _| ["name", "labels", "annotations"].contains(&name.as_str()));
    stored.as_object_mut().context("not an object")?.remove("status");

    let random_name = Regex::new("kube-api-access-[a-z0-9]{5}")?;
    Ok(random_name.replace_all(&serde_yaml::to_string(&stored)?, "kube-api-access").into_owned())
}

fn compare(expected: &Files, found: &Files) -> Result<()> {
    let mut different: Vec<&String> = expected.keys().filter(|name| !found.contains_key(*name)).collect();
    different.extend(found.keys().filter(|name| expected.get(*name) != found.get(*name)));
    ensure!(different.is_empty(), "the results differ for {different:?}: run `make generate`, and read `git diff`");
    Ok(())
}

fn read(directory: &Path) -> Result<Files> {
    let mut files = Files::new();
    for entry in fs::read_dir(directory).with_context(|| format!("cannot list {}", directory.display()))? {
        let entry = entry?;
        files.insert(entry.file_name().to_string_lossy().into_owned(), fs::read_to_string(entry.path())?);
    }
    Ok(files)
}

fn write(directory: &Path, files: &Files) -> Result<()> {
    if directory.exists() {
        fs::remove_dir_all(directory)?;
    }

    fs::create_dir(directory)?;
    for (name, content) in files {
        fs::write(directory.join(name), content)?;
    }

    Ok(())
}
