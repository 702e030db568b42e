//! What the leader knows of each starting pod, and which pods use which address.
//!
//! There is one entry for each starting pod, so it is kept small.

use std::collections::{HashMap, HashSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::job::Progress;
use super::ports::LedgerPort;
use super::scheduler::Task;
use domain::backoff::Backoff;
use domain::ids::{AttemptId, ContainerId, InstanceKey, PodUid, RoleName, Timestamp};
use domain::limits::Limit;
use domain::pod::{Candidate, Pod, PodError, StartOutcome};

/// As many as fit into the ledger. Further pods wait until others have started.
pub(super) const MAX_TRACKED_PODS: usize = 65_536;

/// When so few are left, the pods that were dropped are listed again. The watch repeats all pods for that, which is
/// not worth it for each single one.
pub(super) const RESYNC_BELOW: usize = MAX_TRACKED_PODS / 16 * 15;

/// A watched pod with the controller's annotations, or one that an earlier leader left open.
pub(super) struct TrackedPod {
    /// As last seen. If only the ledger knows the pod, this has nothing but its name.
    pub(super) pod: Arc<Pod>,
    /// No longer starting, deleted, or never seen by this leader.
    pub(super) removed: bool,
    /// The complete list that last had this pod.
    pub(super) list: u64,
    /// The start of the init container that is being served.
    pub(super) instance: Option<Instance>,
    /// Earlier starts with something unsettled.
    pub(super) past_instances: Vec<InstanceKey>,
    /// Consecutive starts that cost a `secret_id` and ended without a delivery.
    pub(super) crashes: u32,
    /// The end of the crash-loop delay. Starts that end meanwhile do not change it, unless they cost a `secret_id`.
    pub(super) backed_off_until: Option<Instant>,
    /// Set once it was announced, so that a status change does not announce it again.
    pub(super) refusal: Option<PodError>,
    /// A worker owns the instance's progress.
    pub(super) has_worker: bool,
    /// The container at its address said that it is another pod: the next read replaces the status.
    pub(super) denied_identity: bool,
    pub(super) read_failures: u32,
}

/// One start of an init container.
pub(super) struct Instance {
    pub(super) key: InstanceKey,
    pub(super) role: RoleName,
    /// When this leader first saw it running.
    pub(super) seen_at: Instant,
    /// The start time reported by the kubelet.
    pub(super) running_since: Option<Timestamp>,
    pub(super) stage: Stage,
    /// Boxed, because most pods have none most of the time.
    pub(super) progress: Option<Box<Progress>>,
    /// The ledger has a claim for it, so its end must be settled.
    pub(super) claimed: bool,
    pub(super) issued: bool,
    pub(super) delay: Option<Delay>,
}

/// The limit that delays an attempt, and since when.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Delay {
    pub(super) limit: Limit,
    pub(super) since: Instant,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    Waiting,
    /// The push was accepted at this time. If the container keeps running, it is served again.
    Settled(Instant),
    Closed,
}

impl Instance {
    /// How long the container had been running at `now`.
    pub(super) fn waited(&self, wall: Timestamp, now: Instant) -> Duration {
        // The kubelet reports whole seconds, so its value counts only if it is longer than this leader's own.
        let by_kubelet = self.running_since.map(|since| wall.since(since).saturating_sub(Duration::from_secs(1)));
        now.duration_since(self.seen_at).max(by_kubelet.unwrap_or_default())
    }
}

impl TrackedPod {
    /// Boxed, because a hash map allocates up to twice its entries.
    pub(super) fn new(pod: Arc<Pod>, list: u64) -> Box<Self> {
        Box::new(Self {
            pod,
            removed: false,
            list,
            instance: None,
            past_instances: Vec::new(),
            crashes: 0,
            backed_off_until: None,
            refusal: None,
            has_worker: false,
            denied_identity: false,
            read_failures: 0,
        })
    }

    /// The attempt that a log line about this pod should name: claimed, with nothing issued yet.
    pub(super) fn attempt(&self) -> Option<&AttemptId> {
        self.instance.as_ref()?.progress.as_ref()?.claimed()
    }

    pub(super) fn task(&self) -> Task {
        let waiting = self.instance.as_ref().filter(|instance| instance.stage == Stage::Waiting);
        Task { namespace: self.pod.reference.namespace.clone(), role: waiting.map(|instance| instance.role.clone()) }
    }

