//! Nodes that wait for peers, and requests that nodes reject.

use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::RaftSnapshotBuilder;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{Instant, sleep, timeout};

use super::clusters::three;
use super::simulation::Simulation;
use crate::raft::format::{Vote, VoteRequest};
use crate::raft::rpc::frame;
use crate::raft::rpc::message::{Address, RaftRequest, Request, Response};
use crate::raft::rpc::network::Connection;
use crate::raft::running::Identity;
use crate::raft::storage::snapshot::Builder;
use domain::ids::{ClusterId, NodeId, Term};
use domain::peers::{NodeState, PodState};

/// Everything that the other end sends until it closes the connection.
async fn read_until_closed(mut connection: Connection) -> Vec<u8> {
    let mut bytes = Vec::new();
    timeout(Duration::from_secs(15), connection.stream.read_to_end(&mut bytes)).await.unwrap().unwrap();
    bytes
}

// Invalid frames: oversized, truncated, of an unknown version, for another cluster, of a removed node.
#[tokio::test(start_paused = true)]
async fn invalid_frames_close_the_connection() {
    let mut sim = Simulation::new();
    sim.list(&[1]);
    sim.start(1).await;
    sim.until("a leader", |sim| sim.leader() == Some(1)).await;

    for bytes in [&b"\x7f\xff\xff\xff\x01"[..], b"\0\0\0\x01\x09\0", b"\0\0\0\x01\x02\xff"] {
        let mut peer = sim.dial(9, 1).await;
        peer.stream.write_all(bytes).await.unwrap();
        assert!(read_until_closed(peer).await.is_empty(), "{bytes:?}");
    }

    let since = Instant::now();
    for ends in [true, false] {
        let mut peer = sim.dial(9, 1).await;
        peer.stream.write_all(b"\0\0").await.unwrap();

        if ends {
            peer.stream.shutdown().await.unwrap();
        }

        assert!(read_until_closed(peer).await.is_empty());
        assert_eq!(since.elapsed().as_secs(), if ends { 0 } else { 10 }, "an incomplete frame has ten seconds");
    }

    let mine = sim.replicas[&1].running().unwrap().identity;
    let (cluster, epoch, source, target) = (mine.cluster, mine.epoch, NodeId(9), mine.node);
    for cluster in [ClusterId(!cluster.0), cluster] {
        let vote = VoteRequest::new(Vote { term: Term(1_000), node: source, is_committed: false }, None);
        let request = Request::Raft(Address { cluster, epoch, source, target }, RaftRequest::Vote(vote));
        let mut peer = sim.dial(9, 1).await;
        frame::write(&mut peer, &request).await.unwrap();

        let answer: Response = frame::read(&mut peer).await.unwrap();
        assert!(read_until_closed(peer).await.is_empty());

        let is_expected = match answer {
            Response::NotMember { cluster: of, .. } => cluster == mine.cluster && of == cluster,
            Response::Misdirected { node, .. } => cluster != mine.cluster && node == mine.node,
            _ => false,
        };
        assert!(is_expected, "{answer:?}");
    }

    let refused = [
        ("stranger", 0),
        ("another_secret", 0),
        ("crowded_out", 0),
        ("bad_frame", 5),
        ("misdirected", 1),
        ("not_member", 1),
    ];
    assert_eq!(sim.replicas[&1].handle.refused(), refused);
}

#[tokio::test(start_paused = true)]
async fn starting_voter_reports_its_cluster() {
    let mut sim = three().await;
    let voted =
        |sim: &Simulation| sim.replicas[&1].running().is_some_and(|node| node.ever_voter.load(Ordering::Relaxed));
    sim.until("it knows that it votes", voted).await;

    let Identity { cluster, epoch, .. } = sim.replicas[&1].running().unwrap().identity;
    sim.kill(1);
    sim.start(1).await;
    assert!(sim.replicas[&1].running().is_none(), "its log is not read yet");

    let standing = sim.replicas[&1].handle.responder.with(|bootstrap| bootstrap.node_state());
    assert_eq!(standing, NodeState::Remembers { cluster, epoch, ever_voter: true });
}

