//! How the program receives and sends the queries of operators.

use std::time::Duration;

use tokio::sync::mpsc;

use super::Handle;
use crate::raft::queries::{self, Query, QueryError};

impl Handle {
    /// The queries that this node gets while it leads. The caller limits the time of each.
    pub fn queries(&self) -> mpsc::Receiver<Query> {
        self.responder.queries.open_inbox()
    }

    /// Asks the leader, and waits at most `limit`. `None` if this node leads, or knows no leader.
    pub async fn query_leader(&self, text: String, limit: Duration) -> Option<Result<String, QueryError>> {
        let running = self.ledger.running().filter(|running| !running.is_leader() && running.leader().is_some())?;
        Some(queries::ask(&running, text, limit).await)
    }
}
