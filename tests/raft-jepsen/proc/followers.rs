//! Two of three replicas fail: first their disks are slow, then they only seem lost, then they are lost with their
//! storage.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use futures::future::try_join_all;
use support::installation::cluster::Cluster;
use support::installation::controller::{NAME, sample};
use support::installation::replicas::Replicas;
use support::installation::setup::Plan;
use testbed::Signal;
use tokio::time::{Instant, sleep};

use crate::helpers::load::run_pod;
use crate::helpers::logs;
use crate::helpers::machine::{self, Fault};

const CASE: &str = "followers";
const LABEL: &str = "app.kubernetes.io/name";
/// Other parts use other addresses.
const FIRST_POD: u16 = 19_000;
/// 20 a second, for ten seconds.
const PODS: u16 = 200;
const EVERY: Duration = Duration::from_millis(50);
/// Longer than the lease.
const SYNC_MS: i64 = 300;
/// Enough for the leader to notice the first loss.
const BETWEEN_LOSSES: Duration = Duration::from_secs(2);

pub(crate) async fn run(cluster: &Arc<Cluster>) -> Result<()> {
    let plan = Plan { replicas: Some(vec![machine::stateful_set(cluster)?]), ..Plan::new(CASE) };
    let replicas = Replicas::up(cluster, plan).await?;
    replicas.with_logs(slow_disks(cluster, &replicas).await).await?;
    replicas.with_logs(unlisted(cluster, &replicas).await).await?;
    replicas.with_logs(lost(cluster, &replicas).await).await?;
    logs::are_plain(&replicas)
}

async fn roles(replicas: &Replicas) -> Result<(String, Vec<String>)> {
    let leader = replicas.settled(3).await?;
    let followers = replicas.pods().await?.into_iter().filter(|pod| *pod != leader).collect();
    Ok((leader, followers))
}

async fn slow_disks(cluster: &Cluster, replicas: &Replicas) -> Result<()> {
    let (leader, followers) = roles(replicas).await?;
    followers.iter().try_for_each(|pod| machine::set(cluster, pod, Fault::SyncDelay { ms: SYNC_MS }))?;

    let pod = async |n: u16| {
        sleep(EVERY * n.into()).await;
        run_pod(cluster.client.clone(), CASE, FIRST_POD + n).await.map(|served| served.waited)
    };
    let mut waits = try_join_all((0..PODS).map(pod)).await?;
    followers.iter().try_for_each(|pod| machine::set(cluster, pod, Fault::None))?;
    waits.sort_unstable();

    let metrics = replicas.setup.controller.metrics_of(cluster, &leader).await?;
    let destroyed: u64 =
        sample(&metrics, "kubernetesvault_incidents_total{kind=\"never_sent\"}").context("no metric")?;
    let (half, longest) = (waits[waits.len() / 2], waits[waits.len() - 1]);
    eprintln!(
        "slow disks: {PODS} pods, half within {half:?}, all within {longest:?}; {destroyed} secret_ids destroyed"
    );
    ensure!(destroyed == 0, "slow disks have cost the leader its lease");

    let log = cluster.logs(replicas.namespace(), &followers[0], NAME).await?;
    ensure!(log.contains("the disk of raftDir is slow"), "no warning names the disk");
    Ok(())
}

/// Two running voters lose the label of the service, and are cut off from the third.
async fn unlisted(cluster: &Cluster, replicas: &Replicas) -> Result<()> {
    let (leader, followers) = roles(replicas).await?;
    let (alone, hidden) = (&followers[0], [leader.clone(), followers[1].clone()]);
    let before = replicas.status(&leader).await?;

    let label = async |label: &str| {
        cluster.bed()?.kubectl(&["label", "pod", &hidden[0], &hidden[1], "-n", replicas.namespace(), label]).await
    };
    label(&format!("{LABEL}-")).await?;
    replicas.cut(alone, &hidden).await?;
    replicas.wait_for_line("is not among the endpoints of the service, but its pod").await?;

    let recover = replicas.run(alone, &["recover", "--yes"]).await?;
    ensure!(!recover.status.success(), "recover replaced a running majority");

    // Without its storage it knows nothing of the others.
    cluster.shell(replicas.namespace(), alone, NAME, "rm -rf /var/lib/kubernetes-vault/*").await?;
    replicas.signal(alone, Signal::KILL)?;
    replicas.wait_for_line("is not among the endpoints of the service and does not answer").await?;
    replicas.heal(alone).await?;
    label(&format!("{LABEL}={NAME}")).await?;

    let after = replicas.status(&replicas.settled(3).await?).await?;
    ensure!(["cluster", "epoch"].iter().all(|key| before[key] == after[key]), "{before} became {after}");
    Ok(())
}

async fn lost(cluster: &Cluster, replicas: &Replicas) -> Result<()> {
    let (_, followers) = roles(replicas).await?;
    // Stopped first, so that neither leaves in order, and no successor joins in between.
    replicas.signal(&followers[0], Signal::STOP)?;
    sleep(BETWEEN_LOSSES).await;
    replicas.signal(&followers[1], Signal::STOP)?;

    let since = Instant::now();
    try_join_all(followers.iter().map(|pod| cluster.delete_pod(replicas.namespace(), pod))).await?;
    run_pod(cluster.client.clone(), CASE, FIRST_POD + PODS).await?;
    eprintln!("both followers lost: served again after {:?}", since.elapsed());
    replicas.settled(3).await.map(drop)
}
