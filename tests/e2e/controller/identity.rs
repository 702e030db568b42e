//! Each start of each pod is served once, also when names are reused.

use std::sync::Arc;

use anyhow::{Result, ensure};
use support::installation::cluster::{Cluster, LIMIT, eventually};
use support::installation::setup::{Plan, Setup};
use support::installation::workload::field;

testbed::cases! {
    Any: same_named_pods_get_one_token_each,
    Any: a_recreated_pod_is_served_again,
    Node: a_pod_with_a_new_sandbox_is_served_again,
}

async fn same_named_pods_get_one_token_each(cluster: Arc<Cluster>) -> Result<()> {
    let setup = Setup::up(&cluster, Plan { watch: Some("~^twins(-too)?$".into()), ..Plan::new("twins") }).await?;
    cluster.namespace("twins-too").await?;

    let (one, two) = tokio::try_join!(setup.pod("web").create(), setup.pod("web").namespace("twins-too").create())?;
    let (one_log, two_log) = tokio::try_join!(one.served_once(), two.served_once())?;
    ensure!(field(&one_log, "accessor")? != field(&two_log, "accessor")?, "one token for two pods");
    ensure!(setup.logins().await?.len() == 2, "one login for each pod");
    ensure!(setup.secret_ids().await?.is_empty(), "secret_ids are left");
    Ok(())
}

async fn a_recreated_pod_is_served_again(cluster: Arc<Cluster>) -> Result<()> {
    let setup = Setup::up(&cluster, Plan::new("again")).await?;
    let mut accessors = Vec::new();
    for _ in 0..3 {
        let log = setup.pod("web").create().await?.served_once().await?;
        accessors.push(field(&log, "accessor")?.to_owned());
        cluster.delete_pod(setup.name, "web").await?;
    }

    accessors.sort();
    let mut logins = setup.logins().await?;
    logins.sort();
    ensure!(accessors == logins, "tokens {accessors:?}, logins {logins:?}");
    ensure!(setup.secret_ids().await?.is_empty(), "secret_ids are left");
    Ok(())
}

/// As after a node restart: the same pod with new containers and a new address.
async fn a_pod_with_a_new_sandbox_is_served_again(cluster: Arc<Cluster>) -> Result<()> {
    let setup = Setup::up(&cluster, Plan::new("sandbox")).await?;
    let pod = setup.pod("web").create().await?;
    let first = pod.served().await?;
    cluster.restart_sandbox(setup.name, "web").await?;
    eventually("second login", LIMIT, || async { Ok((setup.logins().await?.len() == 2).then_some(())) }).await?;

    let second = eventually("second token", LIMIT, || async {
        let log = pod.served().await?;
        Ok((field(&log, "accessor")? != field(&first, "accessor")?).then_some(log))
    });
    setup.with_logs(second.await).await?;
    ensure!(setup.secret_ids().await?.is_empty(), "secret_ids are left");
    Ok(())
}
