//! Crashes of the controller and of init containers.

use std::sync::Arc;

use anyhow::{Result, ensure};
use futures::future::try_join_all;
use support::installation::cluster::{Cluster, LIMIT, eventually};
use support::installation::controller::sample;
use support::installation::setup::{Plan, Policy, Setup};
use support::installation::workload::INIT;

use crate::helpers::ensured;

/// Pods that are being served when the controller dies.
const PODS: usize = 10;

testbed::cases! {
    Any: a_killed_controller_serves_all_pods_after_restart,
    Any: a_replaced_controller_misses_no_pod,
    #[slow] Testbed: a_crash_looping_init_container_leaves_no_secret_id,
    #[slow] Testbed: a_crash_loop_with_the_go_versions_policy_is_slow,
}

async fn a_killed_controller_serves_all_pods_after_restart(cluster: Arc<Cluster>) -> Result<()> {
    let setup = Setup::up(&cluster, Plan { secret_id_uses: 0, ..Plan::new("killed") }).await?;
    setup.controller.ready(&cluster).await?;
    let pods = setup.create_pods("web", PODS).await?;

    // Some pods are served and others are not: the middle of a delivery.
    eventually("first delivery", LIMIT, || async { Ok((!setup.logins().await?.is_empty()).then_some(())) }).await?;
    setup.controller.kill(&cluster).await?;

    // All of them may be served by now. The restarted controller has to serve this one.
    let after = setup.pod("after").create().await?;
    for pod in pods.iter().chain([&after]) {
        pod.served_once().await?;
    }

    let logins = setup.logins().await?.len();
    ensure!(logins == PODS + 1, "{logins} logins for {} pods", PODS + 1);
    Ok(())
}

/// A role_id of another role: each refused secret_id is revoked by its accessor.
async fn a_crash_looping_init_container_leaves_no_secret_id(cluster: Arc<Cluster>) -> Result<()> {
    let left = refused(&cluster, Plan::new("loops")).await?;
    // The pod may be deleted during a push. That secret_id is kept and counted.
    ensure!(left <= 1, "{left} secret_ids are left under our policy");
    Ok(())
}

/// The controller may not revoke here: refused secret_ids stay in the list, but no client has them.
async fn a_crash_loop_with_the_go_versions_policy_is_slow(cluster: Arc<Cluster>) -> Result<()> {
    refused(&cluster, Plan { policy: Policy::Reference, ..Plan::new("loops-reference") }).await.map(drop)
}

/// A pod that is refused again and again next to one that is served. Returns how many secret_ids Vault still lists.
async fn refused(cluster: &Arc<Cluster>, plan: Plan) -> Result<usize> {
    let setup = Setup::up(cluster, plan).await?;
    let wrong = setup.pod("wrong").role_id("11111111-2222-3333-4444-555555555555").create().await?;
    wrong.event_saying("PushRefused", "412").await?;
    wrong.restarted(3).await?;
    setup.pod("good").create().await?.served().await?;
    cluster.delete_pod(setup.name, "wrong").await?;

    // At most two per start (Vault 2.0 does not name the role_id as the cause at first), and one for the pod that is
    // served.
    let starts = cluster.starts(setup.name, "wrong", INIT)?;
    let metrics = setup.controller.metrics(cluster).await?;

    let series = format!("kubernetesvault_vault_secret_id_requests_total{{approle=\"{}\"}}", setup.name);
    let asked: usize = sample(&metrics, &series).unwrap_or_default();
    let counted = format!("{asked} secret_ids for {starts} starts");
    setup.with_logs(ensured((2..=2 * starts + 1).contains(&asked), counted)).await?;
    ensure!(setup.logins().await?.len() == 1, "a login with a wrong role_id");

    let left = setup.secret_ids().await?.len();
    ensure!(left < asked, "{left} of {asked} secret_ids are left: the one that was used as well");
    Ok(left)
}

/// As in an update: the old pod terminates and a new one takes over.
async fn a_replaced_controller_misses_no_pod(cluster: Arc<Cluster>) -> Result<()> {
    let setup = Setup::up(&cluster, Plan { secret_id_uses: 0, ..Plan::new("replaced") }).await?;
    setup.pod("before").create().await?.served().await?;

    let old = setup.controller.pod(&cluster).await?;
    let (pods, ()) = tokio::try_join!(
        try_join_all(["one", "two", "three", "four"].map(|name| setup.pod(name).create())),
        cluster.delete_pod_gracefully(&setup.controller.namespace, &old),
    )?;
    for pod in &pods {
        pod.served_once().await?;
    }

    ensure!(setup.controller.pod(&cluster).await? != old, "the controller was not replaced");
    ensure!(setup.logins().await?.len() == 5, "one login for each pod");
    ensure!(setup.secret_ids().await?.len() == 5, "one secret_id for each pod");
    Ok(())
}
