//! One workload with all that can go wrong around it, and the properties that a restart of it must have.

use std::collections::BTreeMap;
use std::time::Duration;

use super::kubernetes::{Kind, Pod, PodState, Template, Workload};
use domain::announcement::Announcement;
use domain::ids::Timestamp;
use domain::restart::Obstacle;

/// From a change until the credentials of the pods before it expire.
pub(super) const TTL: Duration = Duration::from_secs(1_200);

/// A rollout without progress for this long is stuck.
const STUCK_AFTER: Duration = Duration::from_secs(600);

/// The pace of a workload whose quick restarts are used up, a report, and a read.
const DELAY_MAX: Duration = Duration::from_secs(100);

/// In any time, a workload has at most this many restarts, plus one for each minute.
const QUICK_RESTARTS: u64 = 5;

/// For a report, a read and a round, if nothing else holds a restart up.
const QUICK_DELAY_MAX: Duration = Duration::from_secs(20);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    /// An admission policy refuses each patch.
    Refuses,
    /// A webhook does not answer.
    Hangs,
    /// An operator puts its template back.
    Reverts,
    /// A pod with an old value fails its readiness probe.
    Unready,
    /// No node has room for the newest pod, while there are as many pods as replicas.
    OnePending,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Spec {
    pub(super) kind: Kind,
    pub(super) replicas: usize,
    pub(super) start_seconds: u64,
    pub(super) fault: Option<Fault>,
    /// Its pods can restart their containers.
    pub(super) in_place: bool,
}

impl Spec {
    pub(super) const HEALTHY: Self =
        Self { kind: Kind::Deployment, replicas: 1, start_seconds: 20, fault: None, in_place: false };
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Change {
    pub(super) at: Timestamp,
    /// A pod that starts with this value never becomes ready.
    pub(super) is_wrong: bool,
}

pub(super) struct Application {
    pub(super) spec: Spec,
    pub(super) workload: Workload,
    pub(super) obstacle: Option<Obstacle>,
    /// Of the secret.
    pub(super) changes: Vec<Change>,
    pub(super) restarts: Vec<Timestamp>,
    /// Of the current leader, with the refused ones.
    pub(super) patches: Vec<Timestamp>,
    /// By the number of the pod.
    pub(super) events: BTreeMap<usize, Vec<Announcement>>,
    /// Each starts with the name of its property.
    pub(super) violations: Vec<String>,
    /// Until the next change.
    restarts_left: usize,
    /// Since when nothing speaks against a restart.
    due_since: Option<Timestamp>,
    /// A user has undone a change of the template.
    was_undone: bool,
    /// No user has undone, scaled or deleted anything. The numbers of a status do not show all progress after that.
    pub(super) is_undisturbed: bool,
    /// It still has its first leader, and no user has changed it.
    pub(super) is_untouched: bool,
}

impl Application {
    /// Its pods run, as far as they can.
    pub(super) fn new(spec: Spec) -> Self {
        let mut this = Self {
            spec,
            workload: Workload::new(spec.kind, spec.replicas),
            obstacle: None,
            changes: Vec::new(),
            restarts: Vec::new(),
            patches: Vec::new(),
            events: BTreeMap::new(),
            violations: Vec::new(),
            restarts_left: 0,
            due_since: None,
            was_undone: false,
            is_undisturbed: true,
            is_untouched: false,
        };

        for _ in 0..=spec.replicas {
            this.workload.reconcile(Timestamp(0));
            this.start_pods(Timestamp(u64::MAX));
        }

        this
    }

    pub(super) fn change_secret(&mut self, change: Change) {
        self.changes.push(change);
        self.restarts_left = if self.spec.fault == Some(Fault::Reverts) { 2 } else { 1 };
    }

    pub(super) fn release(&mut self, is_broken: bool, now: Timestamp) {
        let release = usize::try_from(now.0).unwrap();
        self.workload.set_template(Template { release, is_broken, ..self.workload.template }, now);
    }

    pub(super) fn undo(&mut self, now: Timestamp) {
        self.workload.undo(now);
        self.restarts_left += 1;
        self.was_undone = true;
    }

