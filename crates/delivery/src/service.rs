//! The leader's main loop: handles pod events and worker reports, and starts workers.
//!
//! The loop itself never waits for Kubernetes, Vault or a pod: workers do.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use tokio::task::{self, JoinSet};
use tokio::time::{Instant, interval_at, sleep_until, timeout};

use super::calls::Calls;
use super::context::{Context, MAX_READS, Ports};
use super::explain::{self, QueryReceiver};
use super::job::{Job, Progress, UnsettledToken};
use super::ports::{Leadership, PodEvent, ReadError};
use super::queue::Queue;
use super::scheduler::{Capacity, Scheduler, Task, Waiter};
use super::settle;
use super::tracked_pods::{Conflict, Stage, TrackedPods};
use super::waiting_calls::{Turn, WaitingCalls};
use super::worker::{self, AttemptReport};
use domain::announcement::Announcement;
use domain::backoff::{Backoff, CRASH_LOOP};
use domain::ids::{InstanceKey, PodUid};
use domain::limits::Limits;
use domain::pod::{Pod, StartOutcome};

/// For pushes that are under way at shutdown. Kubernetes' grace period is 30 s.
const DRAIN: Duration = Duration::from_secs(10);

/// A login takes milliseconds. Pods that wait longer get an Event.
const LOGIN_GRACE: Duration = Duration::from_secs(2);

/// Two live pods may show one address until the kubelet reports the end of the first.
const ADDRESS_PAUSE: Duration = Duration::from_secs(1);

/// Between two searches for claims that were committed late. One search of a full ledger takes milliseconds.
const LATE_CLAIMS_INTERVAL: Duration = Duration::from_secs(60);

const LOAD_INTERVAL: Duration = Duration::from_millis(250);

/// Delivers during one leadership.
pub struct Service {
    pub(super) ctx: Arc<Context>,
    pub(super) pods: TrackedPods,
    pub(super) scheduler: Scheduler<Waiter>,
    /// Pods that a limit delays, and when to tell their authors.
    pub(super) delays: VecDeque<(Instant, PodUid)>,
    /// Pods that a circuit breaker delays. Their authors have been notified.
    pub(super) blocked: BTreeSet<PodUid>,
    pub(super) tasks: JoinSet<Report>,
    /// The pod and the addresses of each running attempt: a worker that panics sends no report.
    pub(super) attempts: HashMap<task::Id, (PodUid, Vec<IpAddr>)>,
    /// Pods to read by name. Separate from `scheduler`, so that thousands of reads do not delay deliveries.
    pub(super) reads: Queue<PodUid>,
    pub(super) readers: HashSet<task::Id>,
    pub(super) next_read: Instant,
    /// The ledger's open entries at the start of this leadership, by pod, until the pod is seen or read.
    pub(super) open_in_ledger: BTreeMap<PodUid, Vec<InstanceKey>>,
    /// Some pods were dropped for lack of room.
    pub(super) over_capacity: bool,
    pub(super) list: u64,
    pub(super) crash_loop: Backoff,
    load_reported_at: Instant,
    pub(super) full_logged_at: Option<Instant>,
    queries: Option<QueryReceiver>,
    pub(super) calls: Calls,
    pub(super) waiting_calls: WaitingCalls,
    /// The Vault token has passed its checks: work may be claimed.
    usable: bool,
    started_at: Instant,
}

pub(super) enum Report {
    Attempted {
        uid: PodUid,
        key: InstanceKey,
        progress: Box<Progress>,
        attempted: AttemptReport,
        addresses: Vec<IpAddr>,
        task: Task,
    },
    Read {
        uid: PodUid,
        found: Result<Option<Pod>, ReadError>,
    },
    /// An init container that accepted a push earlier was dialled again.
    StillRunning {
        uid: PodUid,
        key: InstanceKey,
        answers: bool,
    },
    /// A call has had its turn. `asked`: it sent a request to Vault.
    Called {
        task: Task,
        asked: bool,
    },
    Recorded,
}

impl Service {
    pub fn new(ports: Ports, leadership: Leadership, limits: Limits) -> Self {
        let now = Instant::now();
        Self {
            ctx: Arc::new(Context::new(ports, leadership, limits.in_flight)),
            pods: TrackedPods::default(),
            scheduler: Scheduler::new(&limits, now),
            delays: VecDeque::new(),
            blocked: BTreeSet::new(),
            tasks: JoinSet::new(),
            attempts: HashMap::new(),
            reads: Queue::default(),
            readers: HashSet::new(),
            next_read: now,
            open_in_ledger: BTreeMap::new(),
            over_capacity: false,
            list: 0,
            crash_loop: Backoff { max: limits.crash_loop, ..CRASH_LOOP },
            load_reported_at: now,
            full_logged_at: None,
            queries: None,
            calls: Calls::default(),
            waiting_calls: WaitingCalls::default(),
            usable: false,
            started_at: now,
        }
    }

