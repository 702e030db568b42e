//! Whole nodes form clusters, join them and leave them.

mod recovery;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

use super::simulation::{GRACE, Simulation, uid};
use crate::raft::membership::change;
use crate::raft::service::Error;
use domain::ids::{AttemptId, BootId, ContainerId, Epoch, InstanceKey, NodeId, PodRef, RoleName, Term, Timestamp};
use domain::ledger::{AttemptState, Claim, Command, Outcome, Proposer, Refused, Reply, Verdict};
use domain::peers::PodState;
use domain::quorum::RecoverError;

pub(super) async fn three() -> Simulation {
    cluster_of(3).await
}

pub(super) async fn form(mut sim: Simulation, replicas: u8) -> Simulation {
    let all: Vec<u8> = (1..=replicas).collect();
    sim.list(&all);

    for n in &all {
        sim.start(*n).await;
    }

    sim.until("all are voters of one cluster", |sim| sim.voters() == all.len()).await;
    sim
}

/// All `replicas` are voters.
pub(super) async fn cluster_of(replicas: u8) -> Simulation {
    form(Simulation::new(), replicas).await
}

/// The replicas of three, without `n`.
pub(super) fn others(n: u8) -> Vec<u8> {
    [1, 2, 3].into_iter().filter(|other| *other != n).collect()
}

pub(super) fn claim(n: u32, term: Term) -> Command {
    let pod = PodRef { namespace: "ns".into(), name: format!("p{n}").into(), uid: uid(1) };
    let container_id = ContainerId::from(format!("c{n}").as_str());
    Command::Claim(Claim {
        key: key(&container_id),
        attempt: AttemptId::from(format!("a{n}").as_str()),
        pod,
        role: RoleName::parse("r").unwrap(),
        by: Proposer { term, boot: BootId(1) },
        at: Timestamp(1),
    })
}

pub(super) fn key(container_id: &ContainerId) -> InstanceKey {
    InstanceKey { pod: uid(1), container: "init".into(), container_id: container_id.clone(), generation: 0 }
}

pub(super) async fn claim_at_leader(sim: &Simulation, n: u32) -> Reply {
    let leader = sim.leader().unwrap();
    let term = sim.replicas[&leader].running().unwrap().leads_in().unwrap();
    sim.ledger(leader).propose(claim(n, term)).await.unwrap()
}

#[tokio::test(start_paused = true)]
async fn single_replica_forms_a_cluster_of_one() {
    let mut sim = Simulation::new();
    sim.list(&[1]);
    sim.start(1).await;
    sim.until("a leader", |sim| sim.leader() == Some(1)).await;

    let leadership = sim.replicas.get_mut(&1).unwrap().leaderships.recv().await.unwrap();
    assert!(sim.ledger(1).holds_lease(leadership.author.term));
    assert_eq!(claim_at_leader(&sim, 1).await, Reply::Done);
    assert_eq!(sim.ledger(1).confirm(leadership.author.term).await, Ok(true));
}

#[tokio::test(start_paused = true)]
async fn three_replicas_form_one_cluster() {
    let sim = three().await;
    assert_eq!(sim.clusters().len(), 1);
    assert_eq!(claim_at_leader(&sim, 1).await, Reply::Done);
}

#[tokio::test(start_paused = true)]
async fn acknowledged_claim_survives_the_leader() {
    let mut sim = three().await;
    assert_eq!(claim_at_leader(&sim, 1).await, Reply::Done);

    let old = sim.leader().unwrap();
    let killed = Instant::now();
    sim.kill(old);
    sim.until("another leader", |sim| sim.leader().is_some_and(|n| n != old)).await;

    let pause = killed.elapsed();
    // Without `early_election` it takes longer: the lease of 300 ms, and an election timeout of at least 150 ms.
    assert!(pause < Duration::from_millis(390), "{pause:?}");

    let new = sim.leader().unwrap();
    sim.until("the claim", |sim| sim.ledger(new).read(&key(&ContainerId::from("c1"))).is_some()).await;
    sim.start(old).await;
    sim.until("the old one follows", |sim| sim.replicas[&old].running().is_some_and(|r| r.leader().is_some())).await;
}

#[tokio::test(start_paused = true)]
async fn follower_forwards_an_outcome_to_the_leader() {
    let sim = three().await;
    assert_eq!(claim_at_leader(&sim, 1).await, Reply::Done);

    let leader = sim.leader().unwrap();
    let (key, attempt) = (key(&ContainerId::from("c1")), AttemptId::from("a1"));
    let verdicts = vec![(attempt.clone(), Verdict::Accepted)];
    let outcome = Command::Outcome(Outcome { key: key.clone(), verdicts, close: false, at: Timestamp(2) });
    assert_eq!(sim.ledger(others(leader)[0]).propose(outcome).await, Ok(Reply::Done));

    let entry = sim.ledger(leader).read(&key).unwrap();
    assert_eq!(entry.attempt(&attempt).unwrap().state, AttemptState::Over(Verdict::Accepted));
}

