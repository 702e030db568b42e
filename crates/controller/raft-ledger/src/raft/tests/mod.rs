//! Whole nodes in one process, on an in-memory network with paused time.

mod clusters;
mod elections;
pub(super) mod formats;
mod handover_votes;
mod queries;
mod refusals;
mod released_storage;
mod returns;
mod simulation;
mod stopping;
mod suite;
mod upgrades;

use openraft::EntryPayload;
use openraft::impls::leader_id_std::LeaderId;
use openraft::vote::RaftLeaderId;

use super::types::{Entry, LogId};
use domain::ids::NodeId;

/// The id of entry `index` in term 1.
pub(super) fn log_id(index: u64) -> LogId {
    LogId::new(LeaderId::new(1, NodeId(1)).to_committed(), index)
}

/// An entry without a command.
pub(super) fn blank(index: u64) -> Entry {
    Entry { log_id: log_id(index), payload: EntryPayload::Blank }
}