    #[must_use]
    pub fn with_calls(mut self, calls: Calls) -> Self {
        self.calls = calls;
        self
    }

    #[must_use]
    pub fn with_queries(mut self, queries: QueryReceiver) -> Self {
        self.queries = Some(queries);
        self
    }

    /// Runs until the leadership ends. Then starts nothing new and waits for the pushes under way.
    pub async fn run(mut self) {
        let ended = self.ctx.leadership.ended.clone();
        let (ctx, issuer) = (self.ctx.clone(), self.ctx.ports.issuer.clone());
        let usable = issuer.usable();
        tokio::pin!(usable);
        for (key, _) in self.ctx.ports.ledger.open() {
            self.open_in_ledger.entry(key.pod.clone()).or_default().push(key);
        }
        let mut calls = self.calls.open(&ctx);
        let mut events = self.ctx.ports.feed.events();
        let mut queries = self.queries.take();
        let mut rules = self.ctx.ports.rules.clone();
        let mut late_claims = interval_at(Instant::now() + LATE_CLAIMS_INTERVAL, LATE_CLAIMS_INTERVAL);
        loop {
            let due = self.next_due();
            tokio::select! {
                () = ended.cancelled() => break,
                () = &mut usable, if !self.usable => {
                    self.usable = true;
                    self.wake_blocked(Instant::now());
                }
                event = events.next() => match event {
                    Some(event) => self.observe(event),
                    None => break,
                },
                Some(report) = self.tasks.join_next_with_id(), if !self.tasks.is_empty() => match report {
                    Ok((id, report)) => {
                        self.attempts.remove(&id);
                        self.readers.remove(&id);
                        self.finish(report);
                    }
                    Err(error) => {
                        self.readers.remove(&error.id());
                        self.worker_panicked(&error);
                    }
                },
                () = ctx.breaker_closed.notified() => self.wake_blocked(Instant::now()),
                () = ctx.slot_freed.notified() => {}
                Ok(()) = rules.changed() => {
                    let all: Vec<PodUid> = self.pods.by_uid.keys().cloned().collect();
                    all.iter().for_each(|uid| self.evaluate(uid));
                }
                _ = late_claims.tick() => self.adopt_late_claims(),
                Some(request) = calls.recv() => self.waiting_calls.enter(request, &mut self.scheduler),
                Some(query) = explain::next(&mut queries) => self.answer(query),
                () = sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => {}
            }
            if self.should_resync() {
                events = self.ctx.ports.feed.events();
            }
            self.start_due();
            self.announce_delays();
            self.waiting_calls.expire(&mut self.scheduler);
            self.start_reads();
            self.report_load();
        }
        // Calls that wait are told at once to try another replica.
        drop((events, calls));
        self.waiting_calls = WaitingCalls::default();
        self.drain().await;
    }

    async fn drain(mut self) {
        let all = async { while self.tasks.join_next().await.is_some() {} };
        if timeout(DRAIN, all).await.is_err() {
            tracing::warn!("stopped with pushes under way; the next leader settles them");
        }
        self.ctx.ports.metrics.load(0, 0);
    }

    fn observe(&mut self, event: PodEvent) {
        match event {
            PodEvent::Restarted => self.list += 1,
            PodEvent::Applied(pod) => self.pod_updated(pod),
            PodEvent::Removed(pod) => self.pod_removed(&pod.reference.uid),
            PodEvent::Synced => {
                for uid in self.pods.missing_from(self.list) {
                    self.pod_removed(&uid);
                }
                self.adopt_orphans();
            }
        }
    }

    pub(super) fn schedule(&mut self, uid: &PodUid, at: Instant) {
        if let Some(tracked) = self.pods.by_uid.get(uid) {
            self.scheduler.put(Waiter::Push(uid.clone()), tracked.task(), at);
        }
    }

    pub(super) fn record_end(
        &mut self,
        key: InstanceKey,
        start_outcome: StartOutcome,
        mut tokens: Vec<UnsettledToken>,
    ) {
        let ctx = self.ctx.clone();
        self.tasks.spawn(async move {
            settle::by_fate(&ctx, &key, &start_outcome, &mut tokens).await;
            Report::Recorded
        });
    }

    fn start_due(&mut self) {
        let now = Instant::now();
        self.start_calls();
        while let Some((waiter, task)) = self.scheduler.next(now, self.capacity()) {
            let uid = match waiter {
                Waiter::Push(uid) => uid,
                Waiter::Call(uid) => {
                    self.waiting_calls.give_turn(&uid);
                    self.start_calls();
                    continue;
                }
            };
            let tracked = self.pods.by_uid.get(&uid).filter(|tracked| !tracked.has_worker && !tracked.removed);
            let stage = tracked.and_then(|tracked| tracked.instance.as_ref()).map(|instance| instance.stage);
            match (stage, &task.role) {
                (Some(Stage::Waiting), Some(_)) => self.start_attempt(uid, task, now),
                (Some(Stage::Settled(_)), None) => self.start_liveness_check(uid),
                // The worker's report schedules what the pod needs next.
                _ => self.scheduler.refund(&task),
            }
        }
    }

