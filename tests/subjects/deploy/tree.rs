//! `deploy/` is the command's output, as files and through kustomize.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use config::Config;
use serde_json::Value;
use support::installation::controller::documents;
use testbed::Testbed;

use crate::helpers::UPDATE;
use crate::helpers::clusters::{DOCUMENTED, deploy, printed, run};
use crate::helpers::helm::chart;

const HOW: &str = "update it with\n\n    make generate\n";
/// Maintained by hand: Vault's policies, the Terraform module, the Kustomize components, the applications'
/// NetworkPolicy, the links to the chart's alerts, and their tests.
const BY_HAND: [&str; 8] = [
    "vault",
    "terraform",
    "components",
    "sample-app/network-policy.yaml",
    "monitoring/rules.yaml",
    "monitoring/rules-test.yaml",
    "monitoring/watcher-rules.yaml",
    "monitoring/watcher-rules-test.yaml",
];

testbed::cases! {
    NoServer: deploy_is_what_the_command_writes = same_tree,
    NoServer: the_chart_has_no_symbolic_link,
    ApiServer: kustomize_builds_the_printed_objects = same_objects,
    ApiServer: kustomize_can_move_a_profile = moved,
    ApiServer: the_documented_overlay_applies_its_changes = example_overlay,
}

fn same_tree() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let mut target = directory.path().to_owned();
    if std::env::var_os(UPDATE).is_some() {
        target = deploy();
        // JSON cannot have the comment that marks a generated file, so the command would not overwrite it.
        std::fs::remove_file(target.join("monitoring/dashboard.json"))?;
    }
    printed(&["--output-dir", &target.display().to_string()])?;

    let (made, kept) = (files(&target)?, files(&deploy())?);
    let names = |files: &BTreeMap<String, String>| -> BTreeSet<String> {
        files.keys().filter(|name| !BY_HAND.iter().any(|by_hand| name.starts_with(by_hand))).cloned().collect()
    };
    ensure!(
        names(&made) == names(&kept),
        "deploy/ has not the files that are written: {:?}\n{HOW}",
        names(&made).symmetric_difference(&names(&kept))
    );

    for (name, text) in made {
        ensure!(kept.get(&name) == Some(&text), "deploy/{name} is not what is written; {HOW}");
    }

    Ok(())
}

/// Flux drops them.
fn the_chart_has_no_symbolic_link() -> Result<()> {
    let root = chart().canonicalize()?;
    for name in files(&root)?.into_keys() {
        ensure!(root.join(&name).canonicalize()? == root.join(&name), "the chart's {name} is behind a symbolic link");
    }

    Ok(())
}

fn files(directory: &Path) -> Result<BTreeMap<String, String>> {
    let mut found = BTreeMap::new();
    let mut directories = vec![directory.to_owned()];
    while let Some(next) = directories.pop() {
        for entry in std::fs::read_dir(&next).with_context(|| format!("cannot read {}", next.display()))? {
            let path = entry?.path();
            if path.is_dir() {
                directories.push(path);
            } else {
                let name = path.strip_prefix(directory)?.display().to_string();
                found.insert(name, std::fs::read_to_string(&path)?);
            }
        }
    }

    Ok(found)
}

async fn same_objects(bed: &Testbed) -> Result<()> {
    for (directory, arguments) in DOCUMENTED {
        let path = deploy().join(directory).display().to_string();
        let built = sorted(documents(&bed.kubectl(&["kustomize", &path]).await?)?);
        let printed = sorted(documents(&printed(arguments)?)?);
        for (from_command, from_kustomize) in printed.iter().zip(&built) {
            ensure!(
                from_command == from_kustomize,
                "deploy/{directory} builds {from_kustomize}\n\nwith kustomize, but the command prints {from_command}"
            );
        }

        ensure!(printed.len() == built.len(), "deploy/{directory} makes {} printed are {}", built.len(), printed.len());
    }

    with_flags(bed).await
}

/// The same for the directory of a profile with flags.
async fn with_flags(bed: &Testbed) -> Result<()> {
    let flags = ["--namespace=vault", "--watch-namespace=team-b", "--vault-addr=https://vault.example:8200"];
    for profile in ["production", "external-ca", "replicated"] {
        let arguments = [&[profile][..], &flags].concat();
        let directory = tempfile::tempdir()?;
        let written = run(&[&arguments[..], &["--output-dir", &directory.path().display().to_string()]].concat())?;
        ensure!(written.status.success(), "{}", String::from_utf8_lossy(&written.stderr));

        let path = directory.path().join(profile).display().to_string();
        let built = sorted(documents(&bed.kubectl(&["kustomize", &path]).await?)?);
        ensure!(built == sorted(documents(&printed(&arguments)?)?), "{profile}: {built:?}");
    }

    Ok(())
}

