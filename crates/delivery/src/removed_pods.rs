//! Settles the deliveries of pods that were removed, and reads single pods by name.
//!
//! A pod that the watch does not show may still exist: only a fresh read proves that it is gone.

use std::sync::Arc;

use tokio::time::Instant;

use super::context::{MAX_READS, READ_PAUSE};
use super::ports::ReadError;
use super::scheduler::Waiter;
use super::service::{Report, Service};
use super::tracked_pods::TrackedPod;
use domain::backoff::ATTEMPT;
use domain::ids::{InstanceKey, PodUid};
use domain::pod::{Phase, Pod, StartOutcome, is_starting, runs_beside, start_outcome};

impl Service {
    pub(super) fn pod_removed(&mut self, uid: &PodUid) {
        self.pods.remove_addresses(uid);
        let Some(tracked) = self.pods.by_uid.get_mut(uid) else { return };
        tracked.removed = true;
        if tracked.has_worker {
            return;
        }
        self.scheduler.remove(&Waiter::Push(uid.clone()));
        let ledger = &self.ctx.ports.ledger;
        let served = tracked.instance.as_ref().filter(|instance| instance.claimed).map(|instance| &instance.key);
        let unsettled = |key: &&InstanceKey| {
            ledger.read(key).is_some_and(|entry| entry.closed.is_none() || entry.unsettled().next().is_some())
        };
        if served.into_iter().chain(&tracked.past_instances).any(|key| unsettled(&key)) {
            self.reads.put(uid.clone(), Instant::now());
        } else {
            self.pods.by_uid.remove(uid);
            self.blocked.remove(uid);
            self.reads.remove(uid);
        }
    }

    /// Reads the pods that have open entries in the ledger and are not in the complete list.
    pub(super) fn adopt_orphans(&mut self) {
        for (uid, keys) in std::mem::take(&mut self.open_in_ledger) {
            let entry = keys.iter().find_map(|key| self.ctx.ports.ledger.read(key));
            let Some(entry) = entry else { continue };
            let pod = Pod {
                reference: entry.pod,
                node: "".into(),
                service_account: "".into(),
                host_network: false,
                deleting: false,
                grace_ends: None,
                phase: Phase::Unknown,
                ips: Vec::new(),
                role_request: None,
            };
            let mut tracked = TrackedPod::new(Arc::new(pod), self.list);
            tracked.past_instances = keys;
            self.pods.by_uid.insert(uid.clone(), tracked);
            self.pod_removed(&uid);
        }
    }

    /// Settles claims that were committed after their proposal had timed out, and whose pod is no longer tracked.
    pub(super) fn adopt_late_claims(&mut self) {
        // Until the first list is complete, it is unknown which pods are gone.
        if !self.open_in_ledger.is_empty() {
            return;
        }
        for (key, entry) in self.ctx.ports.ledger.open() {
            let has_owner = self.pods.by_uid.contains_key(&key.pod) || self.calls.is_calling(&key.pod);
            if !has_owner && entry.unsettled().next().is_none() {
                self.open_in_ledger.entry(key.pod.clone()).or_default().push(key);
            }
        }
        self.adopt_orphans();
    }

    /// The pod is back in the watch: its instance continues.
    pub(super) fn pod_returned(&mut self, uid: &PodUid) {
        self.reads.remove(uid);
        if self.pods.by_uid.get(uid).is_some_and(|tracked| !tracked.has_worker) {
            self.resume(uid);
        }
    }

    pub(super) fn start_reads(&mut self) {
        let now = Instant::now();
        if now < self.next_read || self.readers.len() >= MAX_READS {
            return;
        }
        let Some(uid) = self.reads.pop(now) else { return };
        let Some(tracked) = self.pods.by_uid.get(&uid) else { return };
        self.next_read = now + READ_PAUSE;
        let (ctx, reference) = (self.ctx.clone(), tracked.pod.reference.clone());
        let reader = self.tasks.spawn(async move {
            let found = ctx.ports.feed.read(&reference.namespace, &reference.name).await;
            Report::Read { uid, found }
        });
        self.readers.insert(reader.id());
    }

