//! The objects that the chart renders for the watcher.

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use super::NAME;
use crate::chart::ensure_refused;
use crate::chart::values::objects;
use crate::helpers::helm::MONITORING;

const CONTROLLER: [&str; 4] = [
    "--set=installation.name=kubernetes-vault",
    MONITORING,
    "--set=vault.addr=https://vault,injection.apiVersion=v1,serviceMonitor.tlsSecret=a,tls.existingSecret=private",
    r#"--set-json=extraEnv=[{"name": "private"}],podAnnotations={"private": "a"},podLabels={"private": "a"}"#,
];

pub(super) fn are_its_own() -> Result<()> {
    let without = objects(&CONTROLLER)?;
    ensure!(
        !Value::from(without.clone()).to_string().contains("KubernetesVaultWatcherBlind"),
        "its alerts are installed"
    );

    let watcher = "--set=watcher.enabled=true,watcher.namespaces=*,watcher.refresh=true";
    let with = objects(&[&CONTROLLER[..], &[watcher]].concat())?;

    let (same, added): (Vec<_>, Vec<_>) = with.iter().partition(|object| without.contains(object));
    ensure!(same.len() == without.len(), "the watcher changes an object of the controller");
    ensure!(added.iter().all(|object| object["metadata"]["name"].to_string().contains(NAME)), "{added:?}");

    let pod = &added.iter().find(|object| object["kind"] == "Deployment").context("no Deployment")?["spec"]["template"];
    ensure!(pod["metadata"]["labels"]["app.kubernetes.io/name"] == NAME && pod["spec"]["serviceAccountName"] == NAME);
    ensure!(
        !pod.to_string().contains("private") && pod["spec"]["volumes"].as_array().map(Vec::len) == Some(1),
        "{pod}"
    );

    let slower = objects(&[&CONTROLLER[..], &[watcher, "--set=watcher.refreshIntervalSeconds=20"]].concat())?;
    ensure!(Value::from(slower).to_string().contains("--refresh-interval-seconds=20"));

    let only_metrics = objects(&[&CONTROLLER[..], &[watcher, "--set=watcher.refresh=false"]].concat())?;
    let own = only_metrics.iter().filter(|object| !without.contains(object)).cloned();
    let text = Value::from_iter(own).to_string();
    ensure!(!text.contains("\"patch\"") && !text.contains("--refresh"), "{text}");
    Ok(())
}

pub(super) fn bad_values() -> Result<()> {
    for (values, words) in [
        ("vault.addr=https://a", "watcher.namespaces is missing"),
        ("vault.addr=https://a,watcher.namespaces={a,*}", "* stands for all namespaces"),
        ("vault.addr=https://a,watcher.namespaces={~.*}", "at '/watcher/namespaces/0'"),
        ("watcher.namespaces=a", "vault.addr is missing: the watcher"),
        ("watcher.namespaces=a,watcher.env[0].name=VAULT_TOKEN,watcher.env[0].value=a", "use valueFrom.secretKeyRef"),
    ] {
        ensure_refused(&["--set=watcher.enabled=true", "--set", values], words)?;
    }

    Ok(())
}