    /// Starts to serve `candidate`. Returns the crash-loop delay before its first attempt.
    pub(super) fn start_instance(&mut self, candidate: &Candidate, crash_loop: Backoff, jitter: f64) -> Duration {
        // Continue the last generation that an earlier leader left of this start. Older generations are settled when
        // the instance ends.
        let same = |key: &InstanceKey| key.container_id == candidate.container_id;
        let generation = self.past_instances.iter().filter(|key| same(key)).map(|key| key.generation).max();
        self.past_instances.retain(|key| !same(key) || Some(key.generation) != generation);
        let now = Instant::now();
        self.instance = Some(Instance {
            key: InstanceKey {
                pod: self.pod.reference.uid.clone(),
                container: candidate.container.clone(),
                container_id: candidate.container_id.clone(),
                generation: generation.unwrap_or(0),
            },
            role: candidate.role.clone(),
            seen_at: now,
            running_since: candidate.running_since,
            stage: Stage::Waiting,
            progress: None,
            claimed: generation.is_some(),
            issued: false,
            delay: None,
        });
        self.refusal = None;
        // No delay for the first restart: its cause may be gone.
        let wait = if self.crashes > 1 { crash_loop.wait(self.crashes - 1, jitter) } else { Duration::ZERO };
        self.backed_off_until.get_or_insert(now + wait).saturating_duration_since(now)
    }

    /// Sets the role that the pod asks for. Returns whether the role changed, or the pod was refused before.
    pub(super) fn update_role(&mut self, role: &RoleName) -> bool {
        let was_refused = self.refusal.take().is_some();
        let Some(instance) = self.instance.as_mut().filter(|instance| instance.role != *role) else {
            return was_refused;
        };
        instance.role = role.clone();
        true
    }

    /// Starts a new generation if something is unsettled for another role: the ledger has one role for each
    /// generation and needs it to destroy the `secret_id`.
    pub(super) fn separate_from_old_role(&mut self, ledger: &dyn LedgerPort) {
        let Some(instance) = self.instance.as_mut().filter(|instance| instance.claimed) else { return };
        let entry = ledger.read(&instance.key);
        if entry.is_some_and(|entry| entry.role != instance.role && entry.unsettled().next().is_some()) {
            self.past_instances.push(instance.key.clone());
            instance.key.generation += 1;
        }
    }

    /// Counts a failed start for the crash-loop delay, which exists because each start costs a `secret_id`. A start
    /// that cost none, for example while Vault was down, does not count: otherwise an init container with a short
    /// `TIMEOUT` would never last until its turn.
    pub(super) fn count_end(&mut self, instance: &Instance, start_outcome: &StartOutcome) {
        self.crashes = match start_outcome {
            StartOutcome::Exited { code: 0, .. } | StartOutcome::Passed => 0,
            _ if !instance.issued => return,
            StartOutcome::Exited { .. } => self.crashes + 1,
            // The watch misses some starts of a fast crash loop.
            StartOutcome::Lost | StartOutcome::Open => self.crashes,
        };
        self.backed_off_until = None;
    }

    pub(super) fn serves(&self, id: &ContainerId) -> bool {
        self.instance.as_ref().is_some_and(|instance| instance.key.container_id == *id)
    }
}

/// All tracked pods, and the addresses of all starting pods.
#[derive(Default)]
pub(super) struct TrackedPods {
    pub(super) by_uid: HashMap<PodUid, Box<TrackedPod>>,
    /// Pods without the controller's annotations, whose address may have belonged to a tracked pod. At most
    /// [`MAX_TRACKED_PODS`].
    unannotated: HashMap<PodUid, (Box<[IpAddr]>, u64)>,
    /// Live pods without hostNetwork.
    pods_by_ip: HashMap<IpAddr, Vec<PodUid>>,
    /// Addresses with a running attempt.
    busy_ips: HashSet<IpAddr>,
}

/// Why a pod cannot be dialled now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Conflict {
    /// Another live pod shows the same address.
    Shared(IpAddr),
    /// Another pod at this address is being served.
    Busy,
}

impl TrackedPods {
    pub(super) fn set_addresses(&mut self, pod: &Pod, list: u64) {
        let uid = &pod.reference.uid;
        let unannotated = pod.role_request.is_none();
        if unannotated && self.unannotated.len() >= MAX_TRACKED_PODS && !self.unannotated.contains_key(uid) {
            return;
        }
        let before = self.addresses_of(uid);
        let now: &[IpAddr] = if pod.host_network || pod.deleting { &[] } else { &pod.ips };
        for gone in before.iter().filter(|ip| !now.contains(ip)) {
            self.remove_address(*gone, uid);
        }
        for new in now.iter().filter(|ip| !before.contains(ip)) {
            // Two pods with one address are rare.
            self.pods_by_ip.entry(*new).or_insert_with(|| Vec::with_capacity(1)).push(uid.clone());
        }
        if unannotated {
            self.unannotated.insert(uid.clone(), (now.into(), list));
        } else {
            self.unannotated.remove(uid);
        }
    }

