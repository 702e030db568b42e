//! Decides in which namespaces the leader writes the ConfigMap with its CAs, and when.
//!
//! A namespace needs the ConfigMap while it has an annotated pod. Running pods need it too: while one source of a
//! projected volume is missing, the kubelet does not refresh the pod's token. They are not kept in memory, so the leader
//! searches a namespace for one before it restores a ConfigMap or repeats a failed write.
//!
//! Every request is followed by a pause. Times count from the start of the leadership.

mod failure;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

pub use self::failure::{FailureKind, WriteFailure};
use super::announcement::Announcement;
use super::backoff::Backoff;
use super::ids::{PodRef, PodUid};
use super::pod::{ContainerStatus, Decision, Pod, RoleRequest, Target, decide};

/// Most errors need an operator. The kubelet tries a missing volume again every two minutes.
pub const RETRY: Backoff = Backoff { initial: Duration::from_secs(4), max: Duration::from_secs(60) };
/// After a successful write: another controller may undo each one.
const WRITE_PAUSE: Duration = Duration::from_secs(5);
/// A slow admission webhook in one namespace must not delay the others.
const MAX_REQUESTS: usize = 8;
/// Between two Events on one pod. The API server keeps an Event for an hour.
const EVENT_INTERVAL: Duration = Duration::from_secs(300);
/// Without any permission, the ConfigMap may come from Git, or no pod may mount it. So only pods that have waited this
/// long for their sandbox get the Event.
const MOUNT_PATIENCE: Duration = Duration::from_secs(30);