// The store may belong to another node or another epoch by then.
#[tokio::test(start_paused = true)]
async fn snapshot_is_discarded_after_raft_has_stopped() {
    let mut sim = Simulation::new();
    sim.list(&[1]);
    sim.start(1).await;
    sim.until("a leader", |sim| sim.leader() == Some(1)).await;

    let running = sim.replicas[&1].running().unwrap();
    let mut builder = Builder::new(running.snapshots.clone(), running.ledger.read(Clone::clone));
    running.stop().await;
    assert!(builder.build_snapshot().await.is_err());
    assert!(running.snapshots.get().unwrap().is_none());
}

#[tokio::test(start_paused = true)]
async fn newcomer_names_the_cluster_it_waits_for() {
    let mut sim = three().await;
    let cluster = sim.replicas[&1].running().unwrap().identity.cluster;
    let leader = sim.leader().unwrap();
    let newcomer = [1, 2, 3].into_iter().find(|n| *n != leader).unwrap();
    sim.kill(leader);
    sim.kill_and_wipe(newcomer);
    sim.start(newcomer).await;

    let names = |line: &str| line.contains(&format!("Raft group {cluster} has not accepted this node yet"));
    let is_named = |sim: &Simulation| sim.replicas[&newcomer].handle.forming().iter().any(|line| names(line));
    sim.until("it names the cluster", is_named).await;
    assert!(names(&sim.replicas[&newcomer].handle.ready().unwrap_err().to_string()));

    sim.start(leader).await;
    let votes = |sim: &Simulation| sim.replicas[&newcomer].running().is_some_and(|node| node.is_voter());
    sim.until("it is a voter", votes).await;
    assert_eq!(sim.clusters(), [cluster].into());
}

#[tokio::test(start_paused = true)]
async fn cluster_waits_for_a_running_but_silent_replica() {
    let mut sim = Simulation::new();
    sim.list(&[1, 2, 3]);
    sim.pod(3, PodState::Running);

    for n in [1, 2] {
        sim.start(n).await;
    }

    sleep(Duration::from_secs(60)).await;
    assert!(sim.clusters().is_empty());

    for n in [1, 2] {
        let reasons = sim.replicas[&n].handle.forming();
        assert!(
            reasons.iter().any(|line| line.contains("peer controller-3 (10.0.0.3) does not answer")),
            "{reasons:?}"
        );
    }

    sim.pod(3, PodState::NotRunning);
    sim.until("a cluster of the two", |sim| sim.members() == 2).await;
    sim.start(3).await;
    sim.until("three voters", |sim| sim.voters() == 3).await;
    assert_eq!(sim.clusters().len(), 1);
}

// docs/operations.md, "Change `vault.token`": each new replica is ready after a minute, so that the rollout continues.
#[tokio::test(start_paused = true)]
async fn replicas_with_a_new_secret_form_a_new_cluster() {
    let mut sim = three().await;
    let old = sim.clusters();
    let mut listed = vec![1, 2, 3];
    for (new, gone) in [(4, 3), (5, 2), (6, 1)] {
        listed.push(new);
        sim.list(&listed);
        sim.give_new_secret(new);
        sim.start(new).await;

        let ready = |sim: &Simulation| sim.replicas[&new].handle.ready();
        sleep(Duration::from_secs(59)).await;
        assert!(ready(&sim).unwrap_err().to_string().contains("from another secret"), "{:?}", ready(&sim));

        sleep(Duration::from_secs(2)).await;
        assert_eq!(ready(&sim), Ok(()));
        assert_eq!(sim.clusters(), old);

        sim.kill_and_wipe(gone);
        sim.pod(gone, PodState::Gone);
        listed.retain(|n| *n != gone);
        sim.list(&listed);
    }

    sim.until("three voters among the new ones", |sim| sim.voters() == 3).await;
    assert!(sim.clusters().len() == 1 && sim.clusters() != old);
}
