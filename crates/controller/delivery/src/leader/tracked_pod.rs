//! One pod: reconciles the starts of its init container with its current state, until all of them are settled.
//!
//! No attempt may stay scheduled that the pod no longer asks for. There is one of these for each starting pod, so it is
//! kept small.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::addresses::Addresses;
use super::backlog::Backlog;
use super::crash_loop::CrashLoop;
use super::instance::{Instance, Login, RetryAt};
use super::workers::Start;
use crate::context::Context;
use crate::ports::{Incident, PodEvent, ReadError};
use crate::scheduler::Task;
use crate::worker::AttemptReport;
use crate::worker::job::{AttemptEnd, Progress};
use domain::announcement::Announcement;
use domain::backoff::ATTEMPT;
use domain::binding::Rules;
use domain::ids::{ContainerId, InstanceKey, RoleName};
use domain::limits::Limit;
use domain::pod::{Candidate, Decision, Pod, PodError, StartOutcome, is_starting, runs_beside, start_outcome};
use domain::proof::ProofError;
use domain::work::{Stage, Work};

/// A watched pod with the controller's annotations, or one that an earlier leader left open.
pub(super) struct TrackedPod {
    /// As last seen. If only the ledger knows the pod, this has nothing but its name.
    pod: Arc<Pod>,
    /// No longer starting, deleted, or never seen by this leader.
    removed: bool,
    /// The complete list that last had this pod.
    list: u64,
    /// The start of the init container that is being served.
    instance: Option<Instance>,
    /// Earlier starts with something unsettled.
    past_instances: Vec<InstanceKey>,
    crash_loop: CrashLoop,
    /// Set once it was announced, so that a status change does not announce it again.
    refusal: Option<PodError>,
    /// A worker owns the instance's progress.
    has_worker: bool,
    /// The container at its address said that it is another pod: the next read replaces the status.
    denied_identity: bool,
    read_failures: u32,
}

impl TrackedPod {
    pub(super) fn new(pod: Arc<Pod>, past_instances: Vec<InstanceKey>) -> Self {
        Self {
            pod,
            removed: false,
            list: 0,
            instance: None,
            past_instances,
            crash_loop: CrashLoop::default(),
            refusal: None,
            has_worker: false,
            denied_identity: false,
            read_failures: 0,
        }
    }

    pub(super) fn pod(&self) -> &Pod {
        &self.pod
    }

    pub(super) fn is_missing_from(&self, list: u64) -> bool {
        !self.removed && self.list != list
    }

    pub(super) fn is_blocked(&self) -> bool {
        self.instance.as_ref().is_some_and(Instance::is_blocked)
    }

    pub(super) fn is_done(&self) -> bool {
        self.removed && self.instance.is_none() && self.past_instances.is_empty()
    }

    /// `inherited`: the pod's entries that an earlier leader left open.
    pub(super) fn update(
        &mut self,
        pod: Arc<Pod>,
        list: u64,
        inherited: Vec<InstanceKey>,
        ctx: &Context,
        backlog: &mut Backlog,
    ) {
        self.pod = pod;
        self.list = list;

        // The pod is back in the watch: its instance continues.
        if std::mem::take(&mut self.removed) {
            backlog.cancel_read(&self.pod.reference.uid);
            self.resume(backlog);
        }

        self.past_instances.extend(inherited);
        self.reconcile(ctx, backlog);
    }

    /// Reads the pod if something is unsettled. Otherwise it is done.
    pub(super) fn remove(&mut self, ctx: &Context, backlog: &mut Backlog) {
        self.removed = true;
        if self.has_worker {
            return;
        }

        let uid = &self.pod.reference.uid;
        backlog.unschedule(uid);

        let claimed = self.instance.as_ref().filter(|instance| instance.is_claimed()).map(Instance::key);
        let mut entries = claimed.into_iter().chain(&self.past_instances).filter_map(|key| ctx.ports.ledger.read(key));
        if entries.any(|entry| entry.closed.is_none() || entry.unsettled().next().is_some()) {
            backlog.add_read(uid, Duration::ZERO);
        } else {
            backlog.cancel_read(uid);
            self.instance = None;
            self.past_instances.clear();
        }
    }

