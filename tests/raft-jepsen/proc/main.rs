//! The fault suite on the real program: RocksDB, mutual TLS, a real API server and a real Vault, with three replicas
//! from the manifests of `deploy/replicated`. Faults follow from a seed, while simulated init containers wait for
//! pushes.
//!
//! `KV_PROC_SECONDS` is the duration of the faults (at least 60, so that each kind happens once), `KV_PROC_SEED` the
//! seed. The seed determines the order and length of the faults, but not the timing of real processes: it cannot replay
//! a run. A failure prints the trace.
//!
//! An argument selects a part: `faults`, `followers`, `sidecars`, `updates` or `installations`. The last two need a
//! released controller: `KV_RELEASED_BIN` that of 25beebf, `KV_PREVIOUS_BIN` that of 941e476.
//!
//! Must never happen: a run that passes although some kind of fault did not happen.

mod followers;
mod helpers;
mod installations;
mod sidecars;
mod update;

use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use helpers::{logs, machine, nemesis, oracle, pods};
use support::installation::cluster::Cluster;
use support::installation::replicas::Replicas;
use support::installation::setup::Plan;
use support::paths::repository;
use tokio::sync::watch;

const NAME: &str = "proc";
const PARTS: [&str; 5] = ["faults", "followers", "updates", "installations", "sidecars"];
const SECONDS: u64 = 90;
/// All pods are served this long after the last fault.
const SETTLE: Duration = Duration::from_secs(60);

fn main() -> ExitCode {
    testbed::enter();
    let list = std::env::args().any(|argument| argument == "--list");
    if list {
        println!("{}", PARTS.map(|part| format!("{part}: test")).join("\n"));
        return ExitCode::SUCCESS;
    }
    let seed = number("KV_PROC_SEED").unwrap_or_else(|| u64::from(std::process::id()) ^ now());
    println!("proc: seed {seed} (KV_PROC_SEED={seed})");
    let named: Vec<String> = std::env::args().skip(1).filter(|argument| !argument.starts_with('-')).collect();
    let is_chosen = |part: &&str| match named.is_empty() {
        true => released_commit(part).is_none() || released(part).is_ok(),
        false => named.iter().any(|name| name == part),
    };
    let chosen: Vec<&str> = PARTS.into_iter().filter(is_chosen).collect();
    let (started, mut passed) = (Instant::now(), 0);
    let result = testbed::block_on(run(&chosen, seed, &mut passed));
    if let Err(error) = &result {
        eprintln!("proc: seed {seed}: {error:#}");
    }
    // `make test` sums up the lines of this form. The parts after a failure count as ignored.
    let (verdict, failed) = if result.is_ok() { ("ok", 0) } else { ("FAILED", 1) };
    println!(
        "\ntest result: {verdict}. {passed} passed; {failed} failed; {} ignored; 0 measured; {} filtered out; \
         finished in {:.2}s\n",
        chosen.len().saturating_sub(passed + failed),
        PARTS.len() - chosen.len(),
        started.elapsed().as_secs_f64()
    );
    if result.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

async fn run(parts: &[&str], seed: u64, passed: &mut usize) -> Result<()> {
    // `sidecars` changes the CA of a Vault with TLS, which it cannot share.
    let (with_tls, without): (Vec<&str>, Vec<&str>) = parts.iter().partition(|part| **part == "sidecars");
    for (tls, parts) in [(false, without), (true, with_tls)] {
        if !parts.is_empty() {
            let cluster = Arc::new(Cluster::start(tls).await?);
            let result = run_on(&cluster, &parts, seed, passed).await;
            cluster.stop().await;
            result?;
        }
    }
    Ok(())
}

async fn run_on(cluster: &Arc<Cluster>, parts: &[&str], seed: u64, passed: &mut usize) -> Result<()> {
    testbed::fake_node::register(&cluster.client).await?;
    for &part in parts {
        match part {
            "faults" => Box::pin(rig(cluster, seed)).await?,
            "followers" => Box::pin(followers::run(cluster)).await?,
            "updates" => Box::pin(update::run(cluster, &released(part)?)).await?,
            "installations" => Box::pin(installations::run(cluster, &released(part)?)).await?,
            _ => Box::pin(sidecars::run(cluster, seed)).await?,
        }
        *passed += 1;
    }
    Ok(())
}

/// The commit that a part starts from, and the variable with the path of its controller.
fn released_commit(part: &str) -> Option<(&'static str, &'static str)> {
    match part {
        "updates" => Some(("25beebf", "KV_RELEASED_BIN")),
        "installations" => Some(("941e476", "KV_PREVIOUS_BIN")),
        _ => None,
    }
}

fn released(part: &str) -> Result<PathBuf> {
    let (commit, variable) = released_commit(part).context("this part needs no released version")?;
    let path = std::env::var_os(variable);
    Ok(repository().join(path.with_context(|| format!("{variable}=$(scripts/released {commit}) is missing"))?))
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
    replicas.with_logs(gone).await?;
    logs::are_plain(&replicas)
}

fn number(variable: &str) -> Option<u64> {
    std::env::var(variable).ok()?.parse().ok()
}

fn now() -> u64 {
    k8s_openapi::jiff::Timestamp::now().as_millisecond().unsigned_abs()
}