    /// Handles a pod that was read by name: it was removed with something unsettled, it denied to be the pod that was
    /// addressed, or an earlier leader knew a start of it that the watch does not show.
    pub(super) fn pod_read(&mut self, uid: &PodUid, found: Result<Option<Pod>, ReadError>) {
        let (jitter, wall) = (self.ctx.jitter(), self.ctx.ports.clock.now());
        // A worker that serves the pod again finds out by itself, and its report updates the pod.
        let Some(tracked) = self.pods.by_uid.get_mut(uid).filter(|tracked| !tracked.has_worker) else { return };
        let found = match found {
            Ok(found) => found,
            Err(error) => {
                tracked.read_failures += 1;
                let wait = ATTEMPT.wait(tracked.read_failures, jitter);
                tracing::debug!(pod = %tracked.pod.reference, pod.uid = %uid, %error, "the pod could not be read; trying again");
                self.reads.put(uid.clone(), Instant::now() + wait);
                return;
            }
        };
        tracked.read_failures = 0;
        if tracked.removed {
            self.settle_removed(uid, found.as_ref());
            return;
        }
        let denied_identity = std::mem::take(&mut tracked.denied_identity);
        let serves =
            |key: &InstanceKey| tracked.instance.as_ref().is_some_and(|i| i.key.container_id == key.container_id);
        let reference = &tracked.pod.reference;
        let (open, ended): (Vec<_>, Vec<_>) = std::mem::take(&mut tracked.past_instances)
            .into_iter()
            .map(|key| (start_outcome(found.as_ref(), reference, &key.container_id), key))
            .partition(|(start_outcome, key)| serves(key) || *start_outcome == StartOutcome::Open);
        tracked.past_instances = open.into_iter().map(|(_, key)| key).collect();
        for (start_outcome, key) in ended {
            self.record_end(key, start_outcome, Vec::new());
        }
        match found.filter(|pod| pod.reference.uid == *uid && is_starting(pod, wall)) {
            // Otherwise the watch stays the source: it may be behind, but it never goes back.
            Some(pod) if denied_identity => self.pod_updated(Arc::new(pod)),
            Some(_) => {}
            None => self.pod_removed(uid),
        }
    }

    /// Settles all starts of a removed pod by the pod that now has its name.
    fn settle_removed(&mut self, uid: &PodUid, found: Option<&Pod>) {
        let Some(tracked) = self.pods.by_uid.get_mut(uid) else { return };
        let reference = tracked.pod.reference.clone();
        let fate_of = |key: &InstanceKey| match start_outcome(found, &reference, &key.container_id) {
            // A sidecar keeps running: its status will never say more.
            StartOutcome::Open if found.is_some_and(runs_beside) => StartOutcome::Passed,
            start_outcome => start_outcome,
        };
        let mut ended = Vec::new();
        if let Some(instance) = tracked.instance.take_if(|instance| fate_of(&instance.key) != StartOutcome::Open) {
            let tokens = instance.progress.map(|progress| progress.tokens).unwrap_or_default();
            ended.push((instance.key, tokens));
        }
        for key in tracked.past_instances.extract_if(.., |key| fate_of(key) != StartOutcome::Open) {
            ended.push((key, Vec::new()));
        }
        if tracked.instance.is_none() && tracked.past_instances.is_empty() {
            self.pods.by_uid.remove(uid);
            self.blocked.remove(uid);
        } else {
            // It is still starting: the watch will show it again, or a later read will show its end.
            self.reads.put(uid.clone(), Instant::now() + ATTEMPT.max);
        }
        for (key, tokens) in ended {
            let start_outcome = fate_of(&key);
            self.record_end(key, start_outcome, tokens);
        }
    }
}
