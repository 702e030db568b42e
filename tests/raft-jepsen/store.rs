//! Checks what really reaches the disk, with RocksDB.
//!
//! The simulation shows that the code asks for a sync; only this shows that RocksDB does one. Votes, truncations,
//! purges and snapshots are tested in `crates/controller/raft-ledger/src/raft/tests/suite.rs`.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use async_trait::async_trait;
use delivery::ports::LedgerPort;
use domain::ids::{AttemptId, BootId, ContainerId, InstanceKey, NodeId, PodRef, PodUid, RoleName, Timestamp};
use domain::ledger::{Claim, Command, Proposer, Reply};
use domain::peers::Listed;
use libtest_mimic::{Failed, Trial};
use raft_ledger::raft::Timings;
use raft_ledger::raft::ports::{Directory, ListError};
use raft_ledger::raft::service::{Options, Service};
use raft_ledger::store::marker::{self, Claimant};
use raft_ledger::store::rocks::RocksEngine;
use raft_ledger::store::{Batch, Family, Store, keys};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use util::clock::RandomSource;

use crate::helpers::sim::rng::Rng;

/// Commands that are proposed one by one.
const COMMANDS: u32 = 50;

pub(crate) const SYNC_CASE: &str = "each_acknowledged_command_was_synced_by_rocksdb";

pub(crate) fn trials() -> Vec<Trial> {
    let case = |name: &str, run: fn() -> Result<()>| {
        Trial::test(format!("store::{name}"), move || run().map_err(|error| Failed::from(format!("{error:#}"))))
    };
    vec![
        case(SYNC_CASE, each_command_is_synced),
        case("a_power_cut_takes_nothing_that_was_committed", committed_survives),
    ]
}

fn runtime() -> std::io::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()
}

/// A service with a single replica.
struct Alone;

fn uid() -> PodUid {
    PodUid::from("controller-0")
}

#[async_trait]
impl Directory for Alone {
    async fn listed(&self) -> Result<Vec<Listed>, ListError> {
        Ok(vec![Listed { uid: uid(), name: "controller-0".into(), address: [127, 0, 0, 1].into() }])
    }

    fn changed(&self) -> watch::Receiver<u64> {
        watch::Sender::new(0).subscribe()
    }
}

fn claim(n: u32, by: Proposer) -> Command {
    let pod = PodRef { namespace: "apps".into(), name: format!("app-{n}").into(), uid: PodUid::from("app") };
    let container_id = ContainerId::from(format!("containerd://{n}").as_str());
    Command::Claim(Claim {
        key: InstanceKey { pod: pod.uid.clone(), container: "init".into(), container_id, generation: 0 },
        attempt: AttemptId::from(format!("{n:032x}").as_str()),
        pod,
        role: RoleName::parse("role").expect("a letter is in the grammar"),
        by,
        at: Timestamp(1),
    })
}

fn each_command_is_synced() -> Result<()> {
    let folder = tempfile::tempdir()?;
    runtime()?.block_on(async {
        let (engine, syncs) = RocksEngine::open_counted(folder.path())?;
        let store = Store::start(engine)?;

        let claimant = Claimant {
            fresh: NodeId(1),
            pod: Some(uid()),
            bound_to_pod: true,
            owner: "ns/service/".to_owned(),
            now: Timestamp(1),
        };

        let marker = marker::claim(&store, claimant.clone()).await?;
        let (service, handle, mut leaderships) = Service::new(Options {
            listen: ([127, 0, 0, 1], 0).into(),
            network: None,
            directory: Arc::new(Alone),
            store: store.clone(),
            marker,
            claimant,
            uid: uid(),
            boot: BootId(1),
            timings: Timings {
                heartbeat: Duration::from_millis(60),
                election_min: Duration::from_millis(150),
                election_max: Duration::from_millis(300),
            },
            grace: Duration::from_secs(600),
            random: RandomSource::system(),
        });

        let stop = CancellationToken::new();
        let runs = tokio::spawn(service.run(stop.clone()));
        let leadership = leaderships.recv().await.context("no leadership")?;

        // The marker, the vote, the first configuration, and the first entry of the term.
        let begun = syncs.count();
        let mut unsynced = if begun < 4 { vec![format!("{begun} syncs when it leads")] } else { Vec::new() };
        for n in 0..COMMANDS {
            let before = syncs.count();
            let reply = handle.ledger.propose(claim(n, leadership.author)).await;
            ensure!(reply == Ok(Reply::Done), "{reply:?}");
            if syncs.count() == before {
                unsynced.push(format!("command {n}"));
            }
        }

        stop.cancel();
        drop(runs.await);
        store.close().await;
        ensure!(unsynced.is_empty(), "acknowledged without a sync: {unsynced:?}");
        Ok(())
    })
}

/// The current write-ahead log.
fn wal(folder: &Path) -> Result<PathBuf> {
    let files = fs::read_dir(folder)?;
    let logs = files.filter_map(|file| Some(file.ok()?.path()).filter(|path| path.extension() == Some("log".as_ref())));
    logs.max().context("no write-ahead log")
}

fn length(file: &Path) -> Result<u64> {
    Ok(fs::metadata(file)?.len())
}

/// Writes and commits in turn, then drops an unsynced tail of the log. All committed entries survive, and of the others
/// only a prefix.
fn committed_survives() -> Result<()> {
    for seed in 0..20 {
        let mut rng = Rng::new(seed);
        let (folder, copy) = (tempfile::tempdir()?, tempfile::tempdir()?);
        let writes = rng.between(1, 60);
        let (committed, synced) = runtime()?.block_on(async {
            let engine = RocksEngine::open(folder.path())?;
            let store = Store::start(engine)?;
            let (mut committed, mut synced) = (0, 0);
            for index in 1..=writes {
                let mut batch = Batch::default();
                batch.put(Family::Log, keys::log(index), vec![7; 200]);

                if rng.chance(30) {
                    store.commit(batch).await?;
                    (committed, synced) = (index, length(&wal(folder.path())?)?);
                } else {
                    store.write(batch).await?;
                }
            }

            // The page cache still has everything. What a power failure would lose is cut off below.
            for file in fs::read_dir(folder.path())?.flatten() {
                fs::copy(file.path(), copy.path().join(file.file_name()))?;
            }

            store.close().await;
            anyhow::Ok((committed, synced))
        })?;

        let log = wal(copy.path())?;
        let kept = rng.between(synced.min(length(&log)?), length(&log)?);
        let file = fs::OpenOptions::new().write(true).open(&log)?;
        file.set_len(kept)?;

        let engine = RocksEngine::open(copy.path())?;
        let store = Store::inline(engine);
        let found = store.scan(Family::Log, keys::all(), usize::MAX)?;
        let found: Vec<u64> = found.iter().filter_map(|(key, _)| keys::log_index(key)).collect();
        let last = found.last().copied().unwrap_or(0);
        let is_prefix = found.iter().copied().eq(1..=last);
        ensure!(
            is_prefix && last >= committed,
            "seed {seed}: {committed} of {writes} were committed, and there are {found:?}"
        );
    }

    Ok(())
}
