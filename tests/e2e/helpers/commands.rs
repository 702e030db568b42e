//! Commands of the controller, in its pod.

use anyhow::{Context as _, Result};
use serde_json::Value;
use support::installation::controller::NAME;
use support::installation::setup::Setup;

/// Runs a command in the controller's pod. Returns its exit code and its JSON output.
pub(crate) async fn run(setup: &Setup, command: &[&str]) -> Result<(i32, Value)> {
    let (cluster, namespace) = (&setup.cluster, setup.controller.namespace.as_str());
    let pod = setup.controller.pod(cluster).await?;

    let config = "--config=/kubernetes-vault/kubernetes-vault.yml";
    let whole = [&["kubernetes-vault"], command, &["--output=json", config]].concat();
    let output = cluster.exec(namespace, &pod, NAME, &whole).await?;
    let printed = String::from_utf8_lossy(&output.stdout);
    let json = serde_json::from_str(&printed)
        .with_context(|| format!("{command:?}: {printed}{}", String::from_utf8_lossy(&output.stderr)))?;
    Ok((output.status.code().context("it was killed")?, json))
}
