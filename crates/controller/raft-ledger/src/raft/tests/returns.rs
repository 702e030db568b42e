//! Replicas that return after the others went on without them.

use std::iter::repeat_n;

use futures::future::join_all;

use super::clusters::{claim, others, three};
use super::simulation::Simulation;
use domain::ledger::{Ledger, Reply};

/// More than a snapshot's interval and the entries that stay behind it.
pub(super) const MANY: usize = 10_000;

pub(super) fn ledger(sim: &Simulation, n: u8) -> Option<Ledger> {
    Some(sim.replicas.get(&n)?.running()?.ledger.read(|applied| applied.ledger.clone()))
}

/// Commits claims with these numbers.
pub(super) async fn commit(sim: &Simulation, numbers: impl Iterator<Item = u32>) {
    let leader = sim.leader().unwrap();
    let term = sim.replicas[&leader].running().unwrap().leads_in().unwrap();
    let replies = join_all(numbers.map(|n| sim.ledger(leader).propose(claim(n, term)))).await;
    assert!(replies.into_iter().all(|reply| reply.unwrap() == Reply::Done));
}

pub(super) async fn has_all(sim: &Simulation, n: u8) {
    sim.until("all replicas have one ledger", |sim| {
        let leader = sim.leader().and_then(|leader| ledger(sim, leader));
        leader.is_some() && ledger(sim, n) == leader
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn replica_behind_a_snapshot_catches_up() {
    let mut sim = three().await;
    let absent = others(sim.leader().unwrap())[0];
    commit(&sim, 0..10).await;
    sim.kill(absent);

    // A repeated claim changes nothing, which keeps the ledger small.
    commit(&sim, repeat_n(10, MANY)).await;
    sim.start(absent).await;
    has_all(&sim, absent).await;
    assert_eq!(ledger(&sim, absent).unwrap().len(), 11);
}

#[tokio::test(start_paused = true)]
async fn replica_with_an_old_backup_catches_up() {
    let mut sim = three().await;
    let leader = sim.leader();
    let restored = others(leader.unwrap())[0];
    commit(&sim, 0..10).await;

    let backup = sim.back_up(restored);
    commit(&sim, 10..1_000).await;
    sim.kill(restored);
    sim.restore(restored, backup);
    sim.start(restored).await;
    has_all(&sim, restored).await;
    assert_eq!(sim.leader(), leader);
    assert_eq!(ledger(&sim, restored).unwrap().len(), 1_000);
}
