//! `status` and `explain` between replicas: a follower asks the leader, which knows most.
//!
//! Only these two commands, which change nothing, cross the network. The leader never passes a query on.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use super::Replica;
use domain::pod_name::PodName;
use raft_ledger::raft::queries::Query;
use util::causes::with_causes;

/// The leader needs up to a second for the names of the replicas' pods.
const STATUS_TIMEOUT: Duration = Duration::from_secs(3);

/// The leader reads the pod from the API server. The rest of the control socket's limit is for the follower's own
/// answer.
const EXPLAIN_TIMEOUT: Duration = Duration::from_secs(15);

/// Each query causes a few requests to the API server.
const QUERIES_AT_ONCE: usize = 4;

/// Queries and answers are JSON, so that versions with different fields understand each other.
#[derive(Serialize, Deserialize)]
#[serde(tag = "command", rename_all = "camelCase")]
pub(super) enum LeaderQuery {
    Status,
    Explain { pod: PodName },
}

impl LeaderQuery {
    fn timeout(&self) -> Duration {
        match self {
            Self::Status => STATUS_TIMEOUT,
            Self::Explain { .. } => EXPLAIN_TIMEOUT,
        }
    }
}

impl Replica {
    /// The leader's answer, or why there is none. `None` if this replica leads, or knows no leader.
    pub(super) async fn ask_leader<T: DeserializeOwned>(&self, query: &LeaderQuery) -> Option<Result<T, String>> {
        let answer = self.handle.query_leader(serde_json::to_string(query).ok()?, query.timeout()).await?;
        Some(answer.map_err(|error| with_causes(&error)).and_then(|answer| {
            serde_json::from_str(&answer).map_err(|error| format!("the leader's answer is invalid: {error}"))
        }))
    }

    /// Answers the queries of followers. Never returns.
    pub(super) async fn answer_followers(self: Arc<Self>) {
        let mut queries = self.handle.queries();
        let queries = futures::stream::poll_fn(|cx| queries.poll_recv(cx));
        queries.for_each_concurrent(QUERIES_AT_ONCE, |query| self.answer(query)).await;
    }

    async fn answer(&self, Query { text, answer }: Query) {
        let Ok(query) = serde_json::from_str::<LeaderQuery>(&text) else { return };
        let json = async {
            match &query {
                LeaderQuery::Status => serde_json::to_string(&self.own_status().await),
                LeaderQuery::Explain { pod } => serde_json::to_string(&self.own_explanation(pod).await),
            }
        };
        if let Ok(Ok(json)) = timeout(query.timeout(), json).await {
            let _ = answer.send(json);
        }
    }
}
