//! All pods that the leader tracks. Passes each event and report to its pod, and forgets the pods that are settled.
//!
//! A pod that the watch does not show may still exist: only a fresh read proves that it is gone.

use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::Arc;

use tokio::time::Instant;

use super::addresses::Addresses;
use super::backlog::Backlog;
use super::instance::{Login, RetryAt};
use super::tracked_pod::TrackedPod;
use super::workers::Start;
use crate::calls::Calls;
use crate::context::Context;
use crate::ports::{Incident, PodEvent, ReadError};
use crate::scheduler::Task;
use crate::worker::AttemptReport;
use crate::worker::job::{Job, Progress};
use domain::ids::{InstanceKey, PodRef, PodUid};
use domain::limits::Limit;
use domain::pod::{Phase, Pod};
use domain::work::Work;

/// As many as fit into the ledger. Further pods wait until others have started.
pub(crate) const MAX_TRACKED_PODS: usize = 65_536;

/// When so few are left, the pods that were dropped are listed again. The watch repeats all pods for that, which is
/// not worth it for each single one.
pub(crate) const RESYNC_BELOW: usize = MAX_TRACKED_PODS / 16 * 15;

pub(super) struct Pods {
    ctx: Arc<Context>,
    /// Boxed, because a hash map allocates up to twice its entries.
    by_uid: HashMap<PodUid, Box<TrackedPod>>,
    addresses: Addresses,
    /// The ledger's open entries at the start of this leadership, by pod, until the pod is seen or read.
    open_in_ledger: BTreeMap<PodUid, Vec<InstanceKey>>,
    /// The number of the watch's current complete list.
    list: u64,
    /// Some pods were dropped for lack of room.
    over_capacity: bool,
    login: Login,
}

impl Pods {
    pub(super) fn new(ctx: Arc<Context>) -> Self {
        Self {
            ctx,
            by_uid: HashMap::new(),
            addresses: Addresses::default(),
            open_in_ledger: BTreeMap::new(),
            list: 0,
            over_capacity: false,
            login: Login::PendingSince(Instant::now()),
        }
    }

    pub(super) fn inherit_open_entries(&mut self) {
        for (key, _) in self.ctx.ports.ledger.open() {
            self.open_in_ledger.entry(key.pod.clone()).or_default().push(key);
        }
    }

    pub(super) fn observe(&mut self, event: PodEvent, backlog: &mut Backlog) {
        match event {
            PodEvent::Restarted => self.list += 1,
            PodEvent::Applied(pod) => self.update(pod, backlog),
            PodEvent::Removed(pod) => self.remove(&pod.reference.uid, backlog),
            PodEvent::Synced => {
                self.missing_from(self.list).iter().for_each(|uid| self.remove(uid, backlog));
                self.adopt_orphans(backlog);
            }
        }
    }

    /// Whether pods were dropped for lack of room, and there is room now. The caller then subscribes to all pods
    /// again.
    pub(super) fn should_resync(&mut self) -> bool {
        if self.by_uid.len() > RESYNC_BELOW {
            return false;
        }
        std::mem::take(&mut self.over_capacity)
    }

    pub(super) fn reconcile_all(&mut self, backlog: &mut Backlog) {
        in_order(self.by_uid.iter_mut()).for_each(|tracked| tracked.reconcile(&self.ctx, backlog));
    }

    pub(super) fn logged_in(&mut self, backlog: &mut Backlog) {
        self.login = Login::Done;
        self.wake_blocked(backlog);
    }

    /// Schedules all pods that waited for the login or for a circuit breaker.
    pub(super) fn wake_blocked(&mut self, backlog: &mut Backlog) {
        let blocked = self.by_uid.iter_mut().filter(|(_, tracked)| tracked.is_blocked());
        in_order(blocked).for_each(|tracked| tracked.wake(backlog));
    }

    /// Settles claims that were committed after their proposal had timed out, and whose pod is no longer tracked.
    pub(super) fn adopt_late_claims(&mut self, calls: &Calls, backlog: &mut Backlog) {
        // Until the first list is complete, it is unknown which pods are gone.
        if !self.open_in_ledger.is_empty() {
            return;
        }

        for (key, entry) in self.ctx.ports.ledger.open() {
            let has_owner = self.by_uid.contains_key(&key.pod) || calls.is_calling(&key.pod);
            if !has_owner && entry.unsettled().next().is_none() {
                self.open_in_ledger.entry(key.pod.clone()).or_default().push(key);
            }
        }

        self.adopt_orphans(backlog);
    }

    /// It is the pod's turn.
    pub(super) fn start(&mut self, uid: &PodUid, task: &Task) -> Result<Start, RetryAt> {
        self.by_uid.get_mut(uid).ok_or(None)?.start(task, self.login, &mut self.addresses, &self.ctx)
    }

    pub(super) fn attempted(
        &mut self,
        job: &Job,
        progress: Box<Progress>,
        report: AttemptReport,
        backlog: &mut Backlog,
    ) {
        self.addresses.release(&job.addresses);
        self.with_pod(&job.pod.uid, |tracked, ctx| tracked.attempted(&job.key, progress, report, ctx, backlog));
    }

    /// A panic is a bug. It costs this pod its delivery and affects no other pod.
    pub(super) fn give_up(&mut self, uid: &PodUid, addresses: &[IpAddr], backlog: &mut Backlog) {
        self.addresses.release(addresses);
        self.with_pod(uid, |tracked, ctx| tracked.give_up(ctx, backlog));
    }

