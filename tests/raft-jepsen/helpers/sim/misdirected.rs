//! Raft frames that no replica may answer: for a node that has lost its storage, and for one that never existed.
//!
//! A candidate asks the address of a voter for its vote. If that voter's storage is gone, the new node at this address
//! must not vote for it.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use domain::ids::{ClusterId, Epoch, NodeId, Term};
use raft_ledger::raft::format::{Vote, VoteRequest};
use raft_ledger::raft::rpc::client::Link;
use raft_ledger::raft::rpc::message::{Address, RaftRequest, Request, Response};

use super::node::PORT;
use super::raft_network::SimNetwork;
use super::{Controller, Sim};
use crate::helpers::history::{EventKind, Millis};

/// How often, and for how long, a node that no longer exists is asked for its vote.
const EVERY: Millis = 60;
const TIMES: u64 = 15;

const LIMIT: Duration = Duration::from_millis(400);

/// The identities in a frame.
#[derive(Clone, Copy)]
struct FrameIds {
    cluster: ClusterId,
    epoch: Epoch,
    source: NodeId,
    target: NodeId,
    term: Term,
}

/// Sends a frame for another node to a running replica.
pub(crate) fn send_misdirected_vote(sim: &mut Sim) -> bool {
    let Some(leader) = sim.leader() else { return false };
    let Some((_, others)) = other_node(sim, leader) else { return false };
    let target = NodeId(sim.rng.next_u64());
    request_vote(sim, leader, FrameIds { target, ..others });
    true
}

/// Asks the address of `n`, which has just lost its storage, for the vote of its former node.
pub(crate) fn request_votes_of_lost_node(sim: &mut Sim, n: u8) {
    let Some((_, ids)) = other_node(sim, n) else { return };
    for time in 1..=TIMES {
        sim.after(time * EVERY, move |sim| request_vote(sim, n, ids));
    }
}

/// A running node, and how it would address the former node of `n`.
fn other_node(sim: &Sim, n: u8) -> Option<(u8, FrameIds)> {
    let (asks, seen) = sim.replicas.iter().find_map(|(other, replica)| {
        let process = replica.process.as_ref().filter(|_| *other != n)?;
        Some((*other, process.handle.status()?))
    })?;

    let ip = sim.ip(n);
    let member = seen.members.iter().find(|member| member.member.address == ip)?;
    let (cluster, epoch, source) = (seen.cluster, seen.epoch, seen.node);
    Some((asks, FrameIds { cluster, epoch, source, target: member.node, term: seen.term }))
}

fn request_vote(sim: &mut Sim, n: u8, ids: FrameIds) {
    let ip = sim.ip(n);
    let asker = sim.replicas.iter().find(|(other, replica)| **other != n && replica.process.is_some());
    let Some(process) = asker.and_then(|(_, replica)| replica.process.as_ref()) else { return };
    let Controller { env, ip: me, .. } = process.controller.clone();
    process.runtime.spawn(async move {
        let FrameIds { cluster, epoch, source, target, term } = ids;
        let vote = VoteRequest::new(Vote { term, node: source, is_committed: false }, None);
        let request = Request::Raft(Address { cluster, epoch, source, target }, RaftRequest::Vote(vote));
        let mut link = Link::new(Arc::new(SimNetwork { ip: me, env: env.clone() }), SocketAddr::new(ip, PORT));
        if let Ok(Response::Raft(_)) = link.call(&request, LIMIT).await {
            env.lock().record(EventKind::AnsweredForAnother { n, target });
        }
    });
}
