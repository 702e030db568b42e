//! Runs Helm in the chart's directory, without a cluster or on the testbed's.

use std::path::PathBuf;
use std::process::Output;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use support::installation::controller::documents;
use support::paths::repository;
use testbed::{Testbed, poll_until};

use super::LIMIT;
use crate::injection::dry_run;

pub(crate) const PRODUCTION: &str = "--values=values/static-token.yaml";
pub(crate) const EXTERNAL_CA: &str = "--values=values/static-token-external-ca.yaml";
/// The policy for pods would stay after `helm uninstall`, and all releases would share the PriorityClass.
pub(crate) const ONE_NAMESPACE: &str =
    "--set=injection.enabled=false,injection.validation.enabled=false,priorityClass.create=false";
/// A pattern of namespaces needs one.
pub(crate) const BINDING: &str = "--set=bindings.all.approles={*},bindings.all.namespaces={*}";
pub(crate) const MONITORING: &str =
    "--set=serviceMonitor.enabled=true,prometheusRule.enabled=true,grafanaDashboard.enabled=true";

pub(crate) fn chart() -> PathBuf {
    repository().join("charts/kubernetes-vault")
}

pub(crate) fn helm(arguments: &[&str]) -> Result<Output> {
    let home = tempfile::tempdir()?;
    let mut command = std::process::Command::new(testbed::helm()?);
    command.args(arguments).current_dir(chart()).env("HOME", home.path()).env_remove("KUBECONFIG");
    command.output().context("cannot start helm")
}

pub(crate) fn template(namespace: &str, arguments: &[&str]) -> Result<Output> {
    helm(&[&["template", "kubernetes-vault", ".", "--namespace", namespace], arguments].concat())
}

pub(crate) fn rendered(namespace: &str, arguments: &[&str]) -> Result<Vec<Value>> {
    let output = template(namespace, arguments)?;
    ensure!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    let all = documents(std::str::from_utf8(&output.stdout)?)?;
    Ok(all.into_iter().filter(|object| !object.is_null()).collect())
}

pub(crate) fn stateful_set(arguments: &[&str]) -> Result<Value> {
    let mut all = rendered("kubernetes-vault", arguments)?.into_iter();
    all.find(|object| object["kind"] == "StatefulSet").context("no StatefulSet")
}

pub(crate) async fn helm_in(bed: &Testbed, arguments: &[&str]) -> Result<Output> {
    let mut command = tokio::process::Command::new(testbed::helm()?);
    command.args(arguments).current_dir(chart()).env("HOME", bed.directory()).env("KUBECONFIG", bed.kubeconfig());
    command.kill_on_drop(true).output().await.context("cannot start helm")
}

/// Uninstalls the release `kubernetes-vault`, and its validating policies, which would affect other cases.
pub(crate) async fn remove_release(bed: &Testbed) -> Result<()> {
    done(bed, &["uninstall", "kubernetes-vault", "--namespace=kubernetes-vault", "--ignore-not-found"]).await?;
    remove_policies(bed, "--selector=app.kubernetes.io/instance=kubernetes-vault").await
}

/// Deletes the validating policies that Helm keeps at an uninstall, and waits until the API server has noticed that.
pub(crate) async fn remove_policies(bed: &Testbed, selection: &str) -> Result<()> {
    let kinds = "validatingadmissionpolicybinding,validatingadmissionpolicy";
    let deleted = bed.kubectl(&["delete", kinds, selection, "-o=name"]).await?;
    let names: Vec<&str> = deleted.lines().filter_map(|line| Some(line.split_once('/')?.1)).collect();
    if names.is_empty() {
        return Ok(());
    }

    let labels = json!({"pod.boostport.com/vault-approle": "", "pod.boostport.com/vault-role": ""});
    let containers = json!([{"name": "app", "image": "app:1"}]);
    let pod = json!({"metadata": {"name": "pod", "labels": labels}, "spec": {"containers": containers}});
    poll_until("the removal of the policies", LIMIT, async || {
        let refusal = dry_run(bed, "default", &pod).await?.err().unwrap_or_default();
        Ok((!names.iter().any(|name| refusal.contains(&format!("'{name}'")))).then_some(()))
    })
    .await
}

/// Runs Helm, which must succeed, and returns its output.
pub(crate) async fn done(bed: &Testbed, arguments: &[&str]) -> Result<String> {
    let output = helm_in(bed, arguments).await?;
    ensure!(output.status.success(), "helm {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}
