//! The messages in frames.
//!
//! Postcard encodes variants and fields by their order, so it must not change. A change that the last release cannot
//! read needs a new [`domain::format::Format`]. Only [`Request::Raft`] reaches openraft.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::raft::format::{
    AppendRequest, AppendResponse, SnapshotMeta, TransferRequest, Vote, VoteRequest, VoteResponse,
};
use domain::ids::{ClusterId, Epoch, NodeId};
use domain::ledger::{Command, Reply};
use domain::membership::Member;
use domain::peers::{Answer, Probe};

/// The sender and the receiver of a frame. If the receiver does not match, it closes the connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Address {
    pub cluster: ClusterId,
    /// How many times the cluster was formed again.
    pub epoch: Epoch,
    pub source: NodeId,
    /// The receiver that the sender expects. Another node may have its address by now.
    pub target: NodeId,
}

#[derive(Debug, Serialize, Deserialize)]
pub enum Request {
    Raft(Address, RaftRequest),
    /// Between members of one cluster, besides Raft.
    Member(Address, MemberRequest),
    /// Asks a node for its identity and its cluster. Allowed to every node with the identity for peers.
    Probe(Probe),
}

#[derive(Debug, Serialize, Deserialize)]
pub enum RaftRequest {
    Append(AppendRequest),
    Vote(VoteRequest),
    /// Asks whether the node would vote for the sender.
    PreVote(VoteRequest),
    /// A snapshot. Its content follows in separate frames.
    Snapshot {
        vote: Vote,
        meta: SnapshotMeta,
        bytes: u64,
    },
    Transfer(TransferRequest),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum MemberRequest {
    /// Asks to become a member, or updates this member's address.
    Present(Member),
    /// A fact about an attempt, to be committed by the leader.
    Forward(Command),
    /// The sender leaves for good. It repeats this until the answer is [`MemberResponse::Done`].
    Leave,
    /// The sender is about to stop, and accepts no leadership.
    Stops,
    /// An operator's query.
    Query(String),
}

#[derive(Debug, Serialize, Deserialize)]
pub enum Response {
    Raft(Box<RaftResponse>),
    Member(MemberResponse),
    Probe(Answer),
    /// The sender is not in the configuration. It has to present itself to the leader.
    NotMember {
        cluster: ClusterId,
        committed: u64,
    },
    /// The request was for another cluster, epoch or node. The connection is closed.
    Misdirected {
        node: NodeId,
        cluster: Option<(ClusterId, Epoch)>,
    },
    /// The node cannot handle the request now.
    Unable(String),
}

#[derive(Debug, Serialize, Deserialize)]
pub enum RaftResponse {
    Append(AppendResponse),
    /// The answer to [`RaftRequest::Vote`] and [`RaftRequest::PreVote`].
    Vote(VoteResponse),
    /// The vote of the receiver.
    Snapshot(Vote),
    /// An error is the reason why the node does not take over.
    Transfer(Result<(), String>),
}

#[derive(Debug, Serialize, Deserialize)]
pub enum MemberResponse {
    /// For [`MemberRequest::Leave`] this means that the sender has no vote any more.
    Done,
    Applied(Reply),
    /// Only the leader can handle the request.
    NotLeader(Option<(NodeId, IpAddr)>),
    /// The request was recorded, but is not done yet.
    Later,
    /// The answer to [`MemberRequest::Query`], or why there is none.
    Answer(Result<String, String>),
}
