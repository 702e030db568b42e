//! Takes the reports of `keep` while this replica leads, and turns them into Events, gauges and restarts.
//!
//! Nothing is stored: pods repeat their reports, so each leadership starts empty.

mod arrivals;
mod read_queue;
mod restarts;
mod starting_pods;

use std::net::IpAddr;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::FutureExt as _;
use futures::stream::{FuturesUnordered, StreamExt as _};
use parking_lot::Mutex;
use tokio::sync::{Notify, Semaphore};
use tokio::time::error::Elapsed;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use wire::report::Report;

use self::arrivals::Arrivals;
use self::read_queue::{MAX_READS, ReadQueue};
use self::restarts::Restarter;
pub use self::starting_pods::warn_starting_pods;
use crate::calls::pauses::Pauses;
use crate::calls::request_limits::busy;
use crate::context::{Ports, permit};
use crate::ports::{Leadership, Workloads};
use domain::announcement::Announcement;
use domain::call::CallError;
use domain::ids::{PodRef, PodUid, RoleName, Timestamp};
use domain::pod::Pod;
use domain::proof::ProvenPod;
use domain::report::{self, Answer, ReportStatus, Summary, Table};
use domain::restart::{Obstacle, Origin, RestartLimits, Scheduler};
use util::log_limit::LogLimit;

/// A round looks at all reports, so a flood must not cause one for each. The pause after it grows with their number.
const PAUSE_PER_REPORT: Duration = Duration::from_millis(1);
const ROUND_PAUSE_MAX: Duration = Duration::from_millis(200);

/// The longest time between two rounds, unless no pod reports.
const ROUND_INTERVAL: Duration = Duration::from_secs(1);

/// For the read of a pod before its Event. Afterwards the pod gets the Event anyway.
const CONFIRM_MAX: Duration = Duration::from_secs(5);

/// With `restarts.enabled`.
#[derive(Clone)]
pub struct Restarts {
    pub workloads: Arc<dyn Workloads>,
    pub limits: RestartLimits,
}

/// Passes reports to the current leadership of this replica. Clones share it.
#[derive(Clone, Default)]
pub struct Reports(Arc<Mutex<Weak<Session>>>);

/// One leadership.
struct Session {
    ports: Ports,
    leadership: Leadership,
    restarts: Option<Restarts>,
    table: Mutex<Table>,
    /// Used under the table's lock, so that no other report comes between the check and the change.
    arrivals: Arrivals,
    pauses: Mutex<Pauses>,
    reads: ReadQueue,
    /// Events have their own, or they would take most reads from the reports.
    reads_for_events: Semaphore,
    /// Notified when a pod has been read for its report, or a step of a restart has ended.
    changed: Notify,
}

impl Reports {
    /// Returns when the leadership ends.
    pub async fn run(&self, ports: Ports, leadership: Leadership, restarts: Option<Restarts>) {
        let session = Arc::new(Session {
            table: Mutex::new(Table::new(ports.clock.now())),
            reads: ReadQueue::new(),
            ports,
            leadership,
            restarts,
            arrivals: Arrivals::default(),
            pauses: Mutex::default(),
            reads_for_events: Semaphore::new(MAX_READS),
            changed: Notify::new(),
        });

        *self.0.lock() = Arc::downgrade(&session);
        session.leadership.ended.run_until_cancelled(session.run_rounds()).await;
        session.ports.metrics.reports_changed(&Summary::new(), 0);
        session.ports.metrics.often_restarted(0);
    }

    /// Records a report from the address `from`. The caller waits until `deadline`.
    pub async fn receive(
        &self,
        caller: &ProvenPod,
        from: IpAddr,
        report: Report,
        deadline: Instant,
    ) -> Result<Answer, CallError> {
        let session = self.0.lock().upgrade().ok_or(CallError::NotLeading)?;
        let start = session.pauses.lock().start_of_next(&caller.pod.uid, from);
        sleep_until(start.ok_or_else(|| CallError::Unavailable("the pod reports too often".into()))?).await;

        let received = session.receive(caller, from, report, deadline).await;
        // Not for another address: a stolen token must not withdraw a report.
        if matches!(received, Err(CallError::Gone | CallError::Pod(_))) {
            session.table.lock().remove(&caller.pod.uid);
        }

        received
    }

    /// For `explain`. Only the leader has reports.
    pub fn status(&self, pod: &PodUid) -> Option<ReportStatus> {
        let session = self.0.lock().upgrade()?;
        session.table.lock().status(pod, session.ports.clock.now())
    }
}

