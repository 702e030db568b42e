//! Opens a storage directory that the released version wrote. `tests/fixtures/released/storage.rs` says what is in it.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use tempfile::TempDir;

use super::clusters::claim_at_leader;
use super::simulation::Simulation;
use crate::store::rocks::RocksEngine;
use crate::store::{Family, Store, keys};
use domain::format::Format;
use domain::ids::{AttemptId, ContainerId, InstanceKey};
use domain::ledger::{AttemptState, Ledger, LedgerRules, Reply, Verdict};

const OWNER: &str = "upgrade-system/kubernetes-vault/";
const DELIVERIES: u64 = 2_300;

fn unpack() -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    let archive = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/fixtures/released/storage.tar.gz");
    let unpacked = Command::new("tar").arg("-xzf").arg(archive).arg("-C").arg(dir.path()).status().unwrap();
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

#[tokio::test(start_paused = true)]
async fn released_storage_opens_grows_and_upgrades() {
    let dir = unpack();
    let store = Store::inline(RocksEngine::open(dir.path()).unwrap());
    assert!(store.last(Family::Snapshot).unwrap().is_some());
    let mut sim = Simulation::new();
    sim.lasting = true;
    sim.rollback_window = Duration::from_secs(10);
    sim.list(&[1]);
    sim.start_on(1, store.clone(), OWNER).await;
    sim.until("a leader", |sim| sim.leader() == Some(1)).await;
    let ledger = |sim: &Simulation, n: u8| sim.replicas[&n].running().unwrap().ledger.read(|now| now.ledger.clone());
    let read = ledger(&sim, 1);
    let over = Some(vec![AttemptState::Over(Verdict::Accepted)]);
    assert_eq!(states(&read, 0), None, "it has expired");
    assert_eq!(states(&read, DELIVERIES - 1), over);
    let open = [AttemptState::Claimed, AttemptState::Issued, AttemptState::Unknown];
    for (number, state) in (DELIVERIES..).zip(open) {
        assert_eq!(states(&read, number), Some(vec![state]));
    }
    assert_eq!(states(&read, DELIVERIES + 3), over);
    assert_eq!((read.open().count(), read.tombstones()), (3, 57));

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

    let mut expected = ledger(&sim, 1);
    assert_eq!(expected.format(), Format::V1);
    expected.rules = LedgerRules::V2 { leader: None };
    sim.until("the same entries in format 2", |sim| (1..=3).all(|n| ledger(sim, n) == expected)).await;
}
