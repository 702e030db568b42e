//! Stopping a replica: it hands over the leadership, and leaves the configuration if its storage is deleted with the
//! pod.
//!
//! Elections stay enabled: if the other voters' logs are behind, only this node can win. It then hands over again.

use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep, timeout};

use crate::raft::ledger::RaftLedger;
use crate::raft::rpc::message::{MemberRequest, MemberResponse};
use crate::raft::running::{Intent, Running};
use crate::raft::types::LogId;
use domain::handover::{Successor, TRANSFER_WAIT, successors};
use domain::ids::NodeId;
use util::causes::with_causes;

/// A demotion takes a few round trips. A pod has 30 s to stop, of which pushes may have used 10.
const LEAVE_LIMIT: Duration = Duration::from_secs(8);

/// The interval of requests to a leader that may be changing, or that is removing this node's vote.
const ASK_AGAIN: Duration = Duration::from_millis(200);

/// Asks the leader to remove this node, and waits until it has no vote. A node without a vote asks too, or it might get
/// one after it has gone. After a time limit it stops waiting: the others will notice that it is gone.
pub(crate) async fn leave(ledger: &RaftLedger, formed_again_at: &Mutex<Option<Instant>>) {
    let left = async {
        loop {
            // Raft starts again if this node forms the cluster again meanwhile.
            let running = ledger.running();

            // The last member, also when all stop at once, has no other node to leave the ledger to. But a survivor is
            // alone only until the new replicas have joined it.
            let is_alone = running.as_ref().is_none_or(|running| !running.has_other_member());
            let expects_others = formed_again_at.lock().is_some_and(|at| at.elapsed() < LEAVE_LIMIT);
            if is_alone && !expects_others {
                return;
            }

            if let Some(running) = running
                && running.request_leave().await
            {
                tracing::info!("this replica has left its Raft group");
                return;
            }

            sleep(ASK_AGAIN).await;
        }
    };

    if timeout(LEAVE_LIMIT, left).await.is_err() {
        tracing::warn!(
            "stopped while still a member: the other replicas remove this one once they know that it is gone"
        );
    }
}

impl Running {
    /// Hands over to the most caught-up voter, or to the next one if that fails. Does nothing if no voter can take
    /// over.
    pub(crate) async fn hand_over(&self) {
        for successor in self.successors() {
            let Some(term) = self.leads_in() else { return };
            tracing::info!(%successor, "handing over the leadership");

            // FENCING: give up the lease before the successor can learn of the transfer.
            self.give_up_lease(term);

            if self.raft.trigger().transfer_leader(successor).await.is_err() {
                return;
            }

            let mut metrics = self.raft.metrics();
            let handed = async {
                while self.is_leader() {
                    if metrics.changed().await.is_err() {
                        return;
                    }
                }
            };

            if timeout(TRANSFER_WAIT, handed).await.is_ok() {
                return;
            }
        }
    }

    /// Once this node is stopping, hands over every leadership that it still has or gets.
    pub(crate) async fn hand_over_while_stopping(&self) -> ! {
        self.stops.cancelled().await;
        loop {
            // The caller that stops this node makes the first attempt itself.
            sleep(ASK_AGAIN).await;
            if self.leads_in().is_some_and(|term| !self.has_handed_over(term)) {
                self.hand_over().await;
            }
        }
    }

    /// The other voters that can take over, the most caught-up first.
    pub(crate) fn successors(&self) -> Vec<NodeId> {
        let metrics = self.metrics();
        let progress = self.progress();

        let stopping = self.nodes_with_intent(Intent::Stops);
        let voters = metrics.membership_config.membership().voter_ids();
        let others = voters.filter(|voter| *voter != self.identity.node).filter_map(|node| {
            let seen = progress.get(&node).filter(|seen| seen.caught_up)?;
            let matched = metrics.replication.as_ref()?.get(&node)?.as_ref().map_or(0, LogId::index);
            Some(Successor { node, matched, silent_for: seen.silent_for, leaving: stopping.contains(&node) })
        });
        successors(others.collect(), self.alive_within)
    }

    fn has_other_member(&self) -> bool {
        self.configuration().members.keys().any(|node| *node != self.identity.node)
    }

    async fn request_leave(&self) -> bool {
        if self.is_leader() {
            return self.may_leave(self.identity.node);
        }

        match self.ask_leader(MemberRequest::Leave).await {
            Ok(response) => matches!(response, MemberResponse::Done),
            Err(error) => {
                tracing::debug!(cause = with_causes(&error), "cannot ask the leader to remove this replica");
                false
            }
        }
    }

    /// Records that `node` is leaving for good. Returns whether it may go: it has no vote, and will get none.
    pub(crate) fn may_leave(&self, node: NodeId) -> bool {
        // A change that was decided before this was recorded shows only at the next request.
        let noted = self.note_intent(node, Intent::Leaves).is_none_or(|before| before == Intent::Leaves);
        noted && !self.has_vote(node)
    }

    /// Whether `node` has a vote in the newest or in the last committed configuration.
    fn has_vote(&self, node: NodeId) -> bool {
        let metrics = self.metrics();
        let configurations = [&metrics.membership_config, &metrics.committed_membership_config];
        configurations.iter().any(|one| one.membership().voter_ids().any(|voter| voter == node))
    }

    /// Whether this node is a voter in the newest configuration that it knows.
    pub(crate) fn is_voter(&self) -> bool {
        self.metrics().membership_config.membership().voter_ids().any(|voter| voter == self.identity.node)
    }
}