    /// Does nothing while a worker serves the pod: its report triggers this again.
    pub(super) fn reconcile(&mut self, ctx: &Context, backlog: &mut Backlog) {
        if self.has_worker {
            return;
        }

        let pod = self.pod.clone();
        let uid = &pod.reference.uid;
        let outcome_of = |key: &InstanceKey| start_outcome(Some(&pod), &pod.reference, &key.container_id);
        if let Some(instance) = self.instance.take_if(|instance| outcome_of(instance.key()) != StartOutcome::Open) {
            let outcome = outcome_of(instance.key());
            self.crash_loop.ended(&outcome, instance.was_issued());
            if instance.is_claimed() {
                instance.end(outcome, backlog);
            }
            backlog.unschedule(uid);
        }

        self.apply_rules(ctx, backlog);
        // An earlier leader may have seen a newer state of this pod than this watch: a start may not be lost, but yet
        // to appear. Read the pod to find out.
        self.settle_past_instances(backlog, |key| match outcome_of(key) {
            StartOutcome::Lost => StartOutcome::Open,
            outcome => outcome,
        });

        if self
            .past_instances
            .iter()
            .any(|key| !self.serves(&key.container_id) && outcome_of(key) == StartOutcome::Lost)
        {
            backlog.add_read(uid, Duration::ZERO);
        }
    }

    pub(super) fn wake(&mut self, backlog: &mut Backlog) {
        let Some(instance) = &mut self.instance else { return };
        instance.unblock();
        // A running worker checks the circuit breakers itself.
        if !self.has_worker {
            instance.schedule(&self.pod, Duration::ZERO, backlog);
        }
    }

    pub(super) fn start(
        &mut self,
        task: &Task,
        login: Login,
        addresses: &mut Addresses,
        ctx: &Context,
    ) -> Result<Start, RetryAt> {
        // The worker's report schedules what the pod needs next.
        if self.has_worker || self.removed {
            return Err(None);
        }

        let instance = self.instance.as_mut().ok_or(None)?;
        let start = instance.start(&self.pod, task, login, addresses, ctx)?;
        self.has_worker = matches!(start, Start::Attempt(..));
        Ok(start)
    }

    pub(super) fn attempted(
        &mut self,
        key: &InstanceKey,
        progress: Box<Progress>,
        report: AttemptReport,
        ctx: &Context,
        backlog: &mut Backlog,
    ) {
        self.has_worker = false;
        let Some(instance) = self.instance.as_mut().filter(|instance| instance.key() == key) else { return };

        if matches!(report.end, AttemptEnd::WrongPod | AttemptEnd::NotProven(ProofError::AnotherPod(_))) {
            self.denied_identity = true;
            backlog.add_read(&key.pod, Duration::ZERO);
        }
        if let Some(wait) = instance.attempted(&self.pod, progress, report, ctx) {
            instance.schedule(&self.pod, wait, backlog);
        }

        self.catch_up(ctx, backlog);
    }

    pub(super) fn give_up(&mut self, ctx: &Context, backlog: &mut Backlog) {
        self.has_worker = false;
        if let Some(instance) = &mut self.instance {
            instance.close();
        }
        ctx.announce(&self.pod.reference, Announcement::GivenUp);
        self.catch_up(ctx, backlog);
    }

    /// An init container that still answers is served again.
    pub(super) fn liveness_checked(&mut self, key: &InstanceKey, answers: bool, ctx: &Context, backlog: &mut Backlog) {
        let Some(instance) = self.instance.as_mut().filter(|instance| instance.key() == key) else { return };
        if answers {
            // The end of the instance settles what the previous generation left open.
            self.past_instances.push(instance.reopen(&self.pod, ctx));
        }

        let wait = if answers { Duration::ZERO } else { instance.liveness_check_after() };
        instance.schedule(&self.pod, wait, backlog);
    }

