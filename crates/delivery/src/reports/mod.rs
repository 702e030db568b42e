//! Takes the reports of `keep` while this replica leads, and turns them into Events, gauges and restarts.
//!
//! Nothing is stored: pods repeat their reports, so each leadership starts empty.

mod restarts;
mod unrenewed;

use std::net::IpAddr;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Notify, Semaphore};
use tokio::time::{sleep, sleep_until, timeout};
use wire::report::Report;

use self::restarts::Restarter;
pub use self::unrenewed::warn_about_unrenewed_secrets;
use crate::calls::pauses::Pauses;
use crate::context::{Ports, permit};
use crate::ports::{Leadership, Workloads};
use domain::call::CallError;
use domain::explain::Fact;
use domain::ids::PodUid;
use domain::pod::Pod;
use domain::proof::ProvenPod;
use domain::report::{self, Summary, Table};
use domain::restart::{Obstacle, Origin, RestartLimits};

/// Reads of the pods that report. Fewer than for calls, which are more urgent.
const MAX_READS: usize = 8;

/// A round looks at all reports, so a flood must not cause one for each.
const ROUND_PAUSE: Duration = Duration::from_millis(200);

/// The longest time between two rounds, unless no pod reports.
const ROUND_INTERVAL: Duration = Duration::from_secs(1);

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
    pauses: Mutex<Pauses>,
    reads: Semaphore,
    /// Notified when a pod has been read for its report.
    new_report: Notify,
}

impl Reports {
    /// Returns when the leadership ends.
    pub async fn run(&self, ports: Ports, leadership: Leadership, restarts: Option<Restarts>) {
        let session = Arc::new(Session {
            table: Mutex::new(Table::new(ports.clock.now())),
            ports,
            leadership,
            restarts,
            pauses: Mutex::default(),
            reads: Semaphore::new(MAX_READS),
            new_report: Notify::new(),
        });
        *self.0.lock() = Arc::downgrade(&session);
        session.leadership.ended.run_until_cancelled(session.run_rounds()).await;
        session.ports.metrics.reports_changed(&Summary::new(), 0);
    }

    /// Records a report from the address `from`.
    pub async fn receive(&self, caller: &ProvenPod, from: IpAddr, report: Report) -> Result<(), CallError> {
        let session = self.0.lock().upgrade().ok_or(CallError::NotLeading)?;
        let start = session.pauses.lock().start_of_next(&caller.pod.uid, from);
        sleep_until(start.ok_or_else(|| CallError::Unavailable("the pod reports too often".into()))?).await;
        let received = session.receive(caller, from, report).await;
        // Not for another address: a stolen token must not withdraw a report.
        if matches!(received, Err(CallError::Gone | CallError::Pod(_))) {
            session.table.lock().remove(&caller.pod.uid);
        }
        received
    }

    /// For `explain`. Only the leader has any.
    pub fn facts(&self, pod: &PodUid) -> Vec<Fact> {
        let Some(session) = self.0.lock().upgrade() else { return Vec::new() };
        session.table.lock().facts(pod, session.ports.clock.now())
    }
}

impl Session {
    async fn receive(&self, caller: &ProvenPod, from: IpAddr, report: Report) -> Result<(), CallError> {
        let now = self.ports.clock.now();
        let known = self.table.lock().known_pod(&caller.pod.uid, &report, now);
        let is_new = known.is_none();
        let pod = match known {
            Some(pod) => pod,
            None => self.read_pod(caller).await?,
        };
        let role = report::authorize(caller, from, &pod, &self.ports.rules.borrow(), now)?;
        let origin = if is_new && report.outdated { Some(self.read_origin(caller).await?) } else { None };
        self.table.lock().record(pod, role, origin, report, now)?;
        if is_new {
            self.new_report.notify_one();
        }
        Ok(())
    }

    async fn read_pod(&self, caller: &ProvenPod) -> Result<Arc<Pod>, CallError> {
        let _reading = permit(&self.reads).await;
        let found = self.ports.feed.read(&caller.pod.namespace, &caller.pod.name).await;
        found.map_err(|error| CallError::Unavailable(error.to_string().into()))?.map(Arc::new).ok_or(CallError::Gone)
    }

    async fn read_origin(&self, caller: &ProvenPod) -> Result<Origin, CallError> {
        let Some(restarts) = &self.restarts else {
            return Ok(Origin { owner: Err(Obstacle::Disabled), restarted_at: None });
        };
        let _reading = permit(&self.reads).await;
        restarts.workloads.origin(&caller.pod).await.map_err(CallError::Unavailable)?.ok_or(CallError::Gone)
    }

    async fn run_rounds(&self) {
        let Ports { clock, metrics, recorder, .. } = &self.ports;
        let mut restarter = Restarter::new(self);
        loop {
            self.table.lock().expire(clock.now());
            let rollouts = restarter.run_round().await;
            let announcements = self.table.lock().take_announcements(clock.now());
            announcements.into_iter().for_each(|(pod, what)| recorder.announce(&pod, what));
            let summary = self.table.lock().summary();
            metrics.reports_changed(&summary, rollouts);
            sleep(ROUND_PAUSE).await;
            if summary.is_empty() && rollouts == 0 {
                self.new_report.notified().await;
            } else {
                let _or_in_time = timeout(ROUND_INTERVAL - ROUND_PAUSE, self.new_report.notified()).await;
            }
        }
    }

    /// FENCING: only a leader with a valid lease may restart a workload.
    fn leads(&self) -> bool {
        self.ports.ledger.holds_lease(self.leadership.author.term)
    }
}
