//! The upgrade of a cluster from format 1 to format 2. `tests/raft-jepsen/proc/update.rs` has the released binary.

use std::iter::repeat_n;
use std::time::Duration;

use tokio::time::sleep;

use super::clusters::{form, others};
use super::returns::{MANY, commit, has_all, ledger};
use super::simulation::Simulation;
use crate::store::{Engine, Family, codec, keys};
use domain::format::Format;
use domain::ledger::Command;
use util::causes::with_causes;

const WINDOW: Duration = Duration::from_secs(5);

/// Three voters with ten entries in format 1.
async fn cluster(old_version: Option<u8>) -> Simulation {
    let mut sim = Simulation::new();
    sim.rollback_window = WINDOW;
    old_version.inspect(|n| sim.give_old_version(*n));
    let sim = form(sim, 3).await;
    commit(&sim, 0..10).await;
    sim
}

/// What an older version reads first.
fn marker_format(sim: &Simulation, n: u8) -> Format {
    let marker = sim.back_up(n).get(Family::Meta, keys::MARKER).unwrap().unwrap();
    codec::decode_start(Family::Meta, keys::MARKER, &marker).unwrap().0
}

fn assert_format_1(sim: &Simulation) {
    assert_eq!([1, 2, 3].map(|n| marker_format(sim, n)), [Format::V1; 3]);
}

async fn upgraded(sim: &Simulation) {
    let has_format_2 = |n: &u8| ledger(sim, *n).is_some_and(|ledger| ledger.format() == Format::V2);
    sim.until("format 2 on three voters", |sim| sim.voters() == 3 && [1, 2, 3].iter().all(has_format_2)).await;
    for n in 1..=3 {
        has_all(sim, n).await;
        assert_eq!((marker_format(sim, n), ledger(sim, n).unwrap().len()), (Format::V2, 10));
    }
}

#[tokio::test(start_paused = true)]
async fn upgrade_waits_for_the_last_replica_and_the_window() {
    let mut sim = cluster(Some(3)).await;
    sleep(3 * WINDOW).await;
    assert_format_1(&sim);

    sim.replace(3).await;
    sleep(WINDOW).await;
    assert_format_1(&sim);

    upgraded(&sim).await;
}

#[tokio::test(start_paused = true)]
async fn upgrade_waits_for_a_member_that_is_down() {
    let mut sim = cluster(None).await;
    let down = others(sim.leader().unwrap())[0];
    sim.kill(down);
    sleep(3 * WINDOW).await;
    assert_format_1(&sim);

    sim.start(down).await;
    upgraded(&sim).await;
}

#[tokio::test(start_paused = true)]
async fn old_version_cannot_join_an_upgraded_cluster() {
    let mut sim = cluster(None).await;
    upgraded(&sim).await;
    sim.give_old_version(4);
    sim.list(&[1, 2, 3, 4]);
    sim.start(4).await;
    sleep(WINDOW).await;

    let why = sim.replicas[&4].handle.ready().unwrap_err().to_string();
    assert!(why.contains("the cluster has the format 2, and this replica knows 1 at most: run the newer"), "{why}");
    assert_eq!((sim.members(), sim.clusters().len()), (3, 1));
}

#[tokio::test(start_paused = true)]
async fn old_backup_is_upgraded_only_by_the_new_version() {
    let mut sim = cluster(None).await;
    let restored = others(sim.leader().unwrap());
    let backups = [sim.back_up(restored[0]), sim.back_up(restored[1])];
    upgraded(&sim).await;

    for ((n, backup), format) in restored.into_iter().zip(backups).zip([Format::V2, Format::V1]) {
        sim.kill(n);
        sim.restore(n, backup);

        if format == Format::V1 {
            sim.give_old_version(n);
        }

        sim.start(n).await;
        commit(&sim, 0..1).await;
        sleep(WINDOW).await;
        assert_eq!((marker_format(&sim, n), ledger(&sim, n).unwrap().format()), (format, format));
    }
}

#[tokio::test(start_paused = true)]
async fn full_disk_during_the_upgrade_loses_nothing() {
    for is_leader in [true, false] {
        let mut sim = cluster(None).await;
        let leader = sim.leader().unwrap();
        let full = if is_leader { leader } else { others(leader)[0] };
        sleep(WINDOW / 5).await;

        // The next write is the upgrade.
        sim.fill_disk(full);

        let error = with_causes(&sim.end(full).await.unwrap_err());
        assert!(error.starts_with("the storage in raftDir has failed"), "{error}");

        sim.kill(full);
        assert_eq!(marker_format(&sim, full), Format::V1);

        sim.start(full).await;
        upgraded(&sim).await;
    }
}

#[tokio::test(start_paused = true)]
async fn snapshot_carries_the_format() {
    let mut sim = cluster(None).await;
    upgraded(&sim).await;
    commit(&sim, repeat_n(0, MANY)).await;

    // No leader may repair a lost format with another upgrade.
    sim.rollback_window = Duration::MAX;

    for n in 1..=3 {
        sim.kill(n);
        sim.start(n).await;
    }

    upgraded(&sim).await;
    sim.replace(others(sim.leader().unwrap())[0]).await;
    upgraded(&sim).await;
}

#[tokio::test(start_paused = true)]
async fn recovered_cluster_keeps_its_format() {
    let mut sim = cluster(None).await;
    upgraded(&sim).await;

    let survivor = sim.leader().unwrap();
    for n in others(survivor) {
        sim.replace(n).await;
    }

    sim.until("a new epoch", |sim| sim.replicas[&survivor].running().is_some_and(|now| now.identity.epoch.0 == 1))
        .await;
    assert_eq!((marker_format(&sim, survivor), ledger(&sim, survivor).unwrap().format()), (Format::V2, Format::V2));

    upgraded(&sim).await;
}

#[tokio::test(start_paused = true)]
async fn replica_stops_at_an_unknown_format() {
    let mut sim = form(Simulation::new(), 1).await;
    assert!(sim.ledger(1).propose(Command::Upgrade(Format(99))).await.is_err());
    let error = with_causes(&sim.end(1).await.unwrap_err());
    assert!(error.contains("the cluster has the format 99, which this version does not know"), "{error}");
    assert_eq!(marker_format(&sim, 1), Format::V1);
}
