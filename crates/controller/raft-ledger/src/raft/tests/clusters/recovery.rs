//! Clusters lose their quorum, and are formed again.

use domain::membership::Change;

use super::*;

#[tokio::test(start_paused = true)]
async fn cluster_recovers_after_losing_two_followers_storage() {
    let sim = three().await;
    assert_eq!(claim_at_leader(&sim, 1).await, Reply::Done);
    let survivor = sim.leader().unwrap();
    heals_from(sim, survivor).await;
}

// openraft keeps naming the lost leader.
#[tokio::test(start_paused = true)]
async fn cluster_recovers_after_losing_the_leaders_storage() {
    let sim = three().await;
    assert_eq!(claim_at_leader(&sim, 1).await, Reply::Done);
    let survivor = [1, 2, 3].into_iter().find(|n| Some(*n) != sim.leader()).unwrap();
    heals_from(sim, survivor).await;
}

async fn heals_from(mut sim: Simulation, survivor: u8) {
    let cluster = sim.replicas[&survivor].running().unwrap().identity.cluster;
    let victims = others(survivor);
    for n in &victims {
        sim.kill_and_wipe(*n);
    }

    for n in &victims {
        sim.start(*n).await;
    }

    sim.until("three voters again, in a new epoch", |sim| {
        let epoch = sim.leader().and_then(|n| sim.replicas[&n].running()).map(|running| running.identity.epoch.0);
        epoch == Some(1) && sim.voters() == 3
    })
    .await;
    assert_eq!(sim.clusters(), [cluster].into());

    let leader = sim.leader().unwrap();
    assert!(sim.ledger(leader).read(&key(&ContainerId::from("c1"))).is_some());
}

// openraft would make a change by one voter in a single entry, which does not name the old voters.
#[tokio::test(start_paused = true)]
async fn voter_counts_until_its_demotion_is_committed() {
    let mut sim = three().await;
    let old = sim.leader().unwrap();
    let [lost, demoted] = others(old)[..] else { unreachable!("there are three") };
    let [at_old, at_lost, at_demoted] = [old, lost, demoted].map(|n| sim.replicas[&n].running().unwrap());
    sim.until("all is committed", |_| at_old.metrics().last_log_index == at_demoted.status().committed).await;

    at_demoted.raft.runtime_config().elect(false);
    sim.cut(old, &[lost, demoted], true);
    let voters = BTreeSet::from([at_old.identity.node, at_lost.identity.node]);
    timeout(Duration::from_millis(10), change::make(&at_old, Change::SetVoters(voters))).await.unwrap_err();

    sim.until("another leader", |sim| sim.leader() == Some(lost) && at_lost.leader().is_some()).await;
    assert_eq!(claim_at_leader(&sim, 1).await, Reply::Done);

    // The old leader's probes come before the election of the only node that has this entry.
    sim.replace(lost).await;
    sleep(Duration::from_secs(2)).await;
    sim.cut(old, &[demoted], false);
    sleep(Duration::from_secs(10)).await;
    at_demoted.raft.runtime_config().elect(true);

    sim.until("three voters", |sim| sim.voters() == 3 && epoch(sim, old) == epoch(sim, lost)).await;
    for n in [old, lost, demoted] {
        sim.until("it has the entry", |sim| sim.ledger(n).read(&key(&ContainerId::from("c1"))).is_some()).await;
    }
}