    pub(super) fn liveness_checked(&mut self, key: &InstanceKey, answers: bool, backlog: &mut Backlog) {
        self.with_pod(&key.pod, |tracked, ctx| tracked.liveness_checked(key, answers, ctx, backlog));
    }

    pub(super) fn read(&mut self, uid: &PodUid, found: Result<Option<Pod>, ReadError>, backlog: &mut Backlog) {
        let jitter = self.ctx.jitter();
        if let Some(missed) = self.with_pod(uid, |tracked, ctx| tracked.read(found, jitter, ctx, backlog)).flatten() {
            self.observe(missed, backlog);
        }
    }

    pub(super) fn delayed(&mut self, uid: &PodUid, limit: Limit, backlog: &mut Backlog) {
        self.with_pod(uid, |tracked, _| tracked.delayed(limit, backlog));
    }

    pub(super) fn announce_delay(&mut self, uid: &PodUid, since: Instant) {
        self.with_pod(uid, |tracked, ctx| tracked.announce_delay(since, ctx));
    }

    pub(super) fn reference(&self, uid: &PodUid) -> Option<&PodRef> {
        Some(&self.by_uid.get(uid)?.pod().reference)
    }

    pub(super) fn describe(&self, uid: &PodUid, backlog: &Backlog) -> Option<Work> {
        Some(self.by_uid.get(uid)?.describe(&self.addresses, &self.ctx, backlog))
    }

    /// Changes a pod if it is tracked, and forgets it if nothing is left to do.
    fn with_pod<R>(&mut self, uid: &PodUid, change: impl FnOnce(&mut TrackedPod, &Context) -> R) -> Option<R> {
        let tracked = self.by_uid.get_mut(uid)?;
        let result = change(tracked, &self.ctx);
        if tracked.is_done() {
            self.by_uid.remove(uid);
        }
        Some(result)
    }

    fn update(&mut self, pod: Arc<Pod>, backlog: &mut Backlog) {
        let uid = pod.reference.uid.clone();
        let known = self.by_uid.get(&uid);
        let annotated = pod.role_request.is_some();
        if known.is_none() && annotated && self.by_uid.len() >= MAX_TRACKED_PODS {
            self.ctx.ports.metrics.record_incident(Incident::TooManyPods, 1);
            self.over_capacity = true;
            return;
        }

        // After the check above: the addresses of an annotated pod that is not tracked would never be removed.
        self.addresses.update(&pod, known.map_or(&[], |tracked| &tracked.pod().ips), self.list);

        if known.is_some() || annotated {
            let inherited = self.open_in_ledger.remove(&uid).unwrap_or_default();
            let tracked = self.by_uid.entry(uid).or_insert_with(|| Box::new(TrackedPod::new(pod.clone(), Vec::new())));
            tracked.update(pod, self.list, inherited, &self.ctx, backlog);
        }
    }

    fn remove(&mut self, uid: &PodUid, backlog: &mut Backlog) {
        self.addresses.remove(uid, self.by_uid.get(uid).map_or(&[], |tracked| &tracked.pod().ips));
        self.with_pod(uid, |tracked, ctx| tracked.remove(ctx, backlog));
    }

    /// All pods that were not in the complete list `list`.
    fn missing_from(&self, list: u64) -> Vec<PodUid> {
        let annotated = self.by_uid.iter().filter(|(_, tracked)| tracked.is_missing_from(list)).map(|(uid, _)| uid);
        in_order(annotated.chain(self.addresses.missing_from(list)).map(|uid| (uid, uid.clone()))).collect()
    }

    /// Reads the pods that have open entries in the ledger and are not in the complete list.
    fn adopt_orphans(&mut self, backlog: &mut Backlog) {
        for (uid, keys) in std::mem::take(&mut self.open_in_ledger) {
            let Some(entry) = keys.iter().find_map(|key| self.ctx.ports.ledger.read(key)) else { continue };
            let pod = Pod {
                reference: entry.pod,
                node: "".into(),
                service_account: "".into(),
                host_network: false,
                deleting: false,
                grace_ends: None,
                phase: Phase::Unknown,
                ips: Vec::new(),
                login: None,
                has_identity: false,
                has_keep: false,
                runs_to_completion: false,
                oversight: None,
                role_request: None,
            };

            self.by_uid.insert(uid.clone(), Box::new(TrackedPod::new(Arc::new(pod), keys)));
            self.remove(&uid, backlog);
        }
    }
}

/// The order of a hash map differs in each run, and a simulation must be reproducible.
fn in_order<'a, T>(pods: impl Iterator<Item = (&'a PodUid, T)>) -> impl Iterator<Item = T> {
    let mut pods: Vec<_> = pods.collect();
    pods.sort_unstable_by_key(|(uid, _)| *uid);
    pods.into_iter().map(|(_, pod)| pod)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::env::TestEnv;
    use crate::tests::fixtures::pod;

    #[tokio::test]
    async fn a_pod_not_in_a_complete_list_is_missing() {
        let env = TestEnv::new();
        let mut pods = Pods::new(Arc::new(Context::new(env.ports(), env.leadership(), &env.limits)));
        for pod in [pod("a", "10.0.0.1"), Pod { role_request: None, ..pod("b", "10.0.0.2") }] {
            pods.update(Arc::new(pod), &mut Backlog::new(&env.limits));
        }

        assert!(pods.missing_from(0).is_empty());
        assert_eq!(pods.missing_from(1).len(), 2);
    }
}