/// As Flux's `targetNamespace` does, too.
async fn moved(bed: &Testbed) -> Result<()> {
    let directory = tempfile::tempdir()?;
    std::os::unix::fs::symlink(deploy(), directory.path().join("deploy"))?;

    let overlay = directory.path().join("overlay");
    std::fs::create_dir(&overlay)?;

    for (profile, watched) in [("replicated", None), ("one-namespace", Some("moved"))] {
        let kustomization = format!("namespace: moved\nresources: [../deploy/{profile}]\n");
        std::fs::write(overlay.join("kustomization.yaml"), kustomization)?;

        let built = documents(&bed.kubectl(&["kustomize", &overlay.display().to_string()]).await?)?;
        let file = built.iter().find_map(|object| object["data"]["kubernetes-vault.yml"].as_str());

        let environment = |name: &str| match name {
            "VAULT_ADDR" => Some("https://vault.example:8200".to_owned()),
            "VAULT_TOKEN" => Some("hvs.x".to_owned()),
            "POD_NAMESPACE" => Some("moved".to_owned()),
            _ => None,
        };

        let kubernetes = Config::parse(file.context("no configuration")?, &environment)?.0.kubernetes;
        ensure!(
            kubernetes.service_namespace == "moved",
            "{profile} looks for peers in {}",
            kubernetes.service_namespace
        );
        ensure!(kubernetes.watch_namespace.exact() == watched, "{profile} watches a namespace without its Role");
    }

    Ok(())
}

async fn example_overlay(bed: &Testbed) -> Result<()> {
    let directory = tempfile::tempdir()?;
    let overlay = deploy().join("../examples/overlay");
    let built = documents(&bed.kubectl(&["kustomize", &overlay.display().to_string()]).await?)?;
    let one = |kind: &str| built.iter().find(|object| object["kind"] == kind).with_context(|| format!("no {kind}"));

    let pod = &one("StatefulSet")?["spec"]["template"]["spec"];
    let mounted = pod["volumes"].as_array().context("no volumes")?.iter().find(|volume| volume["name"] == "config");
    let name = mounted.and_then(|volume| volume["configMap"]["name"].as_str()).context("no configuration")?;
    ensure!(
        name.strip_prefix("kubernetes-vault-own-").is_some_and(|hash| !hash.is_empty()),
        "a change of the configuration would not replace the replicas: it is called {name}"
    );

    let map = built.iter().find(|object| object["kind"] == "ConfigMap" && object["metadata"]["name"] == name);
    let map = map.with_context(|| format!("no ConfigMap {name}"))?;
    let env = pod["containers"][0]["env"].as_array().context("no variables")?;
    let has = |name: &str| env.iter().any(|variable| variable["name"] == name);
    ensure!(has("RAFT_SECRET") && has("POD_UID") && !has("VAULT_TOKEN"), "{env:?}");
    accepted(map["data"]["kubernetes-vault.yml"].as_str().context("no configuration")?, directory.path())
}

/// The controller accepts this configuration without a warning.
fn accepted(configuration: &str, directory: &Path) -> Result<()> {
    // The default path only exists in a pod.
    let token = directory.join("token");
    std::fs::write(&token, "x")?;

    let role = "    role: kubernetes-vault\n";
    let configuration = configuration.replace(role, &format!("{role}    tokenPath: {}\n", token.display()));

    let environment = |name: &str| match name {
        "VAULT_ADDR" => Some("https://vault.example:8200".to_owned()),
        "POD_NAMESPACE" => Some("kubernetes-vault".to_owned()),
        "RAFT_SECRET" => Some("6b1f0c9d2e3a4b5c6d7e8f90a1b2c3d4".to_owned()),
        _ => None,
    };
    let (_, remarks) = Config::parse(&configuration, &environment)?;
    ensure!(remarks.is_empty(), "{} remarks about:\n{configuration}", remarks.len());
    Ok(())
}

fn sorted(mut objects: Vec<Value>) -> Vec<Value> {
    let key = |object: &Value| {
        let metadata = &object["metadata"];
        format!("{} {} {}", object["kind"], metadata["namespace"], metadata["name"])
    };
    objects.sort_by_key(key);
    objects
}