    /// A new leader does not know what the last one has tried.
    pub(super) fn leader_changed(&mut self) {
        self.due_since = None;
        self.patches.clear();
        if self.spec.fault == Some(Fault::Reverts) {
            self.restarts_left += 2;
        }
    }

    /// When the credentials of an outdated pod expire.
    pub(super) fn expiry(&self, pod: &Pod) -> Option<Timestamp> {
        self.changes.iter().find(|change| pod.started < change.at).map(|change| change.at.plus(TTL))
    }

    pub(super) fn outdated_pods(&self) -> impl Iterator<Item = &Pod> {
        self.workload.pods.iter().filter(|pod| self.expiry(pod).is_some())
    }

    pub(super) fn has_event(&self, pod: usize, reason: &str) -> bool {
        self.events.get(&pod).is_some_and(|events| events.iter().any(|event| event.reason() == reason))
    }

    pub(super) fn tick(&mut self, now: Timestamp) {
        let template = self.workload.template;
        if self.spec.fault == Some(Fault::Reverts) && template.restarted_at.is_some() {
            self.workload.set_template(Template { restarted_at: None, ..template }, now);
        }

        self.start_pods(now);
        self.workload.reconcile(now);
        self.check_warnings(now);
        self.check_delay(now);
    }

    fn start_pods(&mut self, now: Timestamp) {
        let pending = self.pending_pod();
        for pod in &mut self.workload.pods {
            let value = self.changes.iter().rfind(|change| change.at <= pod.started);
            let can_start = !pod.template.is_broken && value.is_none_or(|value| !value.is_wrong);
            let has_started = pod.started.plus(Duration::from_secs(self.spec.start_seconds)) <= now;
            let is_outdated = self.changes.iter().any(|change| pod.started < change.at);
            if self.spec.fault == Some(Fault::Unready) && is_outdated {
                pod.state = PodState::Unready;
            } else if can_start && has_started && pending != Some(pod.number) {
                pod.state = PodState::Ready;
            }
        }
    }

    pub(super) fn pending_pod(&self) -> Option<usize> {
        let pods = &self.workload.pods;
        let is_full = self.spec.fault == Some(Fault::OnePending) && pods.len() == self.workload.replicas;
        pods.last().filter(|pod| is_full && pod.state == PodState::Starting).map(|pod| pod.number)
    }

    /// A pending pod has no sidecar.
    pub(super) fn reporting_pods(&self) -> impl Iterator<Item = &Pod> {
        self.outdated_pods().filter(|pod| self.pending_pod() != Some(pod.number))
    }

    pub(super) fn count_patch(&mut self, now: Timestamp) {
        self.patches.push(now);
        if self.patches.iter().filter(|at| now < at.plus(Duration::from_secs(60))).count() > 5 {
            self.violate("Cost", "too many patches", now);
        }
    }

    pub(super) fn restart(&mut self, now: Timestamp) {
        let status = self.workload.status();
        if self.outdated_pods().next().is_none() || self.restarts_left == 0 {
            self.violate("Cause", "a restart without a change", now);
        }
        if status.old_pods > 0 && now < self.workload.progressed.plus(STUCK_AFTER) && !self.has_failed_new_pod(now) {
            self.violate("Progress", "a restart interrupts a rollout", now);
        }

        let template = self.workload.template;
        if template.is_broken && template.restarted_at <= self.workload.previous.and_then(|one| one.restarted_at) {
            self.violate("FailedRelease", "a restart adds a revision to a failed release", now);
        }

        self.restarts_left = self.restarts_left.saturating_sub(1);
        self.restarts.push(now);
        if (1..)
            .zip(self.restarts.iter().rev())
            .any(|(count, at)| count > QUICK_RESTARTS + now.since(*at).as_secs() / 60)
        {
            self.violate("Rate", "more than one restart a minute", now);
        }

        self.due_since = None;
        self.workload.set_template(Template { restarted_at: Some(now), ..template }, now);
        self.workload.reconcile(now);
    }