    /// The call's own task delivers. The task here ends with it, so that the drain waits for calls too.
    fn start_calls(&mut self) {
        while self.capacity() == Capacity::Free
            && let Some((task, caller)) = self.waiting_calls.pop_ready()
        {
            let (turn, asked) = Turn::new(&self.ctx);
            // If the caller is gone, this drops the turn.
            let _ = caller.send(Ok(turn));
            self.tasks.spawn(async move { Report::Called { task, asked: asked.await.unwrap_or(false) } });
        }
    }

    fn capacity(&self) -> Capacity {
        match (self.ctx.before_push.are_full(), self.ctx.in_flight.are_full()) {
            (true, _) => Capacity::Busy,
            (false, true) => Capacity::InFlight,
            (false, false) => Capacity::Free,
        }
    }

    /// Starts an attempt, or refunds its tokens.
    fn start_attempt(&mut self, uid: PodUid, task: Task, now: Instant) {
        let Some(tracked) = self.pods.by_uid.get_mut(&uid) else { return };
        if let Some(instance) = tracked.instance.as_mut() {
            instance.delay = None;
        }
        match self.may_start(&uid, now) {
            Ok(()) => self.spawn_attempt(uid, task, now),
            Err(again) => {
                self.scheduler.refund(&task);
                if let Some(at) = again {
                    self.scheduler.put(Waiter::Push(uid), task, at);
                }
            }
        }
    }

    /// Reserves the pod's addresses if an attempt may start now. Otherwise returns when to try again, or `None` if a
    /// later event will schedule the pod.
    fn may_start(&mut self, uid: &PodUid, now: Instant) -> Result<(), Option<Instant>> {
        let Some(tracked) = self.pods.by_uid.get(uid) else { return Err(None) };
        let pod = tracked.pod.clone();
        if !self.usable {
            self.blocked.insert(uid.clone());
            if now < self.started_at + LOGIN_GRACE {
                return Err(Some(self.started_at + LOGIN_GRACE));
            }
            let announcement = Announcement::VaultUnavailable(self.ctx.ports.issuer.login_problem());
            self.ctx.ports.recorder.announce(&pod.reference, announcement);
            return Err(None);
        }
        let Some(role) = tracked.instance.as_ref().map(|instance| instance.role.clone()) else { return Err(None) };
        if let Some(until) = self.blocked_until(uid, &role, now) {
            return Err(Some(until));
        }
        if let Err(conflict) = self.pods.reserve_addresses(&pod) {
            if let Conflict::Shared(ip) = conflict {
                self.ctx.ports.recorder.announce(&pod.reference, Announcement::AddressShared(ip.to_string()));
            }
            return Err(Some(now + ADDRESS_PAUSE));
        }
        Ok(())
    }

    fn spawn_attempt(&mut self, uid: PodUid, task: Task, now: Instant) {
        let wall = self.ctx.ports.clock.now();
        let Some(tracked) = self.pods.by_uid.get_mut(&uid) else { return };
        let pod = tracked.pod.clone();
        let Some(instance) = tracked.instance.as_mut() else { return };
        tracked.has_worker = true;
        instance.claimed = true;
        let mut progress = instance.progress.take().unwrap_or_default();
        let job = Job::new(instance.key.clone(), &pod, instance.role.clone(), instance.waited(wall, now));
        let ctx = self.ctx.clone();
        let (before_push, in_flight) = (ctx.before_push.acquire(), ctx.in_flight.acquire());
        let in_progress = (uid.clone(), job.addresses.clone());
        let task = self.tasks.spawn(async move {
            let attempted = worker::attempt(&ctx, &job, &mut progress, before_push, None).await;
            drop(in_flight);
            Report::Attempted { uid, key: job.key, progress, attempted, addresses: job.addresses, task }
        });
        self.attempts.insert(task.id(), in_progress);
    }

    fn next_due(&mut self) -> Option<Instant> {
        let work = self.scheduler.next_due(Instant::now(), self.capacity());
        let read = self.reads.next_due().filter(|_| self.readers.len() < MAX_READS);
        let announce = self.delays.front().map(|(due, _)| *due);
        [work, read.map(|due| due.max(self.next_read)), announce, self.waiting_calls.next_due()]
            .into_iter()
            .flatten()
            .min()
    }

    fn report_load(&mut self) {
        let now = Instant::now();
        let queued = self.scheduler.backlog(now);
        if (queued == 0 && self.tasks.is_empty()) || now.duration_since(self.load_reported_at) >= LOAD_INTERVAL {
            self.load_reported_at = now;
            self.ctx.ports.metrics.load(queued, self.tasks.len());
        }
    }
}
