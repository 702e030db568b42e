//! The leader's event loop. It only routes between three parts, and never waits for Kubernetes, Vault or a pod:
//!
//! - [`Pods`] decides what each pod needs, from the watch and from the reports of workers.
//! - [`Backlog`] holds that work until it is due.
//! - [`Workers`] runs it, and reports the result.

mod addresses;
mod backlog;
mod crash_loop;
mod instance;
pub(crate) mod pods;
mod tracked_pod;
mod workers;

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::{FutureExt, StreamExt};
use tokio::time::{Instant, interval_at, sleep_until};

use self::backlog::Backlog;
use self::pods::Pods;
use self::workers::{Report, Workers};
use crate::calls::Calls;
use crate::context::{Context, Ports};
use crate::explain::{self, QueryReceiver};
use crate::ports::Leadership;
use crate::scheduler::{Capacity, Waiter};
use domain::limits::Limits;

/// Between two searches for claims that were committed late. One search of a full ledger takes milliseconds.
const LATE_CLAIMS_INTERVAL: Duration = Duration::from_secs(60);

/// Delivers during one leadership.
pub struct Service {
    ctx: Arc<Context>,
    pods: Pods,
    backlog: Backlog,
    workers: Workers,
    calls: Calls,
    queries: Option<QueryReceiver>,
}

impl Service {
    pub fn new(ports: Ports, leadership: Leadership, limits: Limits) -> Self {
        let ctx = Arc::new(Context::new(ports, leadership, &limits));
        Self {
            pods: Pods::new(ctx.clone()),
            backlog: Backlog::new(&limits),
            workers: Workers::new(ctx.clone()),
            calls: Calls::default(),
            queries: None,
            ctx,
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

    /// Runs until the leadership ends. Then starts nothing new and waits for the pushes in flight.
    pub async fn run(mut self) {
        let ctx = self.ctx.clone();
        let mut logged_in = pin!(ctx.ports.issuer.usable().fuse());
        self.pods.inherit_open_entries();

        let mut calls = self.calls.open(&ctx);
        let mut events = ctx.ports.feed.events();
        let mut rules = ctx.ports.rules.clone();
        let mut late_claims = interval_at(Instant::now() + LATE_CLAIMS_INTERVAL, LATE_CLAIMS_INTERVAL);
        loop {
            let due = self.backlog.next_due(self.workers.capacity(), self.workers.next_read());
            tokio::select! {
                () = ctx.leadership.ended.cancelled() => break,
                () = &mut logged_in => self.pods.logged_in(&mut self.backlog),
                event = events.next() => match event {
                    Some(event) => self.pods.observe(event, &mut self.backlog),
                    None => break,
                },
                Some(report) = self.workers.next_report() => self.route_report(report),
                () = ctx.breaker_closed.notified() => self.pods.wake_blocked(&mut self.backlog),
                () = ctx.slot_freed.notified() => {}
                Ok(()) = rules.changed() => self.pods.reconcile_all(&mut self.backlog),
                _ = late_claims.tick() => self.pods.adopt_late_claims(&self.calls, &mut self.backlog),
                Some(request) = calls.recv() => self.backlog.add_call(request),
                Some(query) = explain::next(&mut self.queries) => {
                    // The client may have given up.
                    let _ = query.answer.send(self.pods.describe(&query.pod, &self.backlog));
                }
                () = sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => {}
            }

            self.backlog.take_ended().for_each(|ended| self.workers.settle(ended));
            if self.pods.should_resync() {
                events = ctx.ports.feed.events();
            }

            self.start_due();
            self.route_delays();
            self.backlog.expire_calls();
            self.start_read();
            self.workers.report_load(self.backlog.queued());
        }

        // Calls that wait are told at once to try another replica.
        drop((events, calls, self.backlog));
        self.workers.drain().await;
    }

    fn route_report(&mut self, report: Report) {
        let pods = &mut self.pods;
        let backlog = &mut self.backlog;
        match report {
            Report::Attempted { job, task, progress, report } => {
                if !report.asked {
                    backlog.refund(&task);
                }
                pods.attempted(&job, progress, report, backlog);
            }
            Report::Panicked { uid, addresses } => pods.give_up(&uid, &addresses, backlog),
            Report::Read { uid, found } => pods.read(&uid, found, backlog),
            Report::LivenessChecked { key, answers } => pods.liveness_checked(&key, answers, backlog),
            Report::Called { task, asked: false } => backlog.refund(&task),
            Report::Called { asked: true, .. } | Report::Nothing => {}
        }
    }

    fn start_due(&mut self) {
        let now = Instant::now();
        self.start_calls();

        while let Some((waiter, task)) = self.backlog.next(now, self.workers.capacity()) {
            let Waiter::Push(uid) = waiter else {
                self.start_calls();
                continue;
            };
            match self.pods.start(&uid, &task) {
                Ok(start) => self.workers.start(start, task),
                Err(retry_at) => {
                    self.backlog.refund(&task);
                    if let Some(at) = retry_at {
                        self.backlog.schedule(&uid, task, at);
                    }
                }
            }
        }
    }

    fn start_calls(&mut self) {
        while self.workers.capacity() == Capacity::Free
            && let Some((task, caller)) = self.backlog.next_call()
        {
            self.workers.start_call(task, caller);
        }
    }

    fn start_read(&mut self) {
        if self.workers.next_read().is_some_and(|at| at <= Instant::now())
            && let Some(uid) = self.backlog.next_read()
            && let Some(pod) = self.pods.reference(&uid)
        {
            self.workers.read(pod.clone());
        }
    }

    fn route_delays(&mut self) {
        for (waiter, limit) in self.backlog.take_limited() {
            self.ctx.ports.metrics.limited(limit);
            match waiter {
                Waiter::Push(uid) => self.pods.delayed(&uid, limit, &mut self.backlog),
                Waiter::Call(uid) => self.backlog.call_delayed(&uid, limit),
            }
        }

        while let Some((uid, since)) = self.backlog.next_long_delay() {
            self.pods.announce_delay(&uid, since);
        }
    }
}
