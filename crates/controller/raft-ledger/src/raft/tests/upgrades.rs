//! A leader upgrades its cluster to format 2 before it starts work. `tests/raft-jepsen/proc/update.rs` has the programs of
//! the last release.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::{once, repeat_n};

use openraft::storage::{RaftLogReader as _, RaftLogStorage as _, RaftLogStorageExt as _};
use openraft::{EntryPayload, Membership};

use super::clusters::{claim, cluster_of, others};
use super::log_id;
use super::returns::{MANY, commit, has_all, ledger};
use super::simulation::{Simulation, uid};
use crate::raft::running::seeded;
use crate::raft::storage::log_store::LogStore;
use crate::raft::types::{Entry, Vote};
use crate::store::marker::{self, Claimant};
use crate::store::test_support::MemEngine;
use crate::store::{Batch, Engine, Family, Store, codec, keys};
use domain::format::Format;
use domain::ids::{ClusterId, Epoch, NodeId, Term, Timestamp};
use domain::ledger::Command;
use domain::membership::Member;
use domain::peers::PodState;
use util::causes::with_causes;

const CLAIMS: u32 = 10;

/// The storage of voter `n` of three, with this many claims in format 1.
async fn storage(sim: &Simulation, n: u8, claims: u32) -> MemEngine {
    let engine = MemEngine::new();
    let store = Store::inline(engine.clone());
    let owner = "ns/service/".to_owned();
    let claimant =
        Claimant { fresh: NodeId(n.into()), pod: Some(uid(n)), bound_to_pod: true, owner, now: Timestamp(1) };
    marker::claim(&store, claimant).await.unwrap();
    marker::join(&store, ClusterId(1), Epoch(0)).await.unwrap();
    store.commit(Batch::default().put(Family::Meta, b"voter", Vec::new()).clone()).await.unwrap();

    let mut members = BTreeMap::new();
    for n in 1..=3 {
        let (address, pod) = sim.address_and_uid(n);
        members.insert(NodeId(n.into()), Member { address, pod, bound_to_pod: true });
    }
    let voters: BTreeSet<NodeId> = members.keys().copied().collect();

    let mut payloads = vec![EntryPayload::Membership(Membership::new(vec![voters], members).unwrap())];
    payloads.extend((0..claims).map(|number| EntryPayload::Normal(claim(number, Term(1)))));
    let entries = (0..).zip(payloads).map(|(index, payload)| Entry { log_id: log_id(index), payload });

    let mut log = LogStore::new(store);
    log.save_vote(&Vote::new(1, NodeId(1))).await.unwrap();
    log.save_committed(Some(log_id(0))).await.unwrap();
    seeded(1, log.blocking_append(entries.collect::<Vec<_>>())).await.unwrap();
    engine
}

/// Three voters in format 1, of which `running` are started. Replica 2 lacks an entry, so it cannot win an election.
async fn cluster_in_format_1(running: &[u8]) -> Simulation {
    let mut sim = Simulation::new();
    sim.list(&[1, 2, 3]);

    for (n, claims) in [(1, CLAIMS), (2, CLAIMS - 1), (3, CLAIMS)] {
        let engine = storage(&sim, n, claims).await;
        sim.restore(n, engine);
        sim.pod(n, PodState::NotRunning);
        assert_eq!(marker_format(&sim, n), Format::V1);
    }

    for n in running {
        sim.start(*n).await;
    }
    sim
}

fn marker_format(sim: &Simulation, n: u8) -> Format {
    let marker = sim.back_up(n).get(Family::Meta, keys::MARKER).unwrap().unwrap();
    codec::decode_start(Family::Meta, keys::MARKER, &marker).unwrap().0
}

async fn has_stored_upgrade(sim: &Simulation, n: u8) -> bool {
    let entries = LogStore::new(Store::inline(sim.back_up(n))).try_get_log_entries(..).await.unwrap();
    entries.iter().any(|entry| matches!(entry.payload, EntryPayload::Normal(Command::Upgrade(_))))
}

/// Waits until replica `n` may start the leader's work, and returns its format at that moment.
async fn format_at_leadership(sim: &mut Simulation, n: u8) -> Format {
    sim.replicas.get_mut(&n).unwrap().leaderships.recv().await.unwrap();
    ledger(sim, n).unwrap().format()
}

async fn upgraded(sim: &Simulation, claims: u32) {
    let has_format_2 = |n: &u8| ledger(sim, *n).is_some_and(|ledger| ledger.format() == Format::V2);
    sim.until("format 2 on three voters", |sim| sim.voters() == 3 && [1, 2, 3].iter().all(has_format_2)).await;

    for n in 1..=3 {
        has_all(sim, n).await;
        assert_eq!((marker_format(sim, n), ledger(sim, n).unwrap().len()), (Format::V2, claims as usize));
    }
}

