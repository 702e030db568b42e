//! Reports when this node's leadership begins and ends.
//!
//! Leader work starts only after this node has applied an entry of its own term: then its ledger has everything that
//! earlier leaders committed. It also waits until the cluster has the newest format, so it never uses older rules.

use std::sync::Arc;
use std::time::Duration;

use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::raft::ledger::PROPOSE_LIMIT;
use crate::raft::running::Running;
use delivery::ports::Leadership;
use domain::format::Format;
use domain::ids::{BootId, Term};
use domain::ledger::{Command, Proposer};

/// A leader that hands over refuses each proposal at once, so the next attempt must wait.
const UPGRADE_RETRY: Duration = Duration::from_millis(100);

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
            if running.format() < Format::NEWEST {
                upgrade(&running).await;
                continue;
            }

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

/// It need not ask the members first, because replicas connect only if both know the newest format.
async fn upgrade(running: &Running) {
    let format = Format::NEWEST;

    match timeout(PROPOSE_LIMIT, running.propose(Command::Upgrade(format))).await {
        Ok(Ok(_)) => tracing::info!(%format, "the Raft group now has the newest format"),
        Ok(Err(cause)) => {
            tracing::debug!(cause = cause.to_string(), "cannot upgrade the Raft group's format");
            sleep(UPGRADE_RETRY).await;
        }
        Err(_) => tracing::info!("cannot upgrade the Raft group's format: a majority does not answer in time"),
    }
}
