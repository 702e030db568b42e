//! The vote requests of a handover. They may override a lease, but only that of the leader that has given it up.

use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::clusters::{others, three};
use super::simulation::Simulation;
use crate::raft::format::{LogId, Vote, VoteRequest};
use crate::raft::rpc::frame;
use crate::raft::rpc::message::{Address, RaftRequest, RaftResponse, Request, Response};
use crate::raft::running::Identity;
use domain::ids::Term;

/// No voter has a longer log, so only the terms and the leases decide.
const LONGEST_LOG: LogId = LogId { term: Term(1_000), index: 1_000 };

fn vote_of(sim: &Simulation, n: u8) -> Vote {
    sim.replicas[&n].running().unwrap().metrics().vote.into()
}

/// The request of `successor` after `leader` has handed over to it.
fn handover_request(sim: &Simulation, leader: Vote, successor: u8) -> VoteRequest {
    let node = sim.replicas[&successor].running().unwrap().identity.node;
    let vote = Vote { term: Term(leader.term.0 + 1), node, is_committed: false };

    VoteRequest { vote, last_log_id: Some(LONGEST_LOG), is_handover: true, handed_over_by: Some(leader) }
}

async fn grants(sim: &Simulation, voter: u8, request: VoteRequest) -> bool {
    let Identity { node: target, cluster, epoch } = sim.replicas[&voter].running().unwrap().identity;
    let address = Address { cluster, epoch, source: request.vote.node, target };

    let mut peer = sim.dial(9, voter).await;
    frame::write(&mut peer, &Request::Raft(address, RaftRequest::Vote(request))).await.unwrap();

    match frame::read(&mut peer).await.unwrap() {
        Response::Raft(response) => matches!(*response, RaftResponse::Vote(response) if response.is_granted),
        _ => false,
    }
}

// FENCING: the successor asks for the term after its leader's. A term has one leader, so that of a newer leader is at
// least as high, and each voter that has given it a lease has already voted in that term.
#[tokio::test(start_paused = true)]
async fn delayed_vote_does_not_end_the_lease_of_a_newer_leader() {
    // With several leaders in a term, the successor with the higher node id would win.
    for position in [0, 1] {
        let mut sim = three().await;
        let old = sim.leader().unwrap();
        let delayed = others(old)[position];
        let newer = others(old)[1 - position];
        let old_vote = vote_of(&sim, old);

        sim.cut(delayed, &[old, newer], true);
        sim.replicas[&old].handle.prepare_stop();
        timeout(Duration::from_secs(1), sim.replicas[&old].handle.hand_over()).await.unwrap();
        let term = Term(old_vote.term.0 + 1);
        sim.until("the other successor has a lease", |sim| sim.ledger(newer).holds_lease(term)).await;

        for voter in [old, newer] {
            assert!(!grants(&sim, voter, handover_request(&sim, old_vote, delayed)).await, "replica {voter}");
        }

        // The voter remembers its vote, although it has forgotten when it last heard the leader.
        sim.kill(old);
        sim.start(old).await;
        sim.until("it runs", |sim| sim.replicas[&old].running().is_some()).await;
        assert!(!grants(&sim, old, handover_request(&sim, old_vote, delayed)).await);
        assert!(sim.ledger(newer).holds_lease(term));
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_handover_of_the_present_leader_overrides_its_lease() {
    let sim = three().await;
    let leader = sim.leader().unwrap();
    let [successor, voter] = others(leader)[..] else { unreachable!("there are three") };
    let present = vote_of(&sim, leader);
    let request = |leader| handover_request(&sim, leader, successor);

    assert!(!grants(&sim, voter, VoteRequest::new(request(present).vote, Some(LONGEST_LOG))).await);
    assert!(!grants(&sim, voter, request(Vote { term: Term(present.term.0 + 1), ..present })).await);
    assert!(!grants(&sim, voter, VoteRequest { handed_over_by: None, ..request(present) }).await);
    assert!(grants(&sim, voter, request(present)).await);
}

// FENCING: a leader acts without a majority until its lease ends.
#[tokio::test(start_paused = true)]
async fn restarted_voter_does_not_vote_during_a_lease() {
    for is_handover in [false, true] {
        let mut sim = three().await;
        let leader = sim.leader().unwrap();
        let [candidate, voter] = others(leader)[..] else { unreachable!("there are three") };
        let handover = handover_request(&sim, vote_of(&sim, leader), candidate);
        let vote = handover.vote;
        let ordinary = || VoteRequest::new(vote, Some(LONGEST_LOG));

        for n in [1, 2, 3] {
            sim.kill(n);
        }
        sim.start(voter).await;
        sim.until("it runs", |sim| sim.replicas[&voter].running().is_some()).await;
        assert!(!grants(&sim, voter, ordinary()).await);

        if is_handover {
            assert!(grants(&sim, voter, handover).await, "the leader itself asks for it");
        } else {
            sleep(Duration::from_millis(280)).await;
            assert!(!grants(&sim, voter, ordinary()).await);

            sleep(Duration::from_millis(21)).await;
            assert!(grants(&sim, voter, ordinary()).await);
        }
    }
}