    /// The pod was read by name: it was removed with something unsettled, it denied to be the pod that was addressed,
    /// or an earlier leader knew a start of it that the watch does not show. Returns what the watch has missed.
    pub(super) fn read(
        &mut self,
        found: Result<Option<Pod>, ReadError>,
        jitter: f64,
        ctx: &Context,
        backlog: &mut Backlog,
    ) -> Option<PodEvent> {
        // A worker that serves the pod again finds out by itself, and its report updates the pod.
        if self.has_worker {
            return None;
        }

        let watched = self.pod.clone();
        let pod = &watched.reference;
        let uid = &watched.reference.uid;
        let found = match found {
            Ok(found) => found,
            Err(error) => {
                self.read_failures += 1;
                tracing::debug!(%pod, pod.uid = %uid, %error, "the pod could not be read; trying again");
                backlog.add_read(uid, ATTEMPT.wait(self.read_failures, jitter));
                return None;
            }
        };

        self.read_failures = 0;
        if self.removed {
            self.settle_removed(found.as_ref(), backlog);
            return None;
        }

        let denied_identity = std::mem::take(&mut self.denied_identity);
        self.settle_past_instances(backlog, |key| start_outcome(found.as_ref(), pod, &key.container_id));

        match found.filter(|found| found.reference.uid == *uid && is_starting(found, ctx.ports.clock.now())) {
            // Otherwise the watch stays the source: it may be behind, but it never goes back.
            Some(found) => denied_identity.then(|| PodEvent::Applied(Arc::new(found))),
            None => Some(PodEvent::Removed(watched)),
        }
    }

    pub(super) fn delayed(&mut self, limit: Limit, backlog: &mut Backlog) {
        if let Some(instance) = &mut self.instance {
            instance.delayed(limit, backlog);
        }
    }

    pub(super) fn announce_delay(&self, since: Instant, ctx: &Context) {
        if let Some(instance) = &self.instance {
            instance.announce_delay(&self.pod.reference, since, ctx);
        }
    }

    pub(super) fn describe(&self, addresses: &Addresses, ctx: &Context, backlog: &Backlog) -> Work {
        let work = self.instance.as_ref().map_or_default(|instance| instance.describe(ctx));
        let waits = work.stage == Some(Stage::Waiting) && !self.has_worker;
        Work {
            in_progress: self.has_worker,
            next: backlog.scheduled_at(&self.pod.reference.uid).map(|at| at.saturating_duration_since(Instant::now())),
            crashes: self.crash_loop.crashes(),
            address: addresses.conflict(&self.pod).filter(|_| waits),
            ..work
        }
    }

    fn serves(&self, id: &ContainerId) -> bool {
        self.instance.as_ref().is_some_and(|instance| instance.key().container_id == *id)
    }

    /// Handles what the watch showed while a worker served the pod.
    fn catch_up(&mut self, ctx: &Context, backlog: &mut Backlog) {
        if self.removed { self.remove(ctx, backlog) } else { self.reconcile(ctx, backlog) }
    }

    fn resume(&self, backlog: &mut Backlog) {
        if let Some(instance) = self.instance.as_ref().filter(|_| !self.has_worker) {
            instance.resume(&self.pod, self.crash_loop.remaining(), backlog);
        }
    }

    /// Serves the start of the init container, and the role, that the pod asks for now.
    fn apply_rules(&mut self, ctx: &Context, backlog: &mut Backlog) {
        let rules = ctx.ports.rules.borrow().clone();
        match rules.decide(&self.pod) {
            Decision::Deliver(candidate) if self.serves(&candidate.container_id) => {
                self.update_role(&candidate.role, ctx, backlog);
            }
            Decision::Deliver(candidate) => self.serve(&candidate, &rules, ctx, backlog),
            Decision::Refuse(refusal) => {
                self.stop_serving(backlog);
                self.refuse(refusal, ctx);
            }
            Decision::Ignore => self.stop_serving(backlog),
            Decision::Wait => {}
        }
    }

