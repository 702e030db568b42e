//! Many pods at once.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, ensure};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use kube::api::ListParams;
use support::installation::cluster::{Cluster, eventually};
use support::installation::setup::{Plan, Policy, Setup};
use support::installation::workload::field;

const PODS: usize = 200;
/// Parallel requests to the API server while pods are created and watched.
const PARALLEL: usize = 25;
/// Until all of them run.
const STARTED: Duration = Duration::from_secs(420);

testbed::cases! {
    #[slow] Any: two_hundred_pods_at_once_get_one_token_each,
}

async fn two_hundred_pods_at_once_get_one_token_each(cluster: Arc<Cluster>) -> Result<()> {
    // Used secret_ids stay in Vault's list, so that each surplus one shows.
    let plan = Plan { policy: Policy::Reference, secret_id_uses: 0, ..Plan::new("burst") };
    let setup = Setup::up(&cluster, plan).await?;
    let names: Vec<String> = (0..PODS).map(|index| format!("web-{index}")).collect();
    let pods: Vec<_> =
        stream::iter(&names).map(|name| setup.pod(name).create()).buffer_unordered(PARALLEL).try_collect().await?;

    // On two cores, hundreds of real containers take minutes to start.
    let all = cluster.pods(setup.name);
    let run = eventually("pods that run, all of them", STARTED, || async {
        let running = all.list_metadata(&ListParams::default().fields("status.phase=Running")).await?.items.len();
        Ok((running == PODS).then_some(()))
    });
    setup.with_logs(run.await).await?;

    let accessors: Vec<String> = stream::iter(&pods)
        .map(|pod| async { field(&pod.served_once().await?, "accessor").map(str::to_owned) })
        .buffer_unordered(PARALLEL)
        .try_collect()
        .await?;
    let distinct: BTreeSet<&String> = accessors.iter().collect();
    ensure!(distinct.len() == PODS, "{} different tokens for {PODS} pods", distinct.len());

    let logins = setup.logins().await?;
    ensure!(logins.len() == PODS, "{} logins for {PODS} pods", logins.len());

    let secret_ids = setup.secret_ids().await?;
    ensure!(secret_ids.len() == PODS, "{} secret_ids for {PODS} pods", secret_ids.len());
    Ok(())
}
