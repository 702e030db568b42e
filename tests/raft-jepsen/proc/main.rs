//! The fault suite on the real program: RocksDB, mutual TLS, a real API server and a real Vault, with three replicas
//! from the manifests of `deploy/replicated`. Faults follow from a seed, while simulated init containers wait for
//! pushes.
//!
//! `KV_PROC_SECONDS` is the duration of the faults (at least 60, so that each kind happens once), `KV_PROC_SEED` the
//! seed. The seed determines the order and length of the faults, but not the timing of real processes: it cannot replay
//! a run. A failure prints the trace.
//!
//! The cases that start from the last release are ignored without it.
//!
//! Must never happen: a run that passes although some kind of fault did not happen.

mod faults;
mod followers;
mod helpers;
mod installations;
mod sidecars;
mod update;
mod vault_cluster;

use std::process::ExitCode;
use std::sync::Arc;

use anyhow::{Context as _, Result};
use helpers::number;
use support::installation::cluster::Cluster;
use support::releases;
use testbed::runner::{Access, Marks, Pool, Runner};

fn main() -> Result<ExitCode> {
    // Nothing can be downloaded in the sandbox.
    let previous_vault = testbed::previous_vault()?;
    testbed::enter();

    let mut runner = Runner::from_args();
    let seed = number("KV_PROC_SEED").unwrap_or_else(rand::random);
    let replay = move || format!("KV_PROC_SEED={seed}");
    eprintln!("proc: {}", replay());

    // A case stops servers and cuts links, so it has its testbed to itself.
    let (plain, tls) = (Pool::new(1, 1, || start(false)), Pool::new(1, 1, || start(true)));
    let access = Access::Exclusive;

    // On busy cores a crashed API server needs 40 s to start. Late heartbeats cost the leader its lease, which `followers`
    // would blame on the disks.
    let alone = Marks::NONE.alone();
    runner
        .marked(alone)
        .add("faults", plain, access, async move |cluster| faults::run(cluster, seed).await.with_context(replay));
    runner
        .marked(Marks::NONE.slow())
        .add("sidecars", tls, access, async move |cluster| sidecars::run(cluster, seed).await.with_context(replay));
    runner.marked(alone).add("followers", plain, access, followers::run);

    let updates = Marks::NONE.updates();
    if let Some(old) = releases::last().controller() {
        let same = old.clone();
        runner.marked(updates).add("updates", plain, access, async move |cluster| update::run(cluster, &old).await);
        runner
            .marked(updates)
            .add("installations", plain, access, async move |cluster| installations::run(cluster, &same).await);
    } else {
        runner.marked(updates).add_ignored("updates", releases::BUILD_COMMAND);
        runner.marked(updates).add_ignored("installations", releases::BUILD_COMMAND);
    }

    vault_cluster::add_cases(&mut runner, previous_vault, seed);
    Ok(runner.run())
}

async fn start(tls: bool) -> Result<Arc<Cluster>> {
    let cluster = Cluster::start(tls).await?;
    testbed::fake_node::register(&cluster.client).await?;
    Ok(Arc::new(cluster))
}
