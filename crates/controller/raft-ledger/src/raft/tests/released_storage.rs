//! Opens the storage directories that releases wrote. `tests/fixtures/released/storage/write.rs` says what is in them.

use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;

use super::clusters::claim_at_leader;
use super::simulation::Simulation;
use crate::raft::storage::state_machine::Machine;
use crate::store::rocks::RocksEngine;
use crate::store::{Family, Store, keys};
use domain::format::Format;
use domain::ids::{AttemptId, ContainerId, InstanceKey};
use domain::ledger::{AttemptState, Ledger, Reply, Verdict};

const OWNER: &str = "upgrade-system/kubernetes-vault/";
const DELIVERIES: u64 = 2_300;

fn fixtures() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/fixtures/released")
}

fn archive(version: &str) -> PathBuf {
    fixtures().join(format!("storage/{version}.tar.gz"))
}

/// Returns the version of each release, and the stored format that it was the first to write.
fn releases() -> Vec<(String, String)> {
    let table = std::fs::read_to_string(fixtures().join("releases.tsv")).unwrap();
    let mut releases = Vec::new();

    for row in table.lines().filter(|line| !line.starts_with('#')) {
        let columns: Vec<&str> = row.split('\t').collect();
        releases.push((columns[0].to_owned(), columns[2].to_owned()));
    }
    releases
}

fn unpack(version: &str) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    let unpacked = Command::new("tar").arg("-xzf").arg(archive(version)).arg("-C").arg(dir.path()).status().unwrap();
    assert!(unpacked.success());
    dir
}

/// The states of the attempts in delivery `number`.
fn states(ledger: &Ledger, number: u64) -> Option<Vec<AttemptState>> {
    let container_id = ContainerId::from(format!("containerd://{number}").as_str());
    let pod = format!("uid-{number}").as_str().into();
    let entry = ledger.get(&InstanceKey { pod, container: "install".into(), container_id, generation: 0 })?;
    assert_eq!(entry.attempts[0].id, AttemptId::from(format!("a-{number}").as_str()));
    Some(entry.attempts.iter().map(|attempt| attempt.state).collect())
}

fn ledger(sim: &Simulation, n: u8) -> Ledger {
    sim.replicas[&n].running().unwrap().ledger.read(|now| now.ledger.clone())
}

#[test]
fn each_format_and_the_last_release_have_storage() {
    let releases = releases();

    for (index, (version, format)) in releases.iter().enumerate() {
        if format.starts_with("raft-") || index == releases.len() - 1 {
            assert!(archive(version).exists(), "{version} has no archive: run scripts/released --storage");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn released_storage_opens_grows_and_upgrades() {
    for name in ["0.1.0", "0.9.0-format-1"] {
        println!("the storage of {name}");
        open_and_grow(name, Format::V1, 57).await;
    }
}

#[tokio::test(start_paused = true)]
async fn released_storage_of_format_2_opens_and_grows() {
    for (version, _) in &releases()[1..] {
        if archive(version).exists() {
            println!("the storage of {version}");
            // In this format, a new leader lets nothing expire at first.
            open_and_grow(version, Format::V2, 60).await;
        }
    }
}

/// Starts a replica on the storage of this format, checks its ledger, and adds two more replicas.
async fn open_and_grow(version: &str, format: Format, tombstones: usize) {
    let dir = unpack(version);
    let store = Store::inline(RocksEngine::open(dir.path()).unwrap());
    assert!(store.last(Family::Snapshot).unwrap().is_some());
    assert_eq!(Machine::load(store.clone()).unwrap().1.read(|applied| applied.ledger.format()), format);

    let mut sim = Simulation::new();
    sim.lasting = true;
    sim.list(&[1]);
    sim.start_on(1, store.clone(), OWNER).await;
    sim.replicas.get_mut(&1).unwrap().leaderships.recv().await.unwrap();

    let read = ledger(&sim, 1);
    let over = Some(vec![AttemptState::Over(Verdict::Accepted)]);
    assert_eq!(states(&read, 0), None, "it has expired");
    assert_eq!(states(&read, DELIVERIES - 1), over);

    let open = [AttemptState::Claimed, AttemptState::Issued, AttemptState::Unknown];
    for (number, state) in (DELIVERIES..).zip(open) {
        assert_eq!(states(&read, number), Some(vec![state]));
    }

    assert_eq!(states(&read, DELIVERIES + 3), over);
    assert_eq!((read.open().count(), read.tombstones()), (3, tombstones));
    assert_eq!(read.format(), Format::V2);

    let last = || store.last(Family::Log).unwrap().and_then(|(key, _)| keys::log_index(&key)).unwrap();
    let before = last();
    assert_eq!(claim_at_leader(&sim, 1).await, Reply::Done);
    assert!(last() > before);
    // The log begins after the snapshot, so a new member needs both.
    sim.list(&[1, 2, 3]);
    sim.start(2).await;
    sim.start(3).await;
    sim.until("three voters with one ledger", |sim| {
        sim.voters() == 3 && [2, 3].iter().all(|n| ledger(sim, *n) == ledger(sim, 1))
    })
    .await;
}