    pub(super) fn restart_in_place(&mut self, number: usize, now: Timestamp) {
        let pod = self.workload.pods.iter_mut().find(|pod| pod.number == number).unwrap();
        let has_wrong_value =
            self.changes.iter().rfind(|change| change.at <= pod.started).is_some_and(|one| one.is_wrong);
        let would_start = pod.state == PodState::Starting && !pod.template.is_broken && !has_wrong_value;
        let was_working = pod.state == PodState::Ready || would_start;

        *pod = Pod { started: now, restarts: pod.restarts + 1, state: PodState::Starting, ..pod.clone() };
        self.events.remove(&number);
        if was_working {
            self.violate("Interruption", "a pod that works is restarted in place", now);
        }
    }

    /// An outdated pod with the current template is not ready, long after a working one would be.
    fn has_failed_new_pod(&self, now: Timestamp) -> bool {
        let limit = Duration::from_secs(2 * self.spec.start_seconds);

        self.outdated_pods().any(|pod| {
            pod.template == self.workload.template && pod.state != PodState::Ready && pod.started.plus(limit) < now
        })
    }

    pub(super) fn announce(&mut self, pod: usize, what: Announcement, now: Timestamp) {
        if what.is_warning() && self.workload.pods.iter().all(|other| other.number != pod) {
            self.violate("GonePod", what.reason(), now);
        }

        let has_progress = now < self.workload.progressed.plus(STUCK_AFTER / 2) && self.spec.fault.is_none();
        // The old pods of a stuck rollout get their Event in the round that repeats it.
        let was_just_repeated = self.restarts.last().is_some_and(|at| now < at.plus(Duration::from_secs(1)));
        if what == Announcement::RestartBlocked(Obstacle::Stuck)
            && has_progress
            && !was_just_repeated
            && self.is_undisturbed
        {
            self.violate("FalseAlarm", "a rollout that makes progress counts as stuck", now);
        }

        self.events.entry(pod).or_default().push(what);
    }

    fn check_warnings(&mut self, now: Timestamp) {
        let is_near = |pod: &&Pod| self.expiry(pod).is_some_and(|at| at <= now.plus(Duration::from_secs(60)));
        if self.reporting_pods().filter(is_near).any(|pod| !self.has_event(pod.number, "SecretExpiring")) {
            self.violate("Warning", "credentials expire without a warning", now);
        }
    }

    fn check_delay(&mut self, now: Timestamp) {
        let status = self.workload.status();
        let is_possible = match self.spec.fault {
            None => status.available == status.wanted && !self.was_undone,
            Some(Fault::OnePending) => self.spec.kind != Kind::OrderedReady && status.available > 0 && !self.was_undone,
            Some(_) => false,
        };
        let is_due =
            is_possible && self.obstacle.is_none() && status.old_pods == 0 && self.reporting_pods().next().is_some();
        self.due_since = is_due.then(|| self.due_since.unwrap_or(now));

        let is_quick = self.is_untouched && (self.restarts.len() as u64) < QUICK_RESTARTS;
        let delay_max = if is_quick { QUICK_DELAY_MAX } else { DELAY_MAX };
        if self.due_since.is_some_and(|since| since.plus(delay_max) < now) {
            self.violate("Delay", "a restart waits without a reason", now);
        }
    }

    /// After a long time without a change.
    pub(super) fn check_end(&mut self, now: Timestamp) {
        if self.reporting_pods().any(|pod| !self.has_event(pod.number, "RestartBlocked")) {
            self.violate("Remedy", "an outdated pod stays without RestartBlocked", now);
        }

        let pods = &self.workload.pods;
        let can_work = self.changes.last().is_none_or(|last| !last.is_wrong)
            && pods.iter().all(|pod| !pod.template.is_broken)
            && matches!(self.spec.fault, None | Some(Fault::Unready));
        if self.spec.in_place && can_work && pods.iter().any(|pod| pod.state != PodState::Ready) {
            self.violate("Recovery", "a pod stays unready although its value is corrected", now);
        }
    }

    fn violate(&mut self, property: &str, what: &str, now: Timestamp) {
        self.violations.push(format!("{property}: {what}, at {} s", now.0 / 1_000));
    }
}
