//! With a kubeconfig of a cluster that `kind/up` did not make, the suite touches nothing.

use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use support::installation::cluster::Cluster;
use tokio::process::Command;
use tokio::time::timeout;

/// It refuses before it connects.
const RUN_LIMIT: Duration = Duration::from_secs(60);

testbed::cases! {
    Testbed: a_cluster_that_kind_up_did_not_make_is_refused,
}

/// Runs this program again with such a kubeconfig.
async fn a_cluster_that_kind_up_did_not_make_is_refused(_: Arc<Cluster>) -> Result<()> {
    let file = tempfile::NamedTempFile::new()?;
    std::fs::write(&file, "current-context: production\n")?;

    let mut run = Command::new(std::env::current_exe()?);
    run.env("KV_E2E", "kind").env("KUBECONFIG", file.path()).stdin(Stdio::null()).kill_on_drop(true);

    let output = timeout(RUN_LIMIT, run.output()).await.context("a run on a foreign cluster does not end")??;
    let output_text = String::from_utf8_lossy(&output.stderr);
    ensure!(
        !output.status.success() && output_text.contains("which kind/up did not make"),
        "it went on: {output_text}"
    );
    Ok(())
}