    pub(super) fn remove_addresses(&mut self, uid: &PodUid) {
        for ip in self.addresses_of(uid) {
            self.remove_address(ip, uid);
        }
        self.unannotated.remove(uid);
    }

    /// All pods that were not in the complete list `list`.
    pub(super) fn missing_from(&self, list: u64) -> Vec<PodUid> {
        let annotated =
            self.by_uid.iter().filter(|(_, tracked)| !tracked.removed && tracked.list != list).map(|(uid, _)| uid);
        let unannotated = self.unannotated.iter().filter(|(_, (_, seen))| *seen != list).map(|(uid, _)| uid);
        let mut missing: Vec<PodUid> = annotated.chain(unannotated).cloned().collect();
        // Sorted, so that simulations are reproducible.
        missing.sort_unstable();
        missing
    }

    /// Reserves the addresses of `pod` for a worker.
    pub(super) fn reserve_addresses(&mut self, pod: &Pod) -> Result<(), Conflict> {
        if let Some(conflict) = self.conflict(pod) {
            return Err(conflict);
        }
        self.busy_ips.extend(&pod.ips);
        Ok(())
    }

    pub(super) fn conflict(&self, pod: &Pod) -> Option<Conflict> {
        let uid = &pod.reference.uid;
        if !pod.host_network {
            let shared =
                |ip: &&IpAddr| self.pods_by_ip.get(ip).is_some_and(|pods| pods.iter().any(|other| other != uid));
            if let Some(ip) = pod.ips.iter().find(shared) {
                return Some(Conflict::Shared(*ip));
            }
        }
        pod.ips.iter().any(|ip| self.busy_ips.contains(ip)).then_some(Conflict::Busy)
    }

    pub(super) fn release_addresses(&mut self, addresses: &[IpAddr]) {
        for ip in addresses {
            self.busy_ips.remove(ip);
        }
    }

    fn addresses_of(&self, uid: &PodUid) -> Vec<IpAddr> {
        if let Some((addresses, _)) = self.unannotated.get(uid) {
            return addresses.to_vec();
        }
        let Some(tracked) = self.by_uid.get(uid) else { return Vec::new() };
        tracked
            .pod
            .ips
            .iter()
            .copied()
            .filter(|ip| self.pods_by_ip.get(ip).is_some_and(|pods| pods.contains(uid)))
            .collect()
    }

    fn remove_address(&mut self, ip: IpAddr, uid: &PodUid) {
        if let Some(pods) = self.pods_by_ip.get_mut(&ip) {
            pods.retain(|other| other != uid);
            if pods.is_empty() {
                self.pods_by_ip.remove(&ip);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::pod;

    fn ip(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    #[test]
    fn an_address_of_two_live_pods_is_not_dialled() {
        let mut pods = TrackedPods::default();
        let (annotated, mut other) = (pod("a", "10.0.0.9"), pod("b", "10.0.0.9"));
        other.role_request = None;
        pods.by_uid.insert(annotated.reference.uid.clone(), TrackedPod::new(Arc::new(annotated.clone()), 1));
        pods.set_addresses(&annotated, 1);
        pods.set_addresses(&other, 1);
        assert_eq!(pods.reserve_addresses(&annotated), Err(Conflict::Shared(ip("10.0.0.9"))));
        pods.remove_addresses(&other.reference.uid);
        assert_eq!(pods.reserve_addresses(&annotated), Ok(()));
        assert_eq!(pods.reserve_addresses(&annotated), Err(Conflict::Busy));
        pods.release_addresses(&annotated.ips);
        assert_eq!(pods.reserve_addresses(&annotated), Ok(()));
    }

    #[test]
    fn a_terminating_pod_has_no_address() {
        let mut pods = TrackedPods::default();
        let (annotated, mut other) = (pod("a", "10.0.0.9"), pod("b", "10.0.0.9"));
        other.deleting = true;
        pods.set_addresses(&other, 1);
        assert_eq!(pods.reserve_addresses(&annotated), Ok(()));
    }

    #[test]
    fn a_pod_not_in_a_complete_list_is_missing() {
        let mut pods = TrackedPods::default();
        let annotated = pod("a", "10.0.0.1");
        let mut unannotated = pod("b", "10.0.0.2");
        unannotated.role_request = None;
        pods.by_uid.insert(annotated.reference.uid.clone(), TrackedPod::new(Arc::new(annotated.clone()), 1));
        pods.set_addresses(&unannotated, 1);
        assert!(pods.missing_from(1).is_empty());
        assert_eq!(pods.missing_from(2).len(), 2);
    }
}
