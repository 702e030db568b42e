//! Three replicas serve pods while one fault follows another. Then the checks of `helpers/oracle.rs` run.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result};
use support::installation::cluster::Cluster;
use support::installation::replicas::Replicas;
use support::installation::setup::Plan;
use tokio::sync::watch;

use crate::helpers::{logs, machine, nemesis, number, oracle, pods};

const NAME: &str = "proc";
const SECONDS: u64 = 90;
/// All pods are served this long after the last fault.
const SETTLE: Duration = Duration::from_secs(60);

pub(crate) async fn run(cluster: &Arc<Cluster>, seed: u64) -> Result<()> {
    let mut plan = Plan { replicas: Some(vec![machine::stateful_set(cluster)?]), ..Plan::new(NAME) };
    // The checks read from Vault which pod and attempt each secret_id belongs to.
    plan.vault["podMetadata"] = true.into();

    let replicas = Replicas::up(cluster, plan).await?;
    replicas.settled(3).await?;

    let (stop, stopped) = watch::channel(false);
    let (served, pods) = pods::Pods::new(cluster.client.clone(), NAME);
    let workload = tokio::spawn(pods.run(stopped));
    let duration = Duration::from_secs(number("KV_PROC_SECONDS").unwrap_or(SECONDS));
    let faults = nemesis::Nemesis::new(&replicas, cluster, seed, served.clone()).run(duration).await;
    stop.send_replace(true);

    let faults = replicas.with_logs(faults).await?;
    let instances = tokio::time::timeout(SETTLE, workload).await;
    let instances =
        instances.with_context(|| format!("pods still wait a minute after the last fault:\n{}", served.waiting()));
    let instances = replicas.with_logs(instances).await???;

    let cluster_is_whole = replicas.settled(3).await;
    cluster_is_whole.with_context(|| faults.summary())?;
    println!("{}", faults.summary());

    let secrets = oracle::secrets(&cluster.vault, NAME).await?;
    let judged = oracle::check(&instances, &secrets, &replicas.deliveries()?, &oracle::issued(&replicas)?, &faults);
    replicas.with_logs(judged).await?;

    let calm = tokio::time::timeout(SETTLE, pods::Pods::calm(cluster.client.clone(), NAME)).await;
    let calm = replicas.with_logs(calm.context("pods wait that refused their first push")).await??;
    replicas.with_logs(oracle::one_push_each(&calm)).await?;

    let gone = oracle::refused_are_gone(&cluster.vault, NAME, &calm).await;
    replicas.with_logs(gone).await?;
    logs::are_plain(&replicas)
}
