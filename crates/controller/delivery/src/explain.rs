//! Answers the queries of `explain` about the leader's work on one pod.
//!
//! A query is sent to the service's loop, which answers from memory and is never blocked by it.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use domain::ids::PodUid;
use domain::work::Work;

/// The control socket serves few clients, and each sends one query.
const MAX_QUERIES: usize = 8;

/// The loop answers within milliseconds, unless it has ended.
const ANSWER_LIMIT: Duration = Duration::from_secs(2);

/// Sends queries to the current leadership of this replica. Clones share it.
#[derive(Clone, Default)]
pub struct Queries(Arc<Mutex<Option<mpsc::Sender<Query>>>>);

pub struct QueryReceiver(mpsc::Receiver<Query>);

pub(super) struct Query {
    pub(super) pod: PodUid,
    pub(super) answer: oneshot::Sender<Option<Work>>,
}

impl Queries {
    /// Directs all further queries to the returned receiver.
    pub fn open(&self) -> QueryReceiver {
        let (queries, taken) = mpsc::channel(MAX_QUERIES);
        *self.0.lock() = Some(queries);
        QueryReceiver(taken)
    }

    /// What this replica's leadership knows of a pod. `None` if it knows nothing, or if another replica leads.
    pub async fn ask(&self, pod: &PodUid) -> Option<Work> {
        let queries = self.0.lock().clone()?;
        let (answer, answered) = oneshot::channel();
        let query = Query { pod: pod.clone(), answer };
        let asked = async {
            queries.send(query).await.ok()?;
            answered.await.ok().flatten()
        };
        timeout(ANSWER_LIMIT, asked).await.ok().flatten()
    }
}

/// Never completes without a receiver.
pub(super) async fn next(queries: &mut Option<QueryReceiver>) -> Option<Query> {
    match queries {
        Some(queries) => queries.0.recv().await,
        None => pending().await,
    }
}
