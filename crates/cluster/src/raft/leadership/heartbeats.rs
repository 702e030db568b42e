//! Answers heartbeats while a slow disk syncs later entries.
//!
//! The pinned openraft answers a heartbeat only when everything before it is synced. So slow disks on a majority would
//! cost the leader its lease. An early answer must promise nothing that is not durable.

use std::future::pending;
use std::time::Duration;

use openraft::Raft;
use openraft::error::RaftError;
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse};
use openraft::type_config::TypeConfigExt;
use openraft::type_config::alias::InstantOf;
use parking_lot::Mutex;
use tokio::time::sleep;

use crate::raft::storage::state_machine::Machine;
use crate::raft::types::{LogId, TypeConfig, Vote};

/// With a healthy disk, openraft answers within this time.
const ANSWER_AFTER: Duration = Duration::from_millis(10);

/// The leader's vote and the last entry that openraft has acknowledged to it. Both are on disk.
#[derive(Default)]
pub(crate) struct Acknowledged(Mutex<Option<(Vote, Option<LogId>)>>);

impl Acknowledged {
    /// Passes `request` to openraft, and returns its answer or an earlier one.
    pub(crate) async fn append(
        &self,
        raft: &Raft<TypeConfig, Machine>,
        request: AppendEntriesRequest<TypeConfig>,
    ) -> Result<AppendEntriesResponse<TypeConfig>, RaftError<TypeConfig>> {
        let (vote, received) = (request.vote, TypeConfig::now());
        let last = request.entries.last().map(|entry| entry.log_id).or(request.prev_log_id);
        let early = async {
            sleep(ANSWER_AFTER).await;
            if !(self.covers(vote, last) && follows(raft, vote, received).await) {
                pending::<()>().await;
            }
        };
        let response = tokio::select! {
            biased;
            response = raft.append_entries(request) => response?,
            () = early => return Ok(AppendEntriesResponse::Success),
        };
        if matches!(response, AppendEntriesResponse::Success) {
            self.record(vote, last);
        }
        Ok(response)
    }

    fn covers(&self, vote: Vote, last: Option<LogId>) -> bool {
        let acknowledged = *self.0.lock();
        acknowledged.is_some_and(|(of, synced)| of == vote && last <= synced)
    }

    fn record(&self, vote: Vote, last: Option<LogId>) {
        let mut acknowledged = self.0.lock();
        let synced = acknowledged.filter(|(of, _)| *of == vote).and_then(|(_, synced)| synced);
        *acknowledged = Some((vote, synced.max(last)));
    }
}

/// FENCING: the leader extends its lease on the answer, so openraft must have extended its own promise `since` then.
async fn follows(raft: &Raft<TypeConfig, Machine>, vote: Vote, since: InstantOf<TypeConfig>) -> bool {
    let state = raft.with_raft_state(|state| (*state.vote_ref(), state.vote_last_modified())).await;
    state.is_ok_and(|(own, heard)| own == vote && heard.is_some_and(|at| at >= since))
}

#[cfg(test)]
mod tests {
    use openraft::testing::log_id;

    use super::*;
    use domain::ids::NodeId;

    #[test]
    fn only_synced_entries_of_one_leader_are_covered() {
        let vote = |term| Vote::new_committed(term, NodeId(1));
        let entry = |index| Some(log_id::<TypeConfig>(1, NodeId(1), index));
        let acknowledged = Acknowledged::default();
        assert!(!acknowledged.covers(vote(1), None));
        acknowledged.record(vote(1), entry(7));
        acknowledged.record(vote(1), entry(5));
        assert!(acknowledged.covers(vote(1), entry(7)));
        assert!(!acknowledged.covers(vote(1), entry(8)) && !acknowledged.covers(vote(2), entry(7)));
    }
}