    fn serve(&mut self, candidate: &Candidate, rules: &Rules, ctx: &Context, backlog: &mut Backlog) {
        let pod = &self.pod.reference;
        let uid = &self.pod.reference.uid;
        let role = &candidate.role;

        // Continue the last generation that an earlier leader left of this start. Older generations are settled when
        // the instance ends.
        let same = |key: &InstanceKey| key.container_id == candidate.container_id;
        let generation = self.past_instances.iter().filter(|key| same(key)).map(|key| key.generation).max();
        self.past_instances.retain(|key| !same(key) || Some(key.generation) != generation);

        let instance = self.instance.insert(Instance::new(uid, candidate, generation));
        self.past_instances.extend(instance.separate_from_old_role(ctx));
        self.refusal = None;

        let wait = self.crash_loop.started(ctx.crash_loop, ctx.jitter());
        instance.schedule(&self.pod, wait, backlog);

        // The API server accepts a pod without a service account only if it is a mirror pod.
        if self.pod.service_account.is_empty() {
            tracing::warn!(%pod, pod.uid = %uid, %role, "a mirror pod, which any node can create, asks for a secret_id");
            ctx.announce(pod, Announcement::MirrorPod);
        }

        if rules.is_denied(&self.pod, role) {
            tracing::warn!(%pod, pod.uid = %uid, %role, "no binding matches; enforced bindings would refuse this pod");
            ctx.ports.metrics.record_incident(Incident::NotBound, 1);
        }
        if !wait.is_zero() {
            ctx.ports.metrics.limited(Limit::Pod);
            instance.delayed(Limit::Pod, backlog);
        }
    }

    fn update_role(&mut self, role: &RoleName, ctx: &Context, backlog: &mut Backlog) {
        let Some(instance) = &mut self.instance else { return };
        let changed = instance.set_role(role);
        let was_refused = self.refusal.take().is_some();
        if changed || was_refused {
            self.past_instances.extend(instance.separate_from_old_role(ctx));
            // The reason for its wait may no longer apply.
            instance.unblock();
            self.resume(backlog);
        }
    }

    fn stop_serving(&mut self, backlog: &mut Backlog) {
        backlog.unschedule(&self.pod.reference.uid);
        if let Some(instance) = &mut self.instance {
            instance.unblock();
        }
    }

    fn refuse(&mut self, refusal: PodError, ctx: &Context) {
        if self.refusal.as_ref() == Some(&refusal) {
            return;
        }

        let pod = &self.pod.reference;
        tracing::warn!(%pod, pod.uid = %pod.uid, "no secret_id is delivered: {refusal}");

        if matches!(refusal, PodError::NotBound(..)) {
            ctx.ports.metrics.record_incident(Incident::NotBound, 1);
        }

        ctx.announce(pod, Announcement::PodRefused(refusal.clone()));
        self.refusal = Some(refusal);
    }

    /// Earlier generations of the start that is being served wait for its end.
    fn settle_past_instances(&mut self, backlog: &mut Backlog, outcome_of: impl Fn(&InstanceKey) -> StartOutcome) {
        for key in std::mem::take(&mut self.past_instances) {
            let outcome = outcome_of(&key);
            if outcome == StartOutcome::Open || self.serves(&key.container_id) {
                self.past_instances.push(key);
            } else {
                backlog.add_ended(key, outcome, Vec::new());
            }
        }
    }

    /// Settles all starts of a removed pod by the pod that now has its name.
    fn settle_removed(&mut self, found: Option<&Pod>, backlog: &mut Backlog) {
        let pod = self.pod.clone();
        let outcome_of = |key: &InstanceKey| match start_outcome(found, &pod.reference, &key.container_id) {
            // A sidecar keeps running: its status will never say more.
            StartOutcome::Open if found.is_some_and(runs_beside) => StartOutcome::Passed,
            outcome => outcome,
        };
        if let Some(instance) = self.instance.take_if(|instance| outcome_of(instance.key()) != StartOutcome::Open) {
            let outcome = outcome_of(instance.key());
            instance.end(outcome, backlog);
        }

        self.settle_past_instances(backlog, outcome_of);
        if !self.is_done() {
            // It is still starting: the watch will show it again, or a later read will show its end.
            backlog.add_read(&pod.reference.uid, ATTEMPT.max);
        }
    }
}
