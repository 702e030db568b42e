//! Damaged storage: its replica reports it and refuses to start, the others deliver and report it as lost. Once the
//! folder is empty the replica joins again as a new member.

use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use support::installation::cluster::Cluster;
use support::installation::controller::persistent_set;
use support::installation::replicas::Replicas;
use support::installation::setup::Plan;
use testbed::Signal;

const DIRECTORY: &str = "/var/lib/damaged-storage";
/// In the first record of RocksDB's log. More records follow it, so a crash cannot explain the damage.
const PLACE: u64 = 20;

testbed::cases! {
    #[slow] Testbed: a_replica_with_damaged_storage_does_not_start,
}

async fn a_replica_with_damaged_storage_does_not_start(cluster: Arc<Cluster>) -> Result<()> {
    // On persistent storage, an old node ID is only given up after this time.
    let raft = json!({"deadServerGrace": "10s"});
    let plan = Plan { replicas: Some(vec![persistent_set(DIRECTORY)?]), raft, ..Plan::new("damaged-storage") };
    let replicas = Replicas::up(&cluster, plan).await?;
    let victim = replicas.settled(3).await?;
    let nodes = replicas.nodes().await?;

    let storage = cluster.bed()?.node_of(replicas.namespace(), &victim)?.host_path(&format!("{DIRECTORY}/{victim}"))?;
    damage(&storage)?;
    replicas.signal(&victim, Signal::KILL)?;
    replicas.wait_for_line("its data is damaged: never repair it").await?;
    replicas.wait_for_lost_member(&victim, &nodes[&victim]).await?;
    replicas.serve_new_pods("web", 1).await?;

    // A rename is atomic: a start never finds half of the storage. The next start creates a new folder.
    fs::rename(&storage, storage.with_extension("damaged"))?;
    replicas.restarted(&[&victim], &nodes).await?;
    replicas.settled(3).await?;
    replicas.served_once(1).await
}

/// Flips a bit in the log that RocksDB is writing.
fn damage(storage: &Path) -> Result<()> {
    let files = fs::read_dir(storage)?.map(|file| Ok(file?.path())).collect::<Result<Vec<_>>>()?;
    let logs = files.into_iter().filter(|path| path.extension().is_some_and(|is| is == "log"));
    let log = logs.max().context("no write-ahead log")?;
    let file = File::options().read(true).write(true).open(&log)?;
    let mut byte = [0];
    ensure!(file.read_at(&mut byte, PLACE)? == 1, "{} is empty", log.display());

    file.write_all_at(&[byte[0] ^ 1], PLACE)?;
    Ok(())
}