// FENCING: only the present leader's claims count.
#[tokio::test(start_paused = true)]
async fn command_of_an_earlier_term_is_rejected() {
    let sim = three().await;
    let leader = sim.leader().unwrap();
    let reply = sim.ledger(leader).propose(claim(1, Term(0))).await.unwrap();
    assert_eq!(reply, Reply::Refused(Refused::Fenced));
}

#[tokio::test(start_paused = true)]
async fn pod_without_its_storage_rejoins_with_a_new_id() {
    let mut sim = three().await;
    assert_eq!(claim_at_leader(&sim, 1).await, Reply::Done);

    let victim = [1, 2, 3].into_iter().find(|n| Some(*n) != sim.leader()).unwrap();
    let before = sim.replicas[&victim].running().unwrap().identity;

    sim.kill_and_wipe(victim);
    sim.start(victim).await;
    sim.until("it is a voter under a new id", |sim| {
        let now = sim.replicas[&victim].running();
        now.is_some_and(|now| now.identity.node != before.node && now.is_voter()) && sim.members() == 3
    })
    .await;
    assert_eq!(sim.clusters(), [before.cluster].into());
}

// Otherwise it would stay the leader and never change the members.
#[tokio::test(start_paused = true)]
async fn node_ends_if_its_reconciliation_panics() {
    let mut sim = Simulation::new();
    sim.list(&[1]);
    sim.start(1).await;
    sim.until("a leader", |sim| sim.leader() == Some(1)).await;
    sim.break_lists();

    let ended = timeout(Duration::from_secs(60), sim.end(1)).await.unwrap();
    assert!(matches!(ended, Err(Error::TaskPanicked(_))), "{ended:?}");
}

#[tokio::test(start_paused = true)]
async fn next_leader_finishes_a_joint_configuration() {
    let mut sim = three().await;
    let old = sim.leader().unwrap();
    let survivors: Vec<_> = others(old).iter().map(|n| sim.replicas[n].running().unwrap()).collect();
    let voters: BTreeSet<NodeId> = survivors.iter().map(|running| running.identity.node).collect();

    change::commit_joint(&sim.replicas[&old].running().unwrap(), voters.clone()).await.unwrap();
    sim.kill(old);
    assert!(survivors.iter().all(|running| running.configuration().outgoing.is_some()));

    sim.until("the end of the change", |_| survivors.iter().all(|running| running.configuration().outgoing.is_none()))
        .await;
    assert_eq!(survivors[0].configuration().voters, voters);
    assert_eq!(claim_at_leader(&sim, 1).await, Reply::Done);
}

// The candidate's configuration includes itself, and the voter's does not yet.
#[tokio::test(start_paused = true)]
async fn disconnected_voter_elects_a_new_member() {
    let mut sim = three().await;
    let lost = sim.leader().unwrap();
    let followers = others(lost);
    let (cut_off, replaced) = (followers[0], followers[1]);
    sim.cut(cut_off, &[lost, replaced, 4], true);

    sim.list(&[1, 2, 3, 4]);
    sim.start(4).await;
    sim.until("a replica in reserve", |sim| sim.members() == 4).await;
    sleep(Duration::from_secs(2)).await;
    sim.replicas[&replaced].handle.leave().await;

    let took_its_place = |sim: &Simulation| {
        let node = sim.replicas[&4].running();
        let known = node.as_ref().map_or_default(|node| node.configuration());
        node.is_some_and(|node| node.is_voter()) && known.members.len() == 3 && known.outgoing.is_none()
    };

    sim.until("the fourth votes in its place", took_its_place).await;
    sim.kill_and_wipe(replaced);
    sim.pod(replaced, PodState::Gone);
    sim.list(&[lost, cut_off, 4]);
    sim.kill(lost);
    sim.cut(cut_off, &[lost, replaced, 4], false);
    sim.until("two of three have a leader", |sim| sim.leader() == Some(4)).await;
    assert_eq!(claim_at_leader(&sim, 1).await, Reply::Done);
}

#[tokio::test(start_paused = true)]
async fn follower_lists_peers_often_only_without_a_leader() {
    let sim = three().await;
    let leader = sim.leader().unwrap();
    let others = others(leader);
    let follower = others[0];
    let reads_often = |sim: &Simulation| sim.replicas[&follower].urgent.load(Ordering::Relaxed);

    sim.cut(follower, &[leader, others[1]], true);
    sim.until("it searches for a leader", reads_often).await;
    sim.cut(follower, &[leader, others[1]], false);
    sim.until("it has a leader again", |sim| !reads_often(sim)).await;
}

#[tokio::test(start_paused = true)]
async fn gone_pod_keeps_its_vote_for_the_grace_period() {
    let mut sim = three().await;
    let gone = sim.leader().unwrap();
    sim.kill(gone);
    sim.pod(gone, PodState::Gone);
    sim.list(&others(gone));
    sim.until("another leader", |sim| sim.leader().is_some()).await;
    sleep(Duration::from_secs(30)).await;
    assert_eq!(sim.voters(), 3, "two voters could not lose one");

    sleep(GRACE).await;
    assert_eq!(sim.voters(), 2);

    sim.list(&[1, 2, 3]);
    sim.start(gone).await;
    sim.until("it votes again", |sim| sim.voters() == 3).await;
}

