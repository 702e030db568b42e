//! Reports when this node's leadership begins and ends.
//!
//! Leader work starts only after this node has applied an entry of its own term: then its ledger has everything that
//! earlier leaders committed.

use std::sync::Arc;

use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use tokio::sync::mpsc;
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::raft::running::Running;
use delivery::ports::Leadership;
use domain::ids::{BootId, Term};
use domain::ledger::Proposer;

/// Sends each leadership of this node, until Raft stops. The token of a leadership is cancelled when it ends, also when
/// this future is dropped: a node that starts over may have led until then.
pub(crate) async fn run(running: Arc<Running>, boot: BootId, leaderships: mpsc::Sender<Leadership>) {
    let mut metrics = running.raft.metrics();
    let mut current: Option<(Term, DropGuard)> = None;
    loop {
        let leads_in = {
            let seen = metrics.borrow_watched();
            (seen.running_state.is_ok() && seen.state == ServerState::Leader).then_some(Term(seen.current_term))
        };
        if let Some((term, _ends)) = current.take_if(|(term, _)| Some(*term) != leads_in) {
            tracing::info!(term = term.0, "this replica is no longer the leader");
        }

        if let (Some(term), None) = (leads_in, &current)
            && running.applied_term() == Some(term)
        {
            tracing::info!(term = term.0, "this replica leads");
            let leadership = Leadership { author: Proposer { term, boot }, ended: CancellationToken::new() };
            current = Some((term, leadership.ended.clone().drop_guard()));
            if leaderships.send(leadership).await.is_err() {
                break;
            }
        }

        if metrics.changed().await.is_err() {
            break;
        }
    }
}
