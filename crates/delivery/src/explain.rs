//! Answers the queries of `explain` about the leader's work on one pod.
//!
//! A query is sent to the service's loop, which answers from memory and is never blocked by it.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, timeout};

use super::service::Service;
use super::tracked_pods::{Conflict, Stage};
use domain::explain::{AddressTaken, Stage as Seen, Work};
use domain::ids::PodUid;

/// The control socket serves few clients, and each sends one query.
const MAX_QUERIES: usize = 8;

/// The loop answers within milliseconds, unless it has ended.
const ANSWER_LIMIT: Duration = Duration::from_secs(2);

/// Sends queries to the current leadership of this replica. Clones share it.
#[derive(Clone, Default)]
pub struct Queries(Arc<Mutex<Option<mpsc::Sender<Query>>>>);

pub struct QueryReceiver(mpsc::Receiver<Query>);

pub(super) struct Query {
    pod: PodUid,
    answer: oneshot::Sender<Option<Work>>,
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

impl Service {
    #[must_use]
    pub fn with_queries(mut self, queries: QueryReceiver) -> Self {
        self.queries = Some(queries);
        self
    }

    pub(super) fn answer(&self, Query { pod, answer }: Query) {
        // The client may have given up.
        let _ = answer.send(self.describe(&pod));
    }

    fn describe(&self, uid: &PodUid) -> Option<Work> {
        let tracked = self.pods.by_uid.get(uid)?;
        let now = Instant::now();
        let instance = tracked.instance.as_ref();
        let waits = instance.filter(|instance| instance.stage == Stage::Waiting);
        let progress = instance.and_then(|instance| instance.progress.as_ref());
        let breaker = waits.and_then(|instance| self.ctx.breakers().blocked(&instance.role, now));
        Some(Work {
            stage: instance.map(|instance| match instance.stage {
                Stage::Waiting => Seen::Waiting,
                Stage::Settled(_) => Seen::Settled,
                Stage::Closed => Seen::Closed,
            }),
            in_progress: tracked.has_worker,
            next: self.scheduler.due(uid).map(|due| due.saturating_duration_since(now)),
            seen_for: instance.map(|instance| now.duration_since(instance.seen_at)),
            dial_failures: progress.map_or(0, |progress| progress.dial_failures),
            attempt_failures: progress.map_or(0, |progress| progress.attempt_failures),
            crashes: tracked.crashes,
            gate: breaker.map(|(why, until)| (why, until.saturating_duration_since(now))),
            wrong_pod: progress.is_some_and(|progress| progress.wrong_pod),
            limit: waits.and_then(|instance| instance.delay).map(|delay| delay.limit),
            address: waits.filter(|_| !tracked.has_worker).and_then(|_| self.pods.conflict(&tracked.pod)).map(
                |conflict| match conflict {
                    Conflict::Shared(ip) => AddressTaken::Shared(ip.to_string()),
                    Conflict::Busy => AddressTaken::Busy,
                },
            ),
        })
    }
}

#[cfg(test)]
mod tests;