impl Session {
    async fn receive(
        &self,
        caller: &ProvenPod,
        from: IpAddr,
        report: Report,
        deadline: Instant,
    ) -> Result<Answer, CallError> {
        let now = self.ports.clock.now();
        let uid = &caller.pod.uid;
        let known = self.table.lock().known_pod(uid, &report, now);

        if let Some(pod) = known {
            let role = self.authorize(caller, from, &pod, now)?;
            let mut table = self.table.lock();
            self.arrivals.admit(uid, deadline)?;
            return table.record(pod, role, None, report, now);
        }

        // The reads may be refused or fail. The pod must then still keep its place for a restart, or withdraw its request.
        self.table.lock().renew(uid, report, now, |pod| {
            self.authorize(caller, from, pod, now).is_ok() && self.arrivals.admit(uid, deadline).is_ok()
        });

        let _turn = self.reads.wait_for_turn(deadline).await.ok_or_else(busy)?;
        let now = self.ports.clock.now();
        let (pod, origin) = self.reads.timed(self.read(&caller.pod, report.outdated)).await?;
        let role = self.authorize(caller, from, &pod, now)?;

        let mut table = self.table.lock();
        self.arrivals.admit(uid, deadline)?;
        let answer = table.record(pod, role, origin, report, now)?;
        self.changed.notify_one();
        Ok(answer)
    }

    fn authorize(
        &self,
        caller: &ProvenPod,
        from: IpAddr,
        pod: &Pod,
        now: Timestamp,
    ) -> Result<Option<RoleName>, CallError> {
        report::authorize(caller, from, pod, &self.ports.rules.borrow(), now)
    }

    /// Only an outdated pod has an origin.
    async fn read(&self, pod: &PodRef, is_outdated: bool) -> Result<(Arc<Pod>, Option<Origin>), CallError> {
        if let Some(restarts) = self.restarts.as_ref().filter(|_| is_outdated) {
            let found = restarts.workloads.origin(pod).await.map_err(CallError::Unavailable)?;
            return found.map(|(pod, origin)| (Arc::new(pod), Some(origin))).ok_or(CallError::Gone);
        }

        let found = self.ports.feed.read(&pod.namespace, &pod.name).await;
        let found = found.map_err(|error| CallError::Unavailable(error.to_string().into()))?.ok_or(CallError::Gone)?;
        Ok((Arc::new(found), is_outdated.then(|| Origin::blocked(Obstacle::Disabled))))
    }

    async fn run_rounds(&self) {
        let Ports { clock, metrics, .. } = &self.ports;
        let limits = self.restarts.as_ref().map_or_else(RestartLimits::default, |restarts| restarts.limits);
        let scheduler = Mutex::new(Scheduler::new(limits, clock.now()));
        let restarter = self.restarts.as_ref().map(|restarts| Restarter {
            ports: &self.ports,
            term: self.leadership.author.term,
            workloads: &*restarts.workloads,
            table: &self.table,
            scheduler: &scheduler,
            log_limit: LogLimit::default(),
        });

        // Side by side, so that a request that hangs delays no other.
        let mut tasks = FuturesUnordered::new();
        loop {
            let now = clock.now();
            let (reports, is_idle) = {
                let mut table = self.table.lock();
                let mut scheduler = scheduler.lock();
                table.expire(now);

                if let Some(restarter) = &restarter {
                    for step in scheduler.start_steps(&table.requests(), now) {
                        tasks.push(restarter.run(step).map(|()| self.changed.notify_one()).boxed());
                    }
                }

                table.set_restart_states(|request| scheduler.state(request, now));
                for (pod, what) in table.take_announcements(now) {
                    tasks.push(self.announce(pod, what).boxed());
                }

                metrics.reports_changed(&table.summary(), scheduler.in_flight(now));
                metrics.often_restarted(scheduler.often_restarted(now));
                (table.len(), table.is_empty() && scheduler.is_empty())
            };

            let mut pause = std::pin::pin!(self.pause(reports, is_idle));
            loop {
                tokio::select! {
                    biased;
                    Some(()) = tasks.next() => {}
                    () = &mut pause => break,
                }
            }
        }
    }

    /// Between two rounds.
    async fn pause(&self, reports: usize, is_idle: bool) {
        let least = (PAUSE_PER_REPORT * u32::try_from(reports).unwrap_or(u32::MAX)).min(ROUND_PAUSE_MAX);
        sleep(least).await;

        if is_idle {
            self.changed.notified().await;
        } else {
            let _or_in_time = timeout(ROUND_INTERVAL - least, self.changed.notified()).await;
        }
    }

    async fn read_for_event<T>(&self, read: impl Future<Output = T>) -> Result<T, Elapsed> {
        let in_turn = async {
            let _reading = permit(&self.reads_for_events).await;
            read.await
        };

        timeout(CONFIRM_MAX, in_turn).await
    }

    /// A report outlives its pod, and a pod that is gone needs no Event.
    async fn announce(&self, pod: PodRef, what: Announcement) {
        let may_have_recovered = matches!(&what, Announcement::RestartBlocked(obstacle) if obstacle.is_unready_pod());
        let is_gone = match self.read_for_event(self.read(&pod, may_have_recovered)).await {
            Ok(Ok((_, origin @ Some(Origin { is_ready: true, .. })))) => {
                return self.table.lock().refresh(&pod.uid, origin);
            }
            Ok(Ok((found, _))) => found.deleting || found.reference.uid != pod.uid,
            Ok(Err(error)) => error == CallError::Gone,
            Err(_) => false,
        };
        if is_gone {
            self.table.lock().remove(&pod.uid);
        } else {
            self.ports.recorder.announce(&pod, what);
        }
    }
}
