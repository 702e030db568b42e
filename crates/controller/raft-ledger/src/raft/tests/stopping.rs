//! Replicas that stop: a remaining replica leads, and stopped ones have no vote.

use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

use super::clusters::{claim_at_leader, key, others, three};
use super::simulation::Simulation;
use domain::ids::{ContainerId, Epoch};
use domain::ledger::Reply;
use domain::peers::PodState;

#[tokio::test(start_paused = true)]
async fn stopping_leader_is_not_elected_again() {
    let sim = three().await;
    let first = sim.leader().unwrap();

    let stop = |n: u8| {
        let handle = sim.replicas[&n].handle.clone();
        async move {
            handle.prepare_stop();
            handle.hand_over().await;
        }
    };

    stop(first).await;
    sim.until("another leader", |sim| sim.leader().is_some_and(|n| n != first)).await;

    let second = sim.leader().unwrap();
    stop(second).await;

    let third = others(first).into_iter().find(|n| *n != second);
    sim.until("the remaining replica leads", |sim| {
        assert_ne!(sim.leader(), Some(first));
        sim.leader() == third
    })
    .await;

    sleep(Duration::from_secs(10)).await;
    assert_eq!(sim.leader(), third);
}

#[tokio::test(start_paused = true)]
async fn stopping_leader_hands_over_when_a_voter_returns() {
    let mut sim = three().await;
    let leader = sim.leader().unwrap();
    for n in others(leader) {
        sim.kill(n);
    }

    sleep(Duration::from_secs(2)).await;
    let handle = sim.replicas[&leader].handle.clone();
    handle.prepare_stop();
    handle.hand_over().await;
    assert_eq!(sim.leader(), Some(leader));

    for n in others(leader) {
        sim.start(n).await;
    }

    sim.until("another leader", |sim| sim.leader().is_some_and(|n| n != leader)).await;
}

/// The survivor starts to leave once it is in this epoch.
async fn survivor_passes_on_its_ledger(epoch: Epoch) {
    let mut sim = three().await;
    assert_eq!(claim_at_leader(&sim, 1).await, Reply::Done);
    let survivor = sim.leader().unwrap();
    for n in others(survivor) {
        sim.replace(n).await;
    }

    let is_in_epoch = |sim: &Simulation| sim.replicas[&survivor].running().is_some_and(|it| it.identity.epoch == epoch);
    sim.until("the epoch", is_in_epoch).await;

    let handle = sim.replicas[&survivor].handle.clone();
    handle.prepare_stop();
    handle.hand_over().await;
    handle.leave().await;

    let running = sim.replicas[&survivor].running().unwrap();
    assert_eq!(running.identity.epoch, Epoch(1));
    assert!(!running.is_voter());

    sim.replicas[&survivor].stop.cancel();
    sim.end(survivor).await.unwrap();
    sim.kill_and_wipe(survivor);

    sim.until("another leader", |sim| sim.leader().is_some()).await;
    let leader = sim.leader().unwrap();
    assert!(sim.ledger(leader).read(&key(&ContainerId::from("c1"))).is_some());
}

#[tokio::test(start_paused = true)]
async fn survivor_leaves_before_it_forms_the_cluster() {
    survivor_passes_on_its_ledger(Epoch(0)).await;
}

#[tokio::test(start_paused = true)]
async fn survivor_leaves_after_it_forms_the_cluster() {
    survivor_passes_on_its_ledger(Epoch(1)).await;
}

#[tokio::test(start_paused = true)]
async fn stopping_survivor_hands_over_its_new_cluster() {
    let mut sim = three().await;
    let survivor = sim.leader().unwrap();
    for n in others(survivor) {
        sim.replace(n).await;
    }

    sim.replicas[&survivor].handle.prepare_stop();

    sim.until("another leader", |sim| sim.leader().is_some_and(|n| n != survivor)).await;
}

#[tokio::test(start_paused = true)]
async fn handover_tries_the_next_voter() {
    let sim = three().await;
    let old = sim.leader().unwrap();
    let running = sim.replicas[&old].running().unwrap();
    sim.until("two that can take over", |_| running.successors().len() == 2).await;

    let first = running.successors()[0];
    let is_first = |n: &u8| sim.replicas[n].running().unwrap().identity.node == first;
    let (silent, next): (Vec<u8>, Vec<u8>) = others(old).into_iter().partition(is_first);
    // It answered a moment ago, so the leader still considers it alive.
    sim.cut(silent[0], &[old, next[0]], true);

    let stopped = Instant::now();
    let handle = sim.replicas[&old].handle.clone();
    handle.prepare_stop();
    handle.hand_over().await;
    sim.until("the next one leads", |sim| sim.leader() == Some(next[0])).await;
    assert!(stopped.elapsed() < Duration::from_secs(1), "{:?}", stopped.elapsed());
}

// FENCING: the successor may be elected before the lease has ended, but openraft still reports the lease as valid.
#[tokio::test(start_paused = true)]
async fn leader_gives_up_its_lease_on_transfer() {
    let sim = three().await;
    let old = sim.leader().unwrap();
    let running = sim.replicas[&old].running().unwrap();
    let term = running.leads_in().unwrap();
    sim.cut(old, &others(old), true);
    assert!(sim.ledger(old).holds_lease(term));

    timeout(Duration::from_millis(1), sim.replicas[&old].handle.hand_over()).await.unwrap_err();
    assert!(running.is_leader() && !sim.ledger(old).holds_lease(term));

    sim.until("another leader", |sim| sim.leader().is_some_and(|n| n != old)).await;
    sim.cut(old, &others(old), false);
    sim.until("the old one follows", |_| !running.is_leader()).await;
}

/// A StatefulSet with `Parallel` stops all pods at once. The one without a vote ends first.
async fn four_are_scaled_down_to(left: &[u8]) {
    let mut sim = three().await;
    sim.list(&[1, 2, 3, 4]);
    sim.start(4).await;
    sim.until("a replica in reserve", |sim| sim.members() == 4).await;
    sleep(Duration::from_secs(2)).await;

    let stopping: Vec<u8> = (1..=4).rev().filter(|n| !left.contains(n)).collect();
    for n in &stopping {
        sim.replicas[n].handle.prepare_stop();
    }

    for n in stopping {
        let handle = sim.replicas[&n].handle.clone();
        handle.hand_over().await;
        handle.leave().await;
        sim.kill_and_wipe(n);
        sim.pod(n, PodState::Gone);
    }

    sim.list(left);
    let whole = |sim: &Simulation| sim.leader().is_some_and(|n| left.contains(&n)) && sim.voters() == left.len();
    sim.until("all remaining replicas vote, and one leads", whole).await;
    assert_eq!(claim_at_leader(&sim, 9).await, Reply::Done);
}

#[tokio::test(start_paused = true)]
async fn four_replicas_can_be_scaled_down_to_one() {
    four_are_scaled_down_to(&[1]).await;
}

#[tokio::test(start_paused = true)]
async fn four_replicas_can_be_scaled_down_to_two() {
    four_are_scaled_down_to(&[1, 2]).await;
}
