//! The fault suite on the real program: RocksDB, mutual TLS, a real API server and a real Vault, with three replicas
//! from the manifests of `deploy/replicated`. Faults follow from a seed, while simulated init containers wait for
//! pushes.
//!
//! `KV_PROC_SECONDS` is the duration of the faults (at least 60, so that each kind happens once), `KV_PROC_SEED` the
//! seed. The seed determines the order and length of the faults, but not the timing of real processes: it cannot replay
//! a run. A failure prints the trace.
//!
//! With `KV_RELEASED_BIN`, rolling updates from that version and back follow (`update.rs`). An argument selects one
//! part: `faults`, `followers` or `updates`.
//!
//! Must never happen: a run that passes although some kind of fault did not happen.

#[expect(dead_code, reason = "shared with the end-to-end cases, which use all of it")]
#[path = "../../e2e/cluster.rs"]
mod cluster;
#[expect(dead_code, reason = "shared with the end-to-end cases, which use all of it")]
#[path = "../../e2e/controller.rs"]
mod controller;
mod followers;
mod machine;
mod nemesis;
#[expect(dead_code, reason = "shared with the end-to-end cases, which use all of it")]
#[path = "../../e2e/nodes.rs"]
mod nodes;
mod oracle;
mod pods;
#[expect(dead_code, reason = "shared with the component tests, which use all of it")]
#[path = "../../component/receivers.rs"]
mod receivers;
#[expect(dead_code, reason = "shared with the end-to-end cases, which use all of it")]
#[path = "../../e2e/replicas.rs"]
mod replicas;
#[expect(dead_code, reason = "shared with the end-to-end cases, which use all of it")]
#[path = "../../e2e/setup.rs"]
mod setup;
mod update;
#[expect(dead_code, reason = "shared with the end-to-end cases, which use all of it")]
#[path = "../../e2e/vault.rs"]
mod vault;
#[expect(dead_code, reason = "shared with the end-to-end cases, which use all of it")]
#[path = "../../e2e/workload.rs"]
mod workload;

/// The part of the component tests that the shared receivers need.
mod suite {
    /// For one wait of a receiver.
    pub(crate) const LIMIT: std::time::Duration = std::time::Duration::from_secs(60);
}

use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use cluster::Cluster;
use replicas::Replicas;
use setup::Plan;
use tokio::sync::watch;

const NAME: &str = "proc";
const SECONDS: u64 = 90;
/// All pods are served this long after the last fault.
const SETTLE: Duration = Duration::from_secs(60);

fn main() -> ExitCode {
    testbed::enter();
    let list = std::env::args().any(|argument| argument == "--list");
    if list {
        println!("faults: test\nfollowers: test\nupdates: test");
        return ExitCode::SUCCESS;
    }
    let seed = number("KV_PROC_SEED").unwrap_or_else(|| u64::from(std::process::id()) ^ now());
    println!("proc: seed {seed} (KV_PROC_SEED={seed})");
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().expect("a runtime can be built");
    match runtime.block_on(run(seed)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("proc: seed {seed}: {error:#}");
            ExitCode::FAILURE
        }
    }
}

async fn run(seed: u64) -> Result<()> {
    let chosen: Vec<String> = std::env::args().skip(1).filter(|argument| !argument.starts_with('-')).collect();
    let is_chosen = |part: &str| chosen.is_empty() || chosen.iter().any(|one| one == part);
    let released = std::env::var_os("KV_RELEASED_BIN").map(PathBuf::from);
    ensure!(
        released.is_some() || !chosen.iter().any(|one| one == "updates"),
        "KV_RELEASED_BIN=$(scripts/released) is missing"
    );
    let cluster = Arc::new(Cluster::start(false).await?);
    let result = async {
        testbed::fake_node::register(&cluster.client).await?;
        if is_chosen("faults") {
            Box::pin(rig(&cluster, seed)).await?;
        }
        if is_chosen("followers") {
            Box::pin(followers::run(&cluster)).await?;
        }
        match released {
            Some(released) if is_chosen("updates") => Box::pin(update::run(&cluster, &released)).await,
            _ => Ok(()),
        }
    };
    let result = result.await;
    cluster.stop().await;
    result
}

async fn rig(cluster: &Arc<Cluster>, seed: u64) -> Result<()> {
    let mut plan = Plan { replicas: Some(vec![machine::stateful_set(cluster)?]), ..Plan::new(NAME) };
    // The checks read from Vault which pod and attempt each secret_id belongs to.
    plan.vault["podMetadata"] = true.into();
    // The upgrade comes among the faults.
    plan.raft["rollbackWindow"] = "3s".into();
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
    replicas.with_logs(gone).await
}

fn number(variable: &str) -> Option<u64> {
    std::env::var(variable).ok()?.parse().ok()
}

fn now() -> u64 {
    k8s_openapi::jiff::Timestamp::now().as_millisecond().unsigned_abs()
}
