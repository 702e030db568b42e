//! Translates between our formats and openraft's types.
//!
//! Each pattern names all fields, so a new field of openraft fails to compile until we decide about it.

use std::io;

use openraft::vote::leader_id_std::{CommittedLeaderId, LeaderId};
use openraft::{EntryPayload, raft};

use super::{
    AppendRequest, AppendResponse, Entry, LogId, Membership, Payload, SnapshotMeta, TransferRequest, Vote, VoteRequest,
    VoteResponse,
};
use crate::raft::types::{self, TypeConfig};
use domain::ids::Term;
use domain::ledger::Command;

impl From<types::Vote> for Vote {
    fn from(vote: types::Vote) -> Self {
        let types::Vote { leader_id: LeaderId { term, voted_for }, committed } = vote;

        Self { term: Term(term), node: voted_for, is_committed: committed }
    }
}

impl From<Vote> for types::Vote {
    fn from(vote: Vote) -> Self {
        Self { leader_id: LeaderId { term: vote.term.0, voted_for: vote.node }, committed: vote.is_committed }
    }
}

/// A function, because both types belong to other crates.
pub(in crate::raft) fn from_log_id(log_id: types::LogId) -> LogId {
    let types::LogId { leader_id: CommittedLeaderId { term }, index } = log_id;

    LogId { term: Term(term), index }
}

pub(in crate::raft) fn to_log_id(log_id: LogId) -> types::LogId {
    types::LogId { leader_id: CommittedLeaderId { term: log_id.term.0 }, index: log_id.index }
}

impl From<&types::Membership> for Membership {
    fn from(membership: &types::Membership) -> Self {
        let members = membership.nodes().map(|(node, member)| (*node, member.clone())).collect();

        Self { voters: membership.get_joint_config().clone(), members }
    }
}

impl TryFrom<Membership> for types::Membership {
    type Error = io::Error;

    fn try_from(membership: Membership) -> io::Result<Self> {
        Self::new(membership.voters, membership.members)
            .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, format!("an invalid configuration: {error}")))
    }
}

impl From<types::Entry> for Entry {
    fn from(entry: types::Entry) -> Self {
        let types::Entry { log_id, payload } = entry;
        let payload = match payload {
            EntryPayload::Blank => Payload::Blank,
            EntryPayload::Normal(command) => Payload::Command(command),
            EntryPayload::Membership(membership) => Payload::Membership(Membership::from(&membership)),
        };

        Self { log_id: from_log_id(log_id), payload }
    }
}

// The compiler does not see through the alias `types::Entry` here.
impl TryFrom<Entry> for openraft::Entry<CommittedLeaderId<u64>, EntryPayload<Command, types::Membership>> {
    type Error = io::Error;

    fn try_from(entry: Entry) -> io::Result<Self> {
        let payload = match entry.payload {
            Payload::Blank => EntryPayload::Blank,
            Payload::Command(command) => EntryPayload::Normal(command),
            Payload::Membership(membership) => EntryPayload::Membership(membership.try_into()?),
        };

        Ok(Self { log_id: to_log_id(entry.log_id), payload })
    }
}

impl From<&types::SnapshotMeta> for SnapshotMeta {
    fn from(meta: &types::SnapshotMeta) -> Self {
        let types::SnapshotMeta { last_log_id, last_membership } = meta;

        Self {
            last_log_id: last_log_id.map(from_log_id),
            membership_log_id: last_membership.log_id().map(from_log_id),
            membership: last_membership.membership().into(),
            unused_id: String::new(),
        }
    }
}

impl TryFrom<SnapshotMeta> for types::SnapshotMeta {
    type Error = io::Error;

    fn try_from(meta: SnapshotMeta) -> io::Result<Self> {
        let log_id = meta.membership_log_id.map(to_log_id);
        let last_membership = types::StoredMembership::new(log_id, meta.membership.try_into()?);

        Ok(Self { last_log_id: meta.last_log_id.map(to_log_id), last_membership })
    }
}

