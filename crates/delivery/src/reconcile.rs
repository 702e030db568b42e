//! Reconciles what is tracked of a pod with its current state.
//!
//! No attempt may stay scheduled that the pod no longer asks for.

use std::sync::Arc;

use tokio::time::Instant;

use super::job::UnsettledToken;
use super::ports::Incident;
use super::reports::liveness_check_after;
use super::scheduler::Waiter;
use super::service::Service;
use super::tracked_pods::{MAX_TRACKED_PODS, RESYNC_BELOW, Stage, TrackedPod};
use domain::announcement::Announcement;
use domain::binding::Rules;
use domain::ids::{InstanceKey, PodUid};
use domain::limits::Limit;
use domain::pod::{Decision, Pod, PodError, StartOutcome, start_outcome};

impl Service {
    pub(super) fn pod_updated(&mut self, pod: Arc<Pod>) {
        let uid = pod.reference.uid.clone();
        let known = self.pods.by_uid.contains_key(&uid);
        if !known && pod.role_request.is_some() && self.pods.by_uid.len() >= MAX_TRACKED_PODS {
            self.ctx.ports.metrics.record_incident(Incident::TooManyPods, 1);
            self.over_capacity = true;
            return;
        }
        // After the check above: the addresses of an annotated pod that is not tracked would never be removed.
        self.pods.set_addresses(&pod, self.list);
        if !known && pod.role_request.is_none() {
            return;
        }
        let tracked = self.pods.by_uid.entry(uid.clone()).or_insert_with(|| TrackedPod::new(pod.clone(), self.list));
        tracked.pod = pod;
        tracked.list = self.list;
        if std::mem::take(&mut tracked.removed) {
            self.pod_returned(&uid);
        }
        let Some(tracked) = self.pods.by_uid.get_mut(&uid) else { return };
        if let Some(keys) = self.open_in_ledger.remove(&uid) {
            tracked.past_instances.extend(keys);
        }
        self.evaluate(&uid);
    }

    /// Whether pods were dropped for lack of room, and there is room now. The caller then subscribes to all pods
    /// again.
    pub(super) fn should_resync(&mut self) -> bool {
        self.pods.by_uid.len() <= RESYNC_BELOW && std::mem::take(&mut self.over_capacity)
    }

    /// Does nothing while a worker serves the pod: its report triggers this again.
    pub(super) fn evaluate(&mut self, uid: &PodUid) {
        let Some(tracked) = self.pods.by_uid.get_mut(uid).filter(|tracked| !tracked.has_worker) else { return };
        let pod = tracked.pod.clone();
        let fate_of = |key: &InstanceKey| start_outcome(Some(&pod), &pod.reference, &key.container_id);
        let mut ended: Vec<(InstanceKey, StartOutcome, Vec<UnsettledToken>)> = Vec::new();
        if let Some(instance) = tracked.instance.take_if(|instance| fate_of(&instance.key) != StartOutcome::Open) {
            let start_outcome = fate_of(&instance.key);
            tracked.count_end(&instance, &start_outcome);
            let tokens = instance.progress.map(|progress| progress.tokens).unwrap_or_default();
            if instance.claimed {
                ended.push((instance.key, start_outcome, tokens));
            }
            self.scheduler.remove(&Waiter::Push(uid.clone()));
            self.blocked.remove(uid);
        }
        let rules = self.ctx.ports.rules.borrow().clone();
        let decision = rules.decide(&pod);
        self.apply_decision(uid, &decision, &rules);
        let Some(tracked) = self.pods.by_uid.get_mut(uid) else { return };
        let serves =
            |key: &InstanceKey| tracked.instance.as_ref().is_some_and(|i| i.key.container_id == key.container_id);
        let mut in_doubt = false;
        for key in std::mem::take(&mut tracked.past_instances) {
            match fate_of(&key) {
                start_outcome if serves(&key) || start_outcome == StartOutcome::Open => {
                    tracked.past_instances.push(key);
                }
                // An earlier leader may have seen a newer state of this pod than this watch: the start may not be
                // lost, but yet to appear. Read the pod to find out.
                StartOutcome::Lost => {
                    tracked.past_instances.push(key);
                    in_doubt = true;
                }
                start_outcome => ended.push((key, start_outcome, Vec::new())),
            }
        }
        if in_doubt {
            self.reads.put(uid.clone(), Instant::now());
        }
        if let Decision::Refuse(refusal) = decision
            && tracked.refusal.as_ref() != Some(&refusal)
        {
            tracing::warn!(pod = %pod.reference, pod.uid = %uid, "no secret_id is delivered: {refusal}");
            if matches!(refusal, PodError::NotBound(..)) {
                self.ctx.ports.metrics.record_incident(Incident::NotBound, 1);
            }
            self.ctx.ports.recorder.announce(&pod.reference, Announcement::PodRefused(refusal.clone()));
            tracked.refusal = Some(refusal);
        }
        for (key, start_outcome, tokens) in ended {
            self.record_end(key, start_outcome, tokens);
        }
    }

    /// Serves the start of the init container, and the role, that the pod asks for now.
    fn apply_decision(&mut self, uid: &PodUid, decision: &Decision, rules: &Rules) {
        let Some(tracked) = self.pods.by_uid.get_mut(uid) else { return };
        match decision {
            Decision::Deliver(candidate) if !tracked.serves(&candidate.container_id) => {
                let wait = tracked.start_instance(candidate, self.crash_loop, self.ctx.jitter());
                tracked.separate_from_old_role(&*self.ctx.ports.ledger);
                self.scheduler.put(Waiter::Push(uid.clone()), tracked.task(), Instant::now() + wait);
                let pod = &tracked.pod.reference;
                // The API server accepts a pod without a service account only if it is a mirror pod.
                if tracked.pod.service_account.is_empty() {
                    let role = &candidate.role;
                    tracing::warn!(%pod, pod.uid = %uid, %role, "a mirror pod, which any node can create, asks for a secret_id");
                    self.ctx.ports.recorder.announce(pod, Announcement::MirrorPod);
                }
                if rules.is_denied(&tracked.pod, &candidate.role) {
                    let role = &candidate.role;
                    tracing::warn!(%pod, pod.uid = %uid, %role, "no binding matches; enforced bindings would refuse this pod");
                    self.ctx.ports.metrics.record_incident(Incident::NotBound, 1);
                }
                if !wait.is_zero() {
                    self.delayed(uid, Limit::Pod);
                }
            }
            Decision::Deliver(candidate) => {
                if !tracked.update_role(&candidate.role) {
                    return;
                }
                tracked.separate_from_old_role(&*self.ctx.ports.ledger);
                // The reason for its wait may no longer apply.
                self.blocked.remove(uid);
                self.resume(uid);
            }
            Decision::Ignore | Decision::Refuse(_) => {
                self.scheduler.remove(&Waiter::Push(uid.clone()));
                self.blocked.remove(uid);
            }
            Decision::Wait => {}
        }
    }

    /// Schedules what the instance needs next.
    pub(super) fn resume(&mut self, uid: &PodUid) {
        let Some(tracked) = self.pods.by_uid.get(uid) else { return };
        let Some(instance) = &tracked.instance else { return };
        let now = Instant::now();
        let due = match instance.stage {
            Stage::Waiting => tracked.backed_off_until.map_or(now, |until| until.max(now)),
            Stage::Settled(since) => since + liveness_check_after(instance.key.generation),
            Stage::Closed => return,
        };
        self.schedule(uid, due);
    }
}
