//! The three output modes of the init container, under both policies.

use std::sync::Arc;

use anyhow::{Result, ensure};
use support::installation::cluster::Cluster;
use support::installation::setup::{Plan, Policy, Setup};
use support::installation::workload::field;

testbed::cases! {
    Any: a_pod_holds_a_token_that_reads_a_secret,
    #[short] Any: main_job_in_three_modes,
    Any: another_mount_of_approle_is_served,
}

async fn a_pod_holds_a_token_that_reads_a_secret(cluster: Arc<Cluster>) -> Result<()> {
    let setup = Setup::up(&cluster, Plan::new("token")).await?;
    let pod = setup.pod("web").create().await?;
    let log = pod.served_once().await?;
    ensure!(field(&log, "lease duration")? == "21600 s", "{log}");
    ensure!(setup.logins().await? == [field(&log, "accessor")?], "{log}");

    let note = pod.event("SecretIdDelivered").await?;
    ensure!(note.contains("took its secret_id"), "{note}");
    // Each secret_id allows one login, and no other was issued.
    ensure!(setup.secret_ids().await?.is_empty(), "secret_ids are left");

    let metrics = setup.controller.metrics(&cluster).await?;
    for line in [
        "kubernetesvault_server_secret_pushes_total{approle=\"token\"} 1",
        "kubernetesvault_vault_secret_id_requests_total{approle=\"token\"} 1",
    ] {
        ensure!(metrics.contains(line), "no {line} in\n{metrics}");
    }

    Ok(())
}

async fn main_job_in_three_modes(cluster: Arc<Cluster>) -> Result<()> {
    let setup = Setup::up(&cluster, Plan { policy: Policy::Reference, ..Plan::new("modes") }).await?;
    let token = setup.pod("token").authenticating().create().await?;

    let secret_id = setup.pod("secret-id").init_env("RETRIEVE_TOKEN", "false").create().await?;
    let wrapped = setup.pod("wrapped").init_env("RETRIEVE_TOKEN", "FALSE").init_env("UNWRAP_SECRET", "false");
    let wrapped = wrapped.create().await?;
    let logs = [token.served_once().await?, secret_id.served_once().await?, wrapped.served_once().await?];
    for (log, file) in logs.iter().zip(["vault-token", "vault-secret-id", "vault-wrapped-secret-id"]) {
        ensure!(log.lines().next().is_some_and(|line| line.ends_with(&format!(": {file}"))), "{log}");
    }

    ensure!(setup.logins().await?.len() == 3, "each application logs in once");
    ensure!(setup.secret_ids().await?.is_empty(), "secret_ids are left");
    Ok(())
}

async fn another_mount_of_approle_is_served(cluster: Arc<Cluster>) -> Result<()> {
    let mut plan = Plan { mount: "teams/approle", ..Plan::new("mount") };
    plan.vault["approleMount"] = "teams/approle".into();
    let setup = Setup::up(&cluster, plan).await?;
    let log = setup.pod("web").create().await?.served().await?;
    ensure!(setup.logins().await? == [field(&log, "accessor")?], "{log}");
    Ok(())
}
