//! Runs everything that waits for Kubernetes, Vault, the ledger or a pod, each in a task of its own.

use std::collections::{HashMap, HashSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::{self, JoinSet};
use tokio::time::{Instant, timeout};

use super::backlog::EndedInstance;
use crate::context::{Context, permit};
use crate::ports::ReadError;
use crate::scheduler::waiting_calls::{Caller, Turn};
use crate::scheduler::{Capacity, Task};
use crate::worker::job::{Job, Progress};
use crate::worker::{self, AttemptReport, settle};
use domain::ids::{InstanceKey, PodRef, PodUid};
use domain::pod::Pod;

/// For pushes that are in flight at shutdown. Kubernetes' grace period is 30 s.
const DRAIN_LIMIT: Duration = Duration::from_secs(10);

/// These reads settle what an earlier leader left open. They are not urgent.
const MAX_READS: usize = 4;

/// 50 reads a second. After a crash in a burst, a new leader has thousands to make while the API server is busy.
const READ_PAUSE: Duration = Duration::from_millis(20);

const LOAD_INTERVAL: Duration = Duration::from_millis(250);

/// What a pod uses its turn for.
pub(super) enum Start {
    Attempt(Job, Box<Progress>),
    /// Dials an init container that accepted a push but is still reported running.
    LivenessCheck(Arc<Pod>, InstanceKey),
}

pub(super) enum Report {
    Attempted { job: Job, task: Task, progress: Box<Progress>, report: AttemptReport },
    Panicked { uid: PodUid, addresses: Vec<IpAddr> },
    Read { uid: PodUid, found: Result<Option<Pod>, ReadError> },
    LivenessChecked { key: InstanceKey, answers: bool },
    Called { task: Task, asked: bool },
    Nothing,
}

pub(super) struct Workers {
    ctx: Arc<Context>,
    tasks: JoinSet<Report>,
    /// The pod and the addresses of each running attempt: a worker that panics sends no report.
    attempts: HashMap<task::Id, (PodUid, Vec<IpAddr>)>,
    readers: HashSet<task::Id>,
    next_read: Instant,
    load_reported_at: Instant,
}

impl Workers {
    pub(super) fn new(ctx: Arc<Context>) -> Self {
        let now = Instant::now();
        let attempts = HashMap::new();
        let readers = HashSet::new();
        Self { ctx, tasks: JoinSet::new(), attempts, readers, next_read: now, load_reported_at: now }
    }

    pub(super) fn capacity(&self) -> Capacity {
        match (self.ctx.before_push.are_full(), self.ctx.in_flight.are_full()) {
            (true, _) => Capacity::Busy,
            (false, true) => Capacity::InFlight,
            (false, false) => Capacity::Free,
        }
    }

    pub(super) fn start(&mut self, start: Start, task: Task) {
        let ctx = self.ctx.clone();
        let before_push = self.ctx.before_push.acquire();
        match start {
            Start::Attempt(job, mut progress) => {
                let in_flight = ctx.in_flight.acquire();
                let reserved = (job.pod.uid.clone(), job.addresses.clone());

                let worker = self.tasks.spawn(async move {
                    let report = worker::attempt(&ctx, &job, &mut progress, before_push, None).await;
                    drop(in_flight);
                    Report::Attempted { job, task, progress, report }
                });
                self.attempts.insert(worker.id(), reserved);
            }
            Start::LivenessCheck(pod, key) => {
                self.tasks.spawn(async move {
                    let _permit = permit(&ctx.dials).await;
                    let dialled = ctx.ports.pod_client.dial(&pod.ips).await;
                    let answers =
                        dialled.is_ok_and(|to| to.proof().check(&pod.reference, &pod.service_account, false).is_ok());
                    drop(before_push);
                    Report::LivenessChecked { key, answers }
                });
            }
        }
    }

    /// The call's own task delivers. The task here ends with it, so that the drain waits for calls too.
    pub(super) fn start_call(&mut self, task: Task, caller: Caller) {
        let (turn, asked) = Turn::new(&self.ctx);
        // If the caller is gone, this drops the turn.
        let _ = caller.send(Ok(turn));
        self.tasks.spawn(async move { Report::Called { task, asked: asked.await.unwrap_or(false) } });
    }

    pub(super) fn settle(&mut self, EndedInstance { key, outcome, mut tokens }: EndedInstance) {
        let ctx = self.ctx.clone();
        self.tasks.spawn(async move {
            settle::by_start_outcome(&ctx, &key, &outcome, &mut tokens).await;
            Report::Nothing
        });
    }

    /// When the next read may start. `None` while all readers are busy.
    pub(super) fn next_read(&self) -> Option<Instant> {
        (self.readers.len() < MAX_READS).then_some(self.next_read)
    }

    pub(super) fn read(&mut self, pod: PodRef) {
        self.next_read = Instant::now() + READ_PAUSE;
        let ctx = self.ctx.clone();
        let reader = self.tasks.spawn(async move {
            let found = ctx.ports.feed.read(&pod.namespace, &pod.name).await;
            Report::Read { uid: pod.uid, found }
        });
        self.readers.insert(reader.id());
    }

    /// `None` if no worker runs.
    pub(super) async fn next_report(&mut self) -> Option<Report> {
        let joined = self.tasks.join_next_with_id().await?;
        let id = joined.as_ref().map_or_else(task::JoinError::id, |(id, _)| *id);
        self.readers.remove(&id);

        let attempt = self.attempts.remove(&id);
        Some(match joined {
            Ok((_, report)) => report,
            Err(error) => {
                tracing::error!(%error, "a delivery worker panicked; this is a bug");
                attempt.map_or(Report::Nothing, |(uid, addresses)| Report::Panicked { uid, addresses })
            }
        })
    }

    pub(super) fn report_load(&mut self, queued: usize) {
        if (queued == 0 && self.tasks.is_empty()) || self.load_reported_at.elapsed() >= LOAD_INTERVAL {
            self.load_reported_at = Instant::now();
            self.ctx.ports.metrics.load(queued, self.tasks.len());
        }
    }

    pub(super) async fn drain(mut self) {
        let all = async { while self.tasks.join_next().await.is_some() {} };
        if timeout(DRAIN_LIMIT, all).await.is_err() {
            tracing::warn!("stopped with pushes in flight; the next leader settles them");
        }
        self.ctx.ports.metrics.load(0, 0);
    }
}
