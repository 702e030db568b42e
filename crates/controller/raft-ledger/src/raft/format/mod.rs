//! Raft's values, as replicas store and send them.
//!
//! Postcard encodes variants and fields by their order, so it must not change. No type of a library is part of a
//! format: openraft is built without `serde`, and `convert.rs` translates its types.

mod convert;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Deserializer, Serialize};

use domain::format::Format;
use domain::ids::{NodeId, Term};
use domain::ledger::Command;
use domain::membership::Member;
pub use domain::peers::LogId;

pub(super) use self::convert::{from_log_id, to_log_id};

/// The node that a replica has chosen in a term.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vote {
    pub term: Term,
    #[serde(with = "always_some")]
    pub node: NodeId,
    /// A majority has chosen the same node, so it leads.
    pub is_committed: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    pub log_id: LogId,
    pub payload: Payload,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Payload {
    /// The first entry of each leader.
    Blank,
    Command(Command),
    Membership(Membership),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Membership {
    /// There are two sets during a change, and the old one is first.
    pub voters: Vec<BTreeSet<NodeId>>,
    /// The voters and the learners.
    pub members: BTreeMap<NodeId, Member>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotMeta {
    pub last_log_id: Option<LogId>,
    pub membership_log_id: Option<LogId>,
    pub membership: Membership,
    /// It is always empty, but it is part of the format.
    unused_id: String,
}

/// Replicates entries. Without entries, it is a heartbeat.
#[derive(Debug, Serialize, Deserialize)]
pub struct AppendRequest {
    pub vote: Vote,
    pub previous_log_id: Option<LogId>,
    pub entries: Vec<Entry>,
    pub committed: Option<LogId>,
}

#[derive(Debug, Serialize, Deserialize)]
pub enum AppendResponse {
    Success,
    /// The follower has the entries up to this one. No replica sends it.
    PartialSuccess(Option<LogId>),
    /// The follower lacks the previous entry.
    Conflict,
    HigherVote(Vote),
}

#[derive(Debug, Serialize, Deserialize)]
pub struct VoteRequest {
    pub vote: Vote,
    pub last_log_id: Option<LogId>,
    /// A leader has asked for this election, and has given up its lease.
    pub is_handover: bool,
    /// That leader. The frame of an ordinary election ends before this field.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "unless_absent")]
    pub handed_over_by: Option<Vote>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct VoteResponse {
    /// The voter's vote after the request.
    pub vote: Vote,
    pub is_granted: bool,
    pub last_log_id: Option<LogId>,
}

/// Tells each voter that the leader gives up its lease, and asks the successor to start an election.
#[derive(Debug, Serialize, Deserialize)]
pub struct TransferRequest {
    pub leader: Vote,
    pub successor: NodeId,
    /// The successor needs this entry.
    pub last_log_id: Option<LogId>,
}

impl Entry {
    /// The oldest format that has this entry.
    pub fn format(&self) -> Format {
        match &self.payload {
            Payload::Command(command) => command.format(),
            Payload::Blank | Payload::Membership(_) => Format::V1,
        }
    }
}

impl VoteRequest {
    /// An ordinary election.
    pub fn new(vote: Vote, last_log_id: Option<LogId>) -> Self {
        Self { vote, last_log_id, is_handover: false, handed_over_by: None }
    }
}

/// Postcard has no optional fields: it fails at the end of its input.
#[expect(clippy::unnecessary_wraps, reason = "serde expects a result")]
fn unless_absent<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Vote>, D::Error> {
    Ok(Option::deserialize(deserializer).unwrap_or_default())
}

/// The format has an option here, which is never empty.
mod always_some {
    use serde::de::Error as _;
    use serde::{Deserialize, Deserializer, Serializer};

    use domain::ids::NodeId;

    #[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
    pub(super) fn serialize<S: Serializer>(node: &NodeId, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_some(node)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<NodeId, D::Error> {
        Option::deserialize(deserializer)?.ok_or_else(|| D::Error::custom("a vote names no node"))
    }
}