impl From<raft::AppendEntriesRequest<TypeConfig>> for AppendRequest {
    fn from(request: raft::AppendEntriesRequest<TypeConfig>) -> Self {
        let raft::AppendEntriesRequest { vote, prev_log_id, entries, leader_commit } = request;

        Self {
            vote: vote.into(),
            previous_log_id: prev_log_id.map(from_log_id),
            entries: entries.into_iter().map(Entry::from).collect(),
            committed: leader_commit.map(from_log_id),
        }
    }
}

impl TryFrom<AppendRequest> for raft::AppendEntriesRequest<TypeConfig> {
    type Error = io::Error;

    fn try_from(request: AppendRequest) -> io::Result<Self> {
        Ok(Self {
            vote: request.vote.into(),
            prev_log_id: request.previous_log_id.map(to_log_id),
            entries: request.entries.into_iter().map(types::Entry::try_from).collect::<io::Result<_>>()?,
            leader_commit: request.committed.map(to_log_id),
        })
    }
}

impl From<raft::AppendResult<TypeConfig>> for AppendResponse {
    fn from(result: raft::AppendResult<TypeConfig>) -> Self {
        match result {
            // A follower accepts all entries of a request, or none.
            Ok(_) => Self::Success,
            // The format has no room for the hint. Without it, the leader needs a few more requests.
            Err(raft::AppendError::Conflict { log_id: _, hint: _ }) => Self::Conflict,
            Err(raft::AppendError::HigherVote(vote)) => Self::HigherVote(vote.into()),
        }
    }
}

impl AppendResponse {
    /// The two entries are those of the request. Returns `None` if this cannot be its response.
    pub(in crate::raft) fn into_result(
        self,
        previous: Option<types::LogId>,
        last: Option<types::LogId>,
    ) -> Option<raft::AppendResult<TypeConfig>> {
        match self {
            Self::Success => Some(Ok(last)),
            Self::PartialSuccess(_) => None,
            Self::Conflict => Some(Err(raft::AppendError::Conflict { log_id: previous?, hint: None })),
            Self::HigherVote(vote) => Some(Err(raft::AppendError::HigherVote(vote.into()))),
        }
    }
}

impl From<raft::VoteRequest<TypeConfig>> for VoteRequest {
    fn from(request: raft::VoteRequest<TypeConfig>) -> Self {
        let raft::VoteRequest { vote, last_log_id, leadership_transfer_from } = request;

        Self {
            vote: vote.into(),
            last_log_id: last_log_id.map(from_log_id),
            is_handover: leadership_transfer_from.is_some(),
            handed_over_by: leadership_transfer_from.map(Vote::from),
        }
    }
}

impl From<VoteRequest> for raft::VoteRequest<TypeConfig> {
    fn from(request: VoteRequest) -> Self {
        Self {
            vote: request.vote.into(),
            last_log_id: request.last_log_id.map(to_log_id),
            leadership_transfer_from: request.handed_over_by.map(types::Vote::from),
        }
    }
}

impl From<raft::VoteResponse<TypeConfig>> for VoteResponse {
    fn from(response: raft::VoteResponse<TypeConfig>) -> Self {
        let raft::VoteResponse { vote, vote_granted, last_log_id } = response;

        Self { vote: vote.into(), is_granted: vote_granted, last_log_id: last_log_id.map(from_log_id) }
    }
}

impl From<VoteResponse> for raft::VoteResponse<TypeConfig> {
    fn from(response: VoteResponse) -> Self {
        Self {
            vote: response.vote.into(),
            vote_granted: response.is_granted,
            last_log_id: response.last_log_id.map(to_log_id),
        }
    }
}

impl From<raft::TransferLeaderRequest<TypeConfig>> for TransferRequest {
    fn from(request: raft::TransferLeaderRequest<TypeConfig>) -> Self {
        Self {
            leader: (*request.from_leader()).into(),
            successor: *request.to_node_id(),
            last_log_id: request.last_log_id().copied().map(from_log_id),
        }
    }
}

impl From<TransferRequest> for raft::TransferLeaderRequest<TypeConfig> {
    fn from(request: TransferRequest) -> Self {
        Self::new(request.leader.into(), request.successor, request.last_log_id.map(to_log_id))
    }
}