#[tokio::test(start_paused = true)]
async fn successor_of_a_gone_pod_votes_at_once() {
    let mut sim = three().await;
    let lost = sim.leader().unwrap();
    let before = sim.replicas[&lost].running().unwrap().identity.node;
    sim.replace(lost).await;
    let since = Instant::now();

    let replaced = |sim: &Simulation| {
        let leader = sim.leader().and_then(|n| sim.replicas[&n].running());
        let voters = leader.map_or_default(|leader| leader.configuration().voters);
        voters.len() == 3 && !voters.contains(&before)
    };
    sim.until("three live voters", replaced).await;
    assert!(since.elapsed() < Duration::from_secs(5), "after {:?}", since.elapsed());
}

#[tokio::test(start_paused = true)]
async fn persistent_members_can_all_move_to_new_addresses() {
    let mut sim = Simulation::new();
    sim.lasting = true;

    let mut sim = form(sim, 3).await;
    assert_eq!(claim_at_leader(&sim, 1).await, Reply::Done);

    let before = sim.clusters();
    for n in [1, 2, 3] {
        sim.kill_and_replace(n);
    }

    sim.list(&[1, 2, 3]);
    for n in [1, 2, 3] {
        sim.start(n).await;
    }

    let addresses: BTreeSet<IpAddr> = [1, 2, 3].map(|n| sim.address_and_uid(n).0).into();
    let known = |sim: &Simulation| {
        let leader = sim.leader().and_then(|n| sim.replicas[&n].running());
        let members = leader.map_or_default(|leader| leader.configuration().members);
        members.values().map(|member| member.address).collect::<BTreeSet<_>>() == addresses
    };
    sim.until("a leader that knows all addresses", known).await;
    assert_eq!((sim.clusters(), sim.voters()), (before, 3));
    assert_eq!(claim_at_leader(&sim, 2).await, Reply::Done);

    let leader = sim.leader().unwrap();
    assert!(sim.ledger(leader).read(&key(&ContainerId::from("c1"))).is_some());
}

#[tokio::test(start_paused = true)]
async fn cluster_grows_to_three_and_shrinks_to_one() {
    let mut sim = Simulation::new();
    sim.list(&[1]);
    sim.start(1).await;
    sim.until("a leader", |sim| sim.leader() == Some(1)).await;
    sim.list(&[1, 2, 3]);
    sim.start(2).await;
    sim.start(3).await;
    sim.until("three voters", |sim| sim.voters() == 3).await;

    for n in [1, 2] {
        let replica = &sim.replicas[&n];
        replica.handle.hand_over().await;
        replica.handle.leave().await;
        replica.stop.cancel();
        sim.kill_and_wipe(n);
        sim.pod(n, PodState::Gone);

        let left: Vec<u8> = sim.replicas.keys().copied().collect();
        sim.list(&left);
    }

    sim.until("one voter, which leads", |sim| sim.leader() == Some(3) && sim.voters() == 1).await;
    assert_eq!(claim_at_leader(&sim, 9).await, Reply::Done);
}

#[tokio::test(start_paused = true)]
async fn listed_replica_joins_as_soon_as_it_starts() {
    let mut sim = three().await;
    sim.list(&[1, 2, 3, 4]);
    tokio::time::sleep(Duration::from_secs(1)).await;

    let since = Instant::now();
    sim.start(4).await;

    let members = |sim: &Simulation| sim.replicas[&1].handle.status().map(|seen| seen.members.len());
    sim.until("four members", |sim| members(sim) == Some(4)).await;
    assert!(since.elapsed() < Duration::from_secs(2), "after {:?}", since.elapsed());
}

#[tokio::test(start_paused = true)]
async fn handover_replaces_the_leader_quickly() {
    let sim = three().await;
    let old = sim.leader().unwrap();
    let asked = Instant::now();
    timeout(Duration::from_secs(1), sim.replicas[&old].handle.hand_over()).await.unwrap();
    sim.until("another leader", |sim| sim.leader().is_some_and(|n| n != old)).await;
    assert!(asked.elapsed() < Duration::from_millis(300), "{:?}", asked.elapsed());
}

#[tokio::test(start_paused = true)]
async fn disconnected_leader_loses_its_lease_first() {
    let sim = three().await;
    let old = sim.leader().unwrap();
    let term = sim.replicas[&old].running().unwrap().leads_in().unwrap();
    let others = others(old);
    assert!(sim.ledger(old).holds_lease(term));

    sim.cut(old, &others, true);
    sim.until("another leader, or no lease", |sim| {
        let other_leads = others.iter().any(|n| sim.replicas[n].running().unwrap().is_leader());
        assert!(!(other_leads && sim.ledger(old).holds_lease(term)), "two hold the lease");
        other_leads
    })
    .await;
    assert!(sim.ledger(old).propose(claim(7, term)).await.is_err());

    sim.cut(old, &others, false);
    sim.until("one leader again", |sim| !sim.replicas[&old].running().unwrap().is_leader()).await;
}
