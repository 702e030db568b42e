//! Servers that stop and come back. Vault serves TLS here.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use delivery::ports::{PodEvent, PodFeed as _};
use futures::StreamExt as _;
use futures::future::try_join_all;
use kubernetes::watch::{Feed, NamespaceFilter};
use support::installation::cluster::{Cluster, LIMIT};
use support::installation::setup::{Plan, Setup};
use support::installation::workload::field;

/// The length of the outage under test, not a timeout.
const SEALED: Duration = Duration::from_secs(20);
/// The controller gives a request to Vault ten seconds.
const TIMEOUT_REPORTED: Duration = Duration::from_secs(15);

testbed::cases! {
    #[slow] Breakable: main_job_begins_in_a_quiet_cluster,
    #[gate] Breakable: pods_wait_while_vault_is_sealed,
    #[slow] Breakable: pods_wait_while_vault_does_not_answer,
    #[slow] Breakable: a_ca_bundle_reaches_the_pod_and_verifies_vault,
}

/// Before Kubernetes 1.31, the API server's cache of pods stays behind etcd while no pod changes. The watch runs outside
/// of the cluster here, because the start of a controller's pod is such a change.
async fn main_job_begins_in_a_quiet_cluster(cluster: Arc<Cluster>) -> Result<()> {
    testbed::fake_pods::create_namespace(&cluster.client, "quiet").await?;
    let feed = Feed::new(cluster.client.clone(), NamespaceFilter::One("quiet".into()));
    let listed = feed.events().any(async |event| matches!(event, PodEvent::Synced));
    let _ = tokio::time::timeout(LIMIT, listed).await;

    let health = feed.health();
    ensure!(health.fresh(), "a replica would not be ready: {:?}", health.last_error());
    Ok(())
}

async fn pods_wait_while_vault_is_sealed(cluster: Arc<Cluster>) -> Result<()> {
    let setup = Setup::up(&cluster, Plan { secret_id_uses: 0, ..Plan::new("sealed") }).await?;
    setup.pod("before").create().await?.served().await?;

    let vault = cluster.bed()?.vault()?;
    vault.seal().await?;

    let since = Instant::now();
    let waiting = async {
        let pods = try_join_all(["one", "two", "three", "four", "five"].map(|name| setup.pod(name).create())).await?;
        for pod in &pods {
            pod.event_saying("VaultUnavailable", "sealed").await?;
        }

        // A sealed Vault must not block a rollout.
        setup.controller.ready(&cluster).await?;
        tokio::time::sleep(SEALED.saturating_sub(since.elapsed())).await;

        for pod in &pods {
            pod.waiting().await?;
        }

        anyhow::Ok(pods)
    };

    let pods = waiting.await;
    vault.unseal().await?;

    for pod in &pods? {
        pod.served_once().await?;
        pod.event("SecretIdDelivered").await?;
    }

    ensure!(setup.logins().await?.len() == 6, "one login for each pod");
    ensure!(setup.secret_ids().await?.len() == 6, "one secret_id for each pod");
    Ok(())
}

async fn pods_wait_while_vault_does_not_answer(cluster: Arc<Cluster>) -> Result<()> {
    let setup = Setup::up(&cluster, Plan::new("paused")).await?;
    setup.pod("before").create().await?.served().await?;

    let vault = cluster.bed()?.vault()?;
    vault.pause().await?;

    let waiting = async {
        let pod = setup.pod("after").create().await?;
        pod.waiting().await?;
        let since = Instant::now();
        pod.event_saying("VaultUnavailable", "did not answer in time").await?;
        ensure!(since.elapsed() < TIMEOUT_REPORTED, "the Event came after {:?}", since.elapsed());
        anyhow::Ok(pod)
    };

    let pod = waiting.await;
    vault.resume().await?;
    pod?.served_once().await?;
    ensure!(setup.logins().await?.len() == 2, "one login for each pod");
    Ok(())
}

async fn a_ca_bundle_reaches_the_pod_and_verifies_vault(cluster: Arc<Cluster>) -> Result<()> {
    ensure!(cluster.vault.for_pods.starts_with("https://"), "this Vault does not serve TLS");

    let setup = Setup::up(&cluster, Plan::new("bundle")).await?;
    let log = setup.pod("web").create().await?.served().await?;
    ensure!(field(&log, "CA bundle")? == "ca.crt", "{log}");
    ensure!(field(&log, "Vault")? == cluster.vault.for_pods, "{log}");

    let bundle = cluster.shell_file(setup.name, "web", "ca.crt").await?;
    ensure!(Some(bundle.trim()) == cluster.vault.ca.as_deref().map(str::trim), "another bundle: {bundle}");
    Ok(())
}
