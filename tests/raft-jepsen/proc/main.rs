//! The fault suite on the real program: RocksDB, mutual TLS, a real API server and a real Vault, with three replicas
//! from the manifests of `deploy/replicated`. Faults follow from a seed, while simulated init containers wait for
//! pushes.
//!
//! `KV_PROC_SECONDS` is the duration of the faults (at least 60, so that each kind happens once), `KV_PROC_SEED` the
//! seed. The seed determines the order and length of the faults, but not the timing of real processes: it cannot replay
//! a run. A failure prints the trace.
//!
//! An argument selects one of [`PARTS`]. Without one, all parts run that have the released controller that they need.
//!
//! Must never happen: a run that passes although some kind of fault did not happen.

mod faults;
mod followers;
mod helpers;
mod installations;
mod sidecars;
mod update;

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Instant;

use anyhow::{Context as _, Result};
use futures::future::LocalBoxFuture;
use helpers::number;
use support::installation::cluster::Cluster;
use support::paths::repository;

struct Part {
    name: &'static str,
    /// The commit that it starts from, and the variable with the path of that commit's controller.
    released: Option<(&'static str, &'static str)>,
    /// It changes the CA of a Vault with TLS, so it cannot share the cluster of the other parts.
    tls: bool,
    run: Run,
}

/// Gets the cluster, the seed, and the released controller if the part has one.
type Run = for<'a> fn(&'a Arc<Cluster>, u64, &'a Path) -> LocalBoxFuture<'a, Result<()>>;

const PARTS: [Part; 5] = [
    Part::new("faults", |cluster, seed, _| Box::pin(faults::run(cluster, seed))),
    Part::new("followers", |cluster, _, _| Box::pin(followers::run(cluster))),
    Part {
        released: Some(("25beebf", "KV_RELEASED_BIN")),
        ..Part::new("updates", |cluster, _, released| Box::pin(update::run(cluster, released)))
    },
    Part {
        released: Some(("941e476", "KV_PREVIOUS_BIN")),
        ..Part::new("installations", |cluster, _, released| Box::pin(installations::run(cluster, released)))
    },
    Part { tls: true, ..Part::new("sidecars", |cluster, seed, _| Box::pin(sidecars::run(cluster, seed))) },
];

impl Part {
    const fn new(name: &'static str, run: Run) -> Self {
        Self { name, released: None, tls: false, run }
    }

    /// Empty if the part needs none.
    fn released_controller(&self) -> Result<PathBuf> {
        let Some((commit, variable)) = self.released else { return Ok(PathBuf::new()) };
        let path = std::env::var_os(variable);
        Ok(repository().join(path.with_context(|| format!("{variable}=$(scripts/released {commit}) is missing"))?))
    }
}

fn main() -> ExitCode {
    testbed::enter();
    if std::env::args().any(|argument| argument == "--list") {
        println!("{}", PARTS.map(|part| format!("{}: test", part.name)).join("\n"));
        return ExitCode::SUCCESS;
    }
    let seed = number("KV_PROC_SEED").unwrap_or_else(rand::random);
    println!("proc: seed {seed} (KV_PROC_SEED={seed})");
    let named: Vec<String> = std::env::args().skip(1).filter(|argument| !argument.starts_with('-')).collect();
    let is_chosen = |part: &&Part| match named.is_empty() {
        true => part.released_controller().is_ok(),
        false => named.iter().any(|name| name == part.name),
    };
    let chosen: Vec<&Part> = PARTS.iter().filter(is_chosen).collect();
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

async fn run(parts: &[&Part], seed: u64, passed: &mut usize) -> Result<()> {
    for parts in parts.chunk_by(|one, next| one.tls == next.tls) {
        let cluster = Arc::new(Cluster::start(parts[0].tls).await?);
        let result = run_on(&cluster, parts, seed, passed).await;
        cluster.stop().await;
        result?;
    }
    Ok(())
}

async fn run_on(cluster: &Arc<Cluster>, parts: &[&Part], seed: u64, passed: &mut usize) -> Result<()> {
    testbed::fake_node::register(&cluster.client).await?;
    for part in parts {
        (part.run)(cluster, seed, &part.released_controller()?).await?;
        *passed += 1;
    }
    Ok(())
}
