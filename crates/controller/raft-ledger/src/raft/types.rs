//! openraft's types, as this cluster uses them. What is stored or sent has a type of [`super::format`].

use openraft::impls::leader_id_std::LeaderId;
use openraft_rt::deterministic_rng::DeterministicRng;
use openraft_rt_tokio::TokioRuntime;

use domain::ids::{NodeId, Term};
use domain::ledger::{Command, Reply};
use domain::membership::Member;

/// The runtime for openraft. Its random numbers (election timeouts) come from the node's seed, so that a simulation can
/// be repeated.
pub(super) type Runtime = DeterministicRng<TokioRuntime>;

openraft::declare_raft_types!(
    /// FENCING: standard Raft with one leader per term, so a term identifies a leadership. openraft's default allows
    /// several, and a delayed vote could then elect a second one.
    pub TypeConfig:
        D = Command,
        R = Reply,
        NodeId = NodeId,
        Node = Member,
        LeaderId = LeaderId<u64, NodeId>,
        AsyncRuntime = Runtime,
);

pub(super) type Entry = openraft::alias::EntryOf<TypeConfig>;
pub(super) type LogId = openraft::alias::LogIdOf<TypeConfig>;
pub(super) type Vote = openraft::alias::VoteOf<TypeConfig>;
pub(super) type Membership = openraft::Membership<NodeId, Member>;
pub(super) type StoredMembership = openraft::alias::StoredMembershipOf<TypeConfig>;
pub(super) type SnapshotMeta = openraft::alias::SnapshotMetaOf<TypeConfig>;
/// The data is the encoded ledger.
pub(super) type Snapshot = openraft::alias::SnapshotOf<TypeConfig, Vec<u8>>;
pub(super) type RaftMetrics = openraft::RaftMetrics<TypeConfig>;

/// The term in which the entry was proposed.
pub(super) fn term_of(log_id: &LogId) -> Term {
    Term(log_id.committed_leader_id().term)
}