#[tokio::test(start_paused = true)]
async fn unlisted_majority_is_not_replaced() {
    for state in [PodState::Running, PodState::Unknown] {
        let sim = three().await;
        let alone = others(sim.leader().unwrap())[0];
        others(alone).into_iter().for_each(|n| sim.pod(n, state));
        sim.list(&[alone]);
        sim.cut(alone, &others(alone), true);
        sleep(Duration::from_secs(15)).await;
        assert_eq!(epoch(&sim, alone), Some(Epoch(0)), "{state:?}");
        assert!(sim.replicas[&alone].handle.recover(true, &[]).await.unwrap().outcome.is_err(), "{state:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn learner_stays_while_its_voter_is_unlisted() {
    let mut sim = cluster_of(1).await;
    sim.list(&[1, 2]);
    sim.start(2).await;
    sim.until("a learner", |sim| sim.members() == 2).await;
    sleep(Duration::from_secs(1)).await;

    let cluster = sim.clusters();
    sim.list(&[2]);
    sim.cut(2, &[1], true);
    sleep(Duration::from_secs(15)).await;
    assert_eq!(sim.clusters(), cluster);

    sim.kill_and_replace(1);
    sim.until("the learner leads once the pod is gone", |sim| sim.leader() == Some(2)).await;
}

/// Whether the leader holds its lease.
fn delivers(sim: &Simulation) -> bool {
    let led = sim.leader().and_then(|n| Some((n, sim.replicas[&n].running()?.leads_in()?)));
    led.is_some_and(|(leader, term)| sim.ledger(leader).holds_lease(term))
}

// The first new pod is a learner that follows the leader when the second follower is lost.
#[tokio::test(start_paused = true)]
async fn cluster_recovers_after_losing_both_followers_in_turn() {
    for pause in [0, 200, 500, 1_000, 2_000, 3_000, 5_000].map(Duration::from_millis) {
        let mut sim = three().await;
        assert_eq!(claim_at_leader(&sim, 1).await, Reply::Done);

        let survivor = sim.leader().unwrap();
        let cluster = sim.clusters();

        let lost = others(survivor);
        sim.replace(lost[0]).await;
        sleep(pause).await;
        sim.replace(lost[1]).await;
        let since = Instant::now();

        // Without the lost quorum, the leader still holds its lease for a moment.
        sleep(Duration::from_millis(300)).await;
        sim.until("a leader with a quorum", delivers).await;

        let healed = since.elapsed();
        assert!(healed < Duration::from_secs(15), "{pause:?}: {healed:?}");

        sim.until("three voters", |sim| sim.voters() == 3 && sim.members() == 3).await;
        assert_eq!(sim.clusters(), cluster);
        assert!(sim.ledger(sim.leader().unwrap()).read(&key(&ContainerId::from("c1"))).is_some());
    }
}

// The storage of the lost replicas may come back, so the cluster does not recover by itself.
#[tokio::test(start_paused = true)]
async fn recover_works_while_a_learner_follows_the_leader() {
    let mut sim = Simulation::new();
    sim.lasting = true;

    let mut sim = form(sim, 3).await;
    let survivor = sim.leader().unwrap();
    let lost = others(survivor);
    sim.replace(lost[0]).await;
    sim.until("a learner", |sim| sim.members() == 4).await;
    sim.replace(lost[1]).await;
    sleep(Duration::from_secs(30)).await;

    let handle = sim.replicas[&survivor].handle.clone();
    assert_eq!(handle.recover(true, &[]).await.unwrap().outcome, Ok(Epoch(1)));

    sim.until("three voters", |sim| delivers(sim) && sim.voters() == 3).await;
}

// Their logs are equal, so the greater node id decides.
#[tokio::test(start_paused = true)]
async fn leader_and_a_follower_agree_who_forms_the_cluster() {
    let mut formed_by_follower = 0;
    for follower in 2..=5 {
        let mut sim = cluster_of(5).await;
        let leader = sim.leader().unwrap();
        assert_ne!(leader, follower);

        let lost: Vec<u8> = (1..=5).filter(|n| ![leader, follower].contains(n)).collect();
        for n in &lost {
            sim.kill_and_replace(*n);
        }

        let since = Instant::now();
        sim.list(&[leader, follower]);

        let formed = |sim: &Simulation| delivers(sim) && sim.leader().is_some_and(|n| epoch(sim, n) == Some(Epoch(1)));
        sim.until("a leader in the next epoch", formed).await;

        let healed = since.elapsed();
        formed_by_follower += u32::from(sim.leader() == Some(follower));
        assert!(healed < Duration::from_secs(15), "{healed:?}");

        let both = |sim: &Simulation| sim.replicas.keys().all(|n| epoch(sim, *n) == Some(Epoch(1)));
        sim.until("both in the next epoch", both).await;
        assert_eq!(sim.clusters().len(), 1);
    }

    assert!((1..4).contains(&formed_by_follower), "both cases have to occur");
}

fn epoch(sim: &Simulation, n: u8) -> Option<Epoch> {
    Some(sim.replicas[&n].running()?.identity.epoch)
}

// The promise of `kubernetes-vault recover`.
#[tokio::test(start_paused = true)]
async fn old_majority_joins_a_recovered_cluster() {
    let mut sim = three().await;
    assert_eq!(claim_at_leader(&sim, 1).await, Reply::Done);

    let survivor = sim.leader().unwrap();
    let led = sim.replicas.get_mut(&survivor).unwrap().leaderships.recv().await.unwrap();

    let lost = others(survivor);
    for n in &lost {
        sim.kill(*n);
    }

    sleep(Duration::from_secs(60)).await;
    let handle = sim.replicas[&survivor].handle.clone();
    assert_eq!(handle.recover(false, &[]).await.unwrap().outcome, Ok(Epoch(1)));

    sleep(Duration::from_secs(60)).await;
    assert_eq!(epoch(&sim, survivor), Some(Epoch(0)), "without an operator it waits for storage that may come back");
    assert_eq!(handle.recover(true, &[]).await.unwrap().outcome, Ok(Epoch(1)));

    let leads_on = |sim: &Simulation| sim.leader() == Some(survivor) && epoch(sim, survivor) == Some(Epoch(1));
    sim.until("the survivor leads in the next epoch", leads_on).await;
    assert!(led.ended.is_cancelled(), "the leadership of the old epoch has ended");

    // These two elect a leader of the old epoch.
    for n in &lost {
        sim.start(*n).await;
    }

    let joined = |sim: &Simulation| lost.iter().all(|n| epoch(sim, *n) == Some(Epoch(1))) && sim.voters() == 3;
    sim.until("three voters in the next epoch", joined).await;
    assert_eq!(sim.clusters().len(), 1);

    let leader = sim.leader().unwrap();
    assert!(sim.ledger(leader).read(&key(&ContainerId::from("c1"))).is_some());
}

#[tokio::test(start_paused = true)]
async fn abandoned_recovery_is_not_done() {
    let mut sim = three().await;
    let survivor = sim.leader().unwrap();
    let lost = others(survivor);
    for n in &lost {
        sim.kill(*n);
    }

    // Disconnected peers time out, so the probe round takes longer than the operator waits.
    sim.cut(survivor, &lost, true);
    sleep(Duration::from_secs(60)).await;

    let handle = sim.replicas[&survivor].handle.clone();
    timeout(Duration::from_millis(100), handle.recover(true, &[])).await.unwrap_err();
    sleep(Duration::from_secs(10)).await;
    assert_eq!(epoch(&sim, survivor), Some(Epoch(0)));
    assert_eq!(handle.recover(false, &[]).await.unwrap().outcome, Ok(Epoch(1)), "nothing else forbids it");
}

#[tokio::test(start_paused = true)]
async fn failed_recovery_is_reported() {
    let mut sim = three().await;
    let survivor = sim.leader().unwrap();
    for n in others(survivor) {
        sim.kill(n);
    }

    sleep(Duration::from_secs(60)).await;
    sim.fill_disk(survivor);

    let why = sim.replicas[&survivor].handle.recover(true, &[]).await.unwrap_err().to_string();
    assert!(why.contains("the storage in raftDir cannot be used"), "{why}");
}

// The storage of the lost replicas may come back, so an operator decides.
#[tokio::test(start_paused = true)]
async fn recover_names_the_survivor_that_can_do_it() {
    let mut sim = Simulation::new();
    sim.lasting = true;

    let mut sim = form(sim, 5).await;
    let leader = sim.leader().unwrap();

    // Its node id is greater than the leader's, and their logs are equal.
    let ids = sim.replicas.iter().map(|(n, replica)| (*n, replica.running().unwrap().identity.node));
    let ids: BTreeMap<u8, NodeId> = ids.collect();
    let follower = (1..=5).find(|n| ids[n] > ids[&leader]).unwrap();
    for n in (1..=5).filter(|n| ![leader, follower].contains(n)) {
        sim.kill_and_replace(n);
    }

    sim.list(&[leader, follower]);
    sleep(Duration::from_secs(30)).await;

    let outcome = sim.replicas[&leader].handle.recover(true, &[]).await.unwrap().outcome;
    assert!(
        matches!(outcome, Err(RecoverError::GreaterLog { node: named, .. }) if named == ids[&follower]),
        "{outcome:?}"
    );

    let outcome = sim.replicas[&follower].handle.recover(true, &[]).await.unwrap().outcome;
    assert_eq!(outcome, Ok(Epoch(1)));

    let both = |sim: &Simulation| delivers(sim) && sim.replicas.keys().all(|n| epoch(sim, *n) == Some(Epoch(1)));
    sim.until("both in the next epoch", both).await;
}

#[tokio::test(start_paused = true)]
async fn losing_all_storage_creates_a_new_cluster() {
    let mut sim = three().await;
    let old = sim.clusters();

    for n in [1, 2, 3] {
        sim.kill_and_wipe(n);
    }

    for n in [1, 2, 3] {
        sim.start(n).await;
    }

    sim.until("three voters", |sim| sim.voters() == 3).await;
    assert_eq!(sim.clusters().len(), 1);
    assert_ne!(sim.clusters(), old);
}