#[tokio::test(start_paused = true)]
async fn first_leader_of_a_new_cluster_has_format_2() {
    let mut sim = Simulation::new();
    sim.list(&[1]);
    sim.start(1).await;

    assert_eq!(format_at_leadership(&mut sim, 1).await, Format::V2);
    assert_eq!(marker_format(&sim, 1), Format::V2);
}

#[tokio::test(start_paused = true)]
async fn upgrade_does_not_wait_for_a_member_that_is_down() {
    let mut sim = cluster_in_format_1(&[1, 2]).await;
    assert_eq!(format_at_leadership(&mut sim, 1).await, Format::V2);

    sim.start(3).await;
    upgraded(&sim, CLAIMS).await;
}

#[tokio::test(start_paused = true)]
async fn backup_in_format_1_is_upgraded_again() {
    let mut sim = cluster_in_format_1(&[1, 2, 3]).await;
    upgraded(&sim, CLAIMS).await;

    let backup = storage(&sim, 2, CLAIMS).await;
    sim.kill(2);
    sim.restore(2, backup);
    sim.start(2).await;

    commit(&sim, once(CLAIMS)).await;
    upgraded(&sim, CLAIMS + 1).await;
}

// Each write of the leader and of a follower fails once, up to the first one after the upgrade.
#[tokio::test(start_paused = true)]
async fn full_disk_during_the_upgrade_loses_nothing() {
    for full in [1, 2] {
        for writes in 0.. {
            let mut sim = cluster_in_format_1(&[1, 2]).await;
            sim.fill_disk_after(full, writes);

            let error = with_causes(&sim.end(full).await.unwrap_err());
            assert!(error.starts_with("the storage in raftDir has failed"), "{error}");

            sim.kill(full);
            let has_upgrade = has_stored_upgrade(&sim, full).await;
            assert_eq!(marker_format(&sim, full) == Format::V2, has_upgrade, "replica {full}, {writes} writes");

            sim.start(full).await;
            sim.start(3).await;
            upgraded(&sim, CLAIMS).await;

            if has_upgrade {
                break;
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn snapshot_carries_the_format() {
    let mut sim = cluster_in_format_1(&[1, 2, 3]).await;
    upgraded(&sim, CLAIMS).await;
    commit(&sim, repeat_n(CLAIMS, MANY)).await;

    let leader = sim.leader().unwrap();
    sim.replace(others(leader)[0]).await;
    upgraded(&sim, CLAIMS + 1).await;

    // Alone it cannot lead, so it cannot repair a lost format with another upgrade.
    for n in 1..=3 {
        sim.kill(n);
    }
    assert!(!has_stored_upgrade(&sim, leader).await, "the snapshot has replaced that entry");

    sim.start(leader).await;
    sim.until("it runs", |sim| ledger(sim, leader).is_some()).await;
    assert_eq!(ledger(&sim, leader).unwrap().format(), Format::V2);
}

#[tokio::test(start_paused = true)]
async fn recovered_cluster_keeps_its_format() {
    let mut sim = cluster_in_format_1(&[1, 2, 3]).await;
    upgraded(&sim, CLAIMS).await;

    let survivor = sim.leader().unwrap();
    for n in others(survivor) {
        sim.replace(n).await;
    }

    sim.until("a new epoch", |sim| sim.replicas[&survivor].running().is_some_and(|now| now.identity.epoch.0 == 1))
        .await;
    assert!(!has_stored_upgrade(&sim, survivor).await, "it needs no second upgrade");
    assert_eq!((marker_format(&sim, survivor), ledger(&sim, survivor).unwrap().format()), (Format::V2, Format::V2));

    upgraded(&sim, CLAIMS).await;
}

#[tokio::test(start_paused = true)]
async fn survivor_in_format_1_upgrades_its_new_cluster() {
    // A pod that does not run may still have its storage, so an operator must decide.
    for (lost_pods, needs_operator) in [(PodState::Gone, false), (PodState::NotRunning, true)] {
        let mut sim = cluster_in_format_1(&[1]).await;
        sim.list(&[1]);
        sim.pod(2, lost_pods);
        sim.pod(3, lost_pods);

        if needs_operator {
            sim.until("it runs", |sim| ledger(sim, 1).is_some()).await;
            let recovery = sim.replicas[&1].handle.recover(true, &[NodeId(2), NodeId(3)]).await.unwrap();
            assert_eq!(recovery.outcome, Ok(Epoch(1)));
        }

        assert_eq!(format_at_leadership(&mut sim, 1).await, Format::V2);
        assert_eq!(ledger(&sim, 1).unwrap().len(), CLAIMS as usize);
    }
}

#[tokio::test(start_paused = true)]
async fn replica_stops_at_an_unknown_format() {
    let mut sim = cluster_of(1).await;
    format_at_leadership(&mut sim, 1).await;

    assert!(sim.ledger(1).propose(Command::Upgrade(Format(99))).await.is_err());
    let error = with_causes(&sim.end(1).await.unwrap_err());
    assert!(error.contains("the Raft group has the format 99, which this version does not know"), "{error}");
    assert_eq!(marker_format(&sim, 1), Format::V2);
}