/// The name of the ConfigMap with the CAs of the controller behind `service`.
pub fn ca_config_map(service: &str) -> String {
    format!("{service}-ca")
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Request {
    /// Answer with [`Reconciler::written`] or [`Reconciler::failed`].
    Write,
    /// Search for an annotated pod. Answer with [`Reconciler::searched`] or [`Reconciler::failed`].
    Search,
}

#[derive(Default)]
pub struct Reconciler {
    namespaces: BTreeMap<Arc<str>, Namespace>,
    /// The namespaces that may need a request. The others cost no time.
    open: BTreeSet<Arc<str>>,
    /// The controller may list the ConfigMaps, so it knows which are missing.
    is_listed: bool,
    /// Counts the changes of the CAs.
    generation: u64,
    /// Counts the lists of pods.
    pod_list: u64,
    requests: usize,
    announcements: Vec<(PodRef, Announcement)>,
}

#[derive(Default)]
struct Namespace {
    /// Annotated pods whose init container has not started.
    waiting: BTreeMap<PodUid, WaitingPod>,
    /// The resource version of the ConfigMap, if it exists.
    stored: Option<String>,
    /// The resource version after the last write, and the generation of its CAs.
    written: Option<(String, u64)>,
    /// A search has found a pod since the last write.
    has_pod: bool,
    in_flight: Option<InFlight>,
    not_before: Duration,
    failures: u32,
    failure: Option<WriteFailure>,
}

struct InFlight {
    generation: u64,
    /// The ConfigMap has changed meanwhile, so the answer may be outdated.
    is_overtaken: bool,
}

struct WaitingPod {
    pod: Arc<Pod>,
    list: u64,
    since: Duration,
    next_event: Duration,
}

impl Reconciler {
    pub fn pod_list_started(&mut self) {
        self.pod_list += 1;
    }

    pub fn pod_list_completed(&mut self) {
        for namespace in self.namespaces.values_mut() {
            namespace.waiting.retain(|_, waiting| waiting.list == self.pod_list);
        }
    }

    pub fn pod_changed(&mut self, pod: &Arc<Pod>, now: Duration) {
        // It starts without the ConfigMap, and needs it for its reports.
        if pod.login.is_some() && pod.has_keep && !pod.deleting {
            self.open(&pod.reference.namespace);
        }
        if !matches!(decide(pod), Decision::Wait | Decision::Deliver(_)) {
            return self.pod_removed(&pod.reference);
        }

        let is_listed = self.is_listed;
        let list = self.pod_list;
        let uid = &pod.reference.uid;
        let namespace = self.open(&pod.reference.namespace);
        let before = namespace.waiting.remove(uid);

        if has_started(pod) {
            return;
        }
        if before.is_none() && !is_listed {
            // The ConfigMap may have been deleted.
            namespace.stored = None;
        }

        let (since, next_event) = before.map_or((now, now), |before| (before.since, before.next_event));
        let mut waiting = WaitingPod { pod: pod.clone(), list, since, next_event };
        let event = namespace.reportable().and_then(|failure| waiting.event(failure, is_listed, now));
        namespace.waiting.insert(uid.clone(), waiting);
        self.announcements.extend(event);
    }

    /// The pod is gone, or no longer starting.
    pub fn pod_removed(&mut self, pod: &PodRef) {
        if let Some(namespace) = self.namespaces.get_mut(&pod.namespace) {
            namespace.waiting.remove(&pod.uid);
        }
    }

    /// The namespace has a running annotated pod.
    pub fn running_pod_found(&mut self, namespace: &Arc<str>) {
        self.open(namespace);
    }

    /// All ConfigMaps: their resource versions by namespace.
    pub fn listed(&mut self, versions: BTreeMap<Arc<str>, String>, now: Duration) {
        if !std::mem::replace(&mut self.is_listed, true) {
            // The permission to write has probably come with that to list.
            self.namespaces.values_mut().for_each(|namespace| namespace.retry_soon(now));
        }

        let deleted: Vec<_> = self.namespaces.keys().filter(|name| !versions.contains_key(*name)).cloned().collect();
        deleted.iter().for_each(|name| self.observed(name, None, now));
        versions.into_iter().for_each(|(name, version)| self.observed(&name, Some(version), now));
    }

    /// From now on only pods that start cause writes.
    pub fn list_forbidden(&mut self) {
        self.is_listed = false;
        self.open.extend(self.namespaces.keys().cloned());
    }

    pub fn is_listed(&self) -> bool {
        self.is_listed
    }

    /// The ConfigMap has this resource version, or was deleted.
    pub fn observed(&mut self, name: &Arc<str>, version: Option<String>, now: Duration) {
        if self.namespaces.get(name).and_then(|namespace| namespace.stored.as_ref()) == version.as_ref() {
            return;
        }

        let namespace = self.open(name);
        if namespace.stored.is_some() != version.is_some() {
            // An operator may have resolved the error.
            namespace.failure = None;
            namespace.retry_soon(now);
        }

        namespace.stored = version;
        if let Some(in_flight) = &mut namespace.in_flight {
            in_flight.is_overtaken = true;
        }
    }

    pub fn cas_changed(&mut self) {
        self.generation += 1;
        self.open.extend(self.namespaces.keys().cloned());
    }

    /// The requests to start now. Namespaces with a waiting pod go first, then those that have waited longest.
    pub fn requests(&mut self, now: Duration) -> Vec<(Arc<str>, Request)> {
        let mut due = Vec::new();
        self.open.retain(|name| {
            let Some(namespace) = self.namespaces.get(name) else { return false };
            match namespace.next_step(self.is_listed, self.generation, now) {
                Step::Send(request) => {
                    due.push((namespace.waiting.is_empty(), namespace.not_before, name.clone(), request));
                    true
                }
                Step::Wait => true,
                Step::Rest => false,
                Step::Forget => self.namespaces.remove(name).is_none(),
            }
        });

        due.sort_by_key(|(has_no_waiting_pod, since, ..)| (*has_no_waiting_pod, *since));
        due.truncate(MAX_REQUESTS - self.requests);
        self.requests += due.len();

        let generation = self.generation;
        for (.., name, _) in &due {
            self.open(name).in_flight = Some(InFlight { generation, is_overtaken: false });
        }

        due.into_iter().map(|(.., name, request)| (name, request)).collect()
    }

    pub fn written(&mut self, name: &Arc<str>, version: String, now: Duration) {
        let Some((namespace, in_flight)) = self.finish(name) else { return };
        if !in_flight.is_overtaken {
            namespace.stored = Some(version.clone());
        }

        namespace.written = Some((version, in_flight.generation));
        namespace.failures = 0;
        namespace.failure = None;
        namespace.not_before = now + WRITE_PAUSE;
    }

    pub fn searched(&mut self, name: &Arc<str>, has_pod: bool) {
        let Some((namespace, _)) = self.finish(name) else { return };
        namespace.has_pod = has_pod;

        if has_pod || !namespace.waiting.is_empty() {
            return;
        }
        if namespace.stored.is_none() {
            self.namespaces.remove(name);
        }

        self.open.remove(name);
    }

    /// `failure`: `None` for a search. `random` is in `0.0..1.0`.
    pub fn failed(&mut self, name: &Arc<str>, failure: Option<WriteFailure>, now: Duration, random: f64) {
        let is_listed = self.is_listed;
        let Some((namespace, _)) = self.finish(name) else { return };
        namespace.failures = namespace.failures.saturating_add(1);
        namespace.not_before = now + RETRY.wait(namespace.failures, random);

        let Some(failure) = failure else { return };
        let is_new = namespace.failure.replace(failure.clone()).is_none_or(|before| before.kind != failure.kind);

        if namespace.reportable().is_none() {
            return;
        }

        let mut events = Vec::new();
        for waiting in namespace.waiting.values_mut() {
            waiting.next_event = if is_new { now } else { waiting.next_event };
            events.extend(waiting.event(&failure, is_listed, now));
        }

        self.announcements.extend(events);
    }

    pub fn take_announcements(&mut self) -> Vec<(PodRef, Announcement)> {
        std::mem::take(&mut self.announcements)
    }

    fn open(&mut self, name: &Arc<str>) -> &mut Namespace {
        self.open.insert(name.clone());
        self.namespaces.entry(name.clone()).or_default()
    }

    fn finish(&mut self, name: &Arc<str>) -> Option<(&mut Namespace, InFlight)> {
        let namespace = self.namespaces.get_mut(name)?;
        let in_flight = namespace.in_flight.take()?;
        namespace.has_pod = false;
        self.requests -= 1;
        Some((namespace, in_flight))
    }
}

enum Step {
    Send(Request),
    Wait,
    /// Nothing is to do until a pod, the ConfigMap or the CAs change.
    Rest,
    Forget,
}

impl Namespace {
    fn next_step(&self, is_listed: bool, generation: u64, now: Duration) -> Step {
        let is_current = self.written.as_ref().is_some_and(|(version, written_generation)| {
            self.stored.as_ref() == Some(version) && *written_generation == generation
        });
        if self.in_flight.is_some() {
            Step::Wait
        } else if !is_listed && self.waiting.is_empty() {
            // The back-off outlasts a pod: the next one may follow at once.
            if now < self.not_before + RETRY.max { Step::Wait } else { Step::Forget }
        } else if is_current {
            if is_listed { Step::Rest } else { Step::Wait }
        } else if now < self.not_before {
            Step::Wait
        } else if !self.waiting.is_empty() || self.has_pod || (self.stored.is_some() && self.failures == 0) {
            // An existing ConfigMap is updated without a pod, so that the next one finds the current CAs.
            Step::Send(Request::Write)
        } else {
            Step::Send(Request::Search)
        }
    }

    fn retry_soon(&mut self, now: Duration) {
        self.not_before = self.not_before.min(now + WRITE_PAUSE);
    }

    /// The failure, if it keeps pods from starting or from trusting the controller.
    fn reportable(&self) -> Option<&WriteFailure> {
        self.failure.as_ref().filter(|failure| match failure.kind {
            FailureKind::Conflict => true,
            FailureKind::NamespaceGone => false,
            FailureKind::NoPermission | FailureKind::Other => self.stored.is_none(),
        })
    }
}

impl WaitingPod {
    fn event(&mut self, failure: &WriteFailure, is_listed: bool, now: Duration) -> Option<(PodRef, Announcement)> {
        // The kubelet mounts the volumes before the pod gets an address.
        let lacks_volume = !self.pod.node.is_empty() && self.pod.ips.is_empty() && now >= self.since + MOUNT_PATIENCE;
        if now < self.next_event || (failure.kind == FailureKind::NoPermission && !is_listed && !lacks_volume) {
            return None;
        }

        self.next_event = now + EVENT_INTERVAL;
        Some((self.pod.reference.clone(), Announcement::CaConfigMapNotWritten(failure.problem.clone())))
    }
}

/// An init container that has started has its volumes.
fn has_started(pod: &Pod) -> bool {
    matches!(
        &pod.role_request,
        Some(RoleRequest { target: Target::Init { status, .. }, .. }) if *status != ContainerStatus::default()
    )
}

#[cfg(test)]
mod tests;
