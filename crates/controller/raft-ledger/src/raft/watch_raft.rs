//! Follows Raft's configuration until Raft stops.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use openraft::async_runtime::WatchReceiver;

use super::running::Running;

/// Records that this node is a voter, and the members' addresses. Returns the cause when Raft stops.
pub(super) async fn watch_raft(running: Arc<Running>, store: crate::store::Store) -> String {
    // On a leader, these do not change with each entry, unlike the full metrics.
    let mut metrics = running.raft.server_metrics();
    let mut noted = None;
    loop {
        let votes = {
            let seen = metrics.borrow_watched();
            let membership = seen.membership_config.membership();

            if *seen.membership_config.log_id() != noted {
                running.update_addresses(&seen.membership_config);
                noted = *seen.membership_config.log_id();
            }

            membership.voter_ids().any(|voter| voter == running.identity.node)
        };

        if votes
            && !running.ever_voter.load(Ordering::Relaxed)
            && let Err(error) = running.mark_as_voter(&store).await
        {
            return error.to_string();
        }

        if metrics.changed().await.is_err() {
            let end = running.metrics().running_state;
            return end.err().map_or_else(|| "Raft has stopped".to_owned(), |fatal| fatal.to_string());
        }
    }
}
