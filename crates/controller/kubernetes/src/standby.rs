//! Every replica watches pods all the time, and only the leader delivers.
//!
//! Each leadership gets a stream that first replays the known pods and then continues live, so that a new leader can
//! start without a new list. A slow leader never blocks the watch, memory is bounded, and [`PodEvent::Synced`] is
//! only sent for a complete list.

mod subscription;

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures::StreamExt;
use futures::stream::{self, BoxStream};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, interval, sleep, sleep_until};
use tokio_util::sync::CancellationToken;

use self::subscription::Subscription;
use super::health::WatchHealth;
use super::watch::Feed;
use delivery::ports::{PodEvent, PodFeed, ReadError, RulesReceiver};
use domain::binding::Rules;
use domain::ids::{PodUid, Timestamp};
use domain::pod::{Decision, Pod, SIDECAR_WAITS, is_sidecar, runs_beside};

/// For annotated pods, and the same again for others: as many as the workflow tracks. A few hundred bytes each. If
/// there are more, a new leader lists them again.
const MAX_PODS: usize = 65_536;
/// Enough for a burst of 2,000 pods and their next status. The workflow handles an event in microseconds. Beyond this
/// it gets a full replay.
const MAX_QUEUED: usize = 4_096;
/// Between two lists because of pods that did not fit.
const LIST_PAUSE: Duration = Duration::from_secs(60);
/// Between two searches for sidecars that wait no longer. They cost some hundred bytes each.
const SIDECAR_SWEEP_INTERVAL: Duration = Duration::from_secs(60);
/// Before the watch is restarted, should it end.
const ENDED_PAUSE: Duration = Duration::from_secs(1);

/// The [`PodFeed`] for all leaderships of this replica.
pub struct StandbyFeed {
    inner: Arc<dyn PodFeed>,
    health: Arc<WatchHealth>,
    shared: Arc<Shared>,
}

/// Fills the cache of a [`StandbyFeed`]. The caller has to run it.
pub struct StandbyWatch {
    inner: Arc<dyn PodFeed>,
    shared: Arc<Shared>,
    max_pods: usize,
}

struct Shared {
    rules: RulesReceiver,
    cache: Mutex<PodCache>,
    /// Notified when a leader needs pods that are not cached.
    relist: Notify,
}

#[derive(Default)]
struct PodCache {
    pods: HashMap<PodUid, CachedPod>,
    /// The number of cached pods without the controller's annotations.
    unannotated: usize,
    /// Counts lists, complete or not.
    list: u64,
    /// A list is in progress.
    listing: bool,
    /// At least one list was completed: the cache has its pods and all later changes.
    complete: bool,
    /// An annotated pod did not fit since the last list began.
    overflowed: bool,
    /// Any pod did not fit since then, so subscribers may know pods that the cache does not.
    has_dropped: bool,
    subscribers: HashMap<u64, Subscriber>,
    subscriptions: u64,
}

struct CachedPod {
    pod: Arc<Pod>,
    since: Instant,
    /// The latest list when the pod was last seen.
    list: u64,
    state: DeliveryState,
}

/// Decided when a pod is seen, so that counting ten thousand pods does not block the watch.
#[derive(Clone, Copy)]
enum DeliveryState {
    Idle,
    /// Its init container waits for a push, since this time if known.
    Waiting(Option<Timestamp>),
    /// It cannot be served until its author corrects it.
    Refused,
}

impl DeliveryState {
    fn of(pod: &Pod, rules: &Rules, earlier: Option<Self>) -> Self {
        // An init container that gives up starts again, and its pod has waited all that time.
        let waits_on = pod.timed_out_run().map(|end| match earlier {
            Some(Self::Waiting(since)) => Self::Waiting(since.or(end.at)),
            _ => Self::Waiting(end.at),
        });

        match rules.decide(pod) {
            // A sidecar keeps running after its delivery, so its state does not show whether it waits.
            Decision::Deliver(_) if is_sidecar(pod) => Self::Idle,
            Decision::Deliver(candidate) => waits_on.unwrap_or(Self::Waiting(candidate.running_since)),
            Decision::Wait => waits_on.unwrap_or(Self::Idle),
            Decision::Refuse(_) => Self::Refused,
            Decision::Ignore => Self::Idle,
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WaitingCounts {
    /// Pods whose annotated init container runs, or has timed out. Native sidecars are excluded, because they keep running.
    pub waiting: u64,
    /// When the first of these started, by its node's clock.
    pub oldest: Option<Timestamp>,
    /// Pods that cannot be served until their author corrects them.
    pub refused: u64,
}

struct Subscriber {
    queue: VecDeque<PodEvent>,
    /// The subscriber is new or was too slow.
    needs_replay: bool,
    notify: Arc<Notify>,
}

enum NextEvents {
    One(PodEvent),
    All(VecDeque<PodEvent>),
    None,
}

impl StandbyFeed {
    /// `feed` must have no other user. Sends no request until the watch runs.
    pub fn new(feed: Feed, rules: RulesReceiver) -> (Self, StandbyWatch) {
        let health = feed.health();
        Self::with_inner(Arc::new(feed), health, MAX_PODS, rules)
    }

    fn with_inner(
        inner: Arc<dyn PodFeed>,
        health: Arc<WatchHealth>,
        max_pods: usize,
        rules: RulesReceiver,
    ) -> (Self, StandbyWatch) {
        let shared = Arc::new(Shared { rules, cache: Mutex::default(), relist: Notify::default() });
        let watch = StandbyWatch { inner: Arc::clone(&inner), shared: Arc::clone(&shared), max_pods };
        (Self { inner, health, shared }, watch)
    }

    pub fn health(&self) -> Arc<WatchHealth> {
        Arc::clone(&self.health)
    }

    /// Counts the waiting pods, on any replica. Cheap: called for each metrics request.
    pub fn waiting_counts(&self) -> WaitingCounts {
        let mut counts = WaitingCounts::default();
        for cached in self.shared.cache.lock().pods.values() {
            match cached.state {
                DeliveryState::Idle => {}
                DeliveryState::Waiting(since) => {
                    counts.waiting += 1;
                    counts.oldest = counts.oldest.into_iter().chain(since).min();
                }
                DeliveryState::Refused => counts.refused += 1,
            }
        }

        counts
    }
}

#[async_trait]
impl PodFeed for StandbyFeed {
    /// Replays the known pods, then continues live.
    ///
    /// The replay has `Synced` if a list was ever completed. That may be long ago, so the receiver must read a pod
    /// that is missing in it before it treats the pod as gone. A list in progress corrects the replay.
    fn events(&self) -> BoxStream<'static, PodEvent> {
        let subscription = Subscription::new(Arc::clone(&self.shared));
        stream::unfold(subscription, |mut subscription| async move {
            let event = subscription.next().await;
            Some((event, subscription))
        })
        .boxed()
    }

    async fn read(&self, namespace: &str, name: &str) -> Result<Option<Pod>, ReadError> {
        self.inner.read(namespace, name).await
    }
}

impl StandbyWatch {
    pub async fn run(self, stop: CancellationToken) {
        let _ = stop.run_until_cancelled(self.run_loop()).await;
    }

    async fn run_loop(&self) {
        let mut events = self.inner.events();
        let mut last_relist = None::<Instant>;

        let mut due = None::<Instant>;
        let mut sidecar_sweep = interval(SIDECAR_SWEEP_INTERVAL);
        let mut rules = self.shared.rules.clone();
        loop {
            tokio::select! {
                event = events.next() => match event {
                    Some(event) => self.shared.publish(event, self.max_pods),
                    None => {
                        sleep(ENDED_PAUSE).await;
                        events = self.inner.events();
                    }
                },
                _ = sidecar_sweep.tick() => {
                    let finished = self.shared.cache.lock().finished_sidecars();
                    finished.into_iter().for_each(|pod| self.shared.publish(PodEvent::Removed(pod), self.max_pods));
                }
                Ok(()) = rules.changed() => self.shared.cache.lock().evaluate(&rules.borrow_and_update()),
                () = self.shared.relist.notified(), if due.is_none() => {
                    let now = Instant::now();
                    due = Some(last_relist.map_or(now, |last| now.max(last + LIST_PAUSE)));
                }
                () = sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => {
                    tracing::warn!("more pods are starting than a replica can cache; listing them again for the leader");
                    last_relist = Some(Instant::now());
                    due = None;
                    events = self.inner.events();
                }
            }
        }
    }
}

impl Shared {
    /// Updates the cache and passes the event to all subscribers. Never blocks.
    fn publish(&self, event: PodEvent, max_pods: usize) {
        let event = match event {
            PodEvent::Applied(pod) if !matters(&pod) => PodEvent::Removed(pod),
            event => event,
        };

        let rules = self.rules.borrow().clone();
        let mut cache = self.cache.lock();
        // Most events are of running pods. They must not wake the leader.
        if matches!(&event, PodEvent::Removed(pod) if !cache.has_dropped && !cache.pods.contains_key(&pod.reference.uid))
        {
            return;
        }

        cache.apply(&event, max_pods, &rules);
        for subscriber in cache.subscribers.values_mut().filter(|subscriber| !subscriber.needs_replay) {
            if subscriber.queue.len() >= MAX_QUEUED {
                subscriber.queue = VecDeque::new();
                subscriber.needs_replay = true;
            } else {
                subscriber.queue.push_back(event.clone());
            }

            subscriber.notify.notify_one();
        }
    }

    fn next(&self, id: u64) -> NextEvents {
        let cache = &mut *self.cache.lock();
        let Some(subscriber) = cache.subscribers.get_mut(&id) else { return NextEvents::None };
        if !subscriber.needs_replay {
            return subscriber.queue.pop_front().map_or(NextEvents::None, NextEvents::One);
        }

        subscriber.needs_replay = false;
        if cache.overflowed {
            self.relist.notify_one();
        }

        NextEvents::All(cache.replay())
    }
}

/// Of a pod without annotations, only a reachable address matters. One that logs in by itself, or needs a warning, may
/// start faster than its status gets an address.
fn matters(pod: &Pod) -> bool {
    let may_start_soon = (pod.login.is_some() || pod.oversight.is_some()) && pod.ips.is_empty();
    pod.role_request.is_some() || may_start_soon || !(pod.host_network || pod.deleting || pod.ips.is_empty())
}

impl PodCache {
    /// After a change of the rules.
    fn evaluate(&mut self, rules: &Rules) {
        for cached in self.pods.values_mut() {
            cached.state = DeliveryState::of(&cached.pod, rules, Some(cached.state));
        }
    }

    fn apply(&mut self, event: &PodEvent, max_pods: usize, rules: &Rules) {
        match event {
            PodEvent::Restarted => {
                self.list += 1;
                self.listing = true;
                self.overflowed = false;
                self.has_dropped = false;
            }
            PodEvent::Applied(pod) => self.remember(pod, max_pods, rules),
            PodEvent::Removed(pod) => self.forget(&pod.reference.uid),
            PodEvent::Synced => {
                let list = self.list;
                self.pods.retain(|_, cached| cached.list == list);
                self.unannotated = self.pods.values().filter(|cached| cached.pod.role_request.is_none()).count();
                self.listing = false;
                self.complete = true;
            }
        }
    }

    fn remember(&mut self, pod: &Arc<Pod>, max_pods: usize, rules: &Rules) {
        let uid = &pod.reference.uid;
        let earlier = self.pods.get(uid).map(|cached| cached.state);
        self.forget(uid);

        let unannotated = pod.role_request.is_none();
        let kept = if unannotated { self.unannotated } else { self.pods.len() - self.unannotated };
        if kept >= max_pods {
            // The workflow has no room for more unannotated pods either.
            self.overflowed |= !unannotated;
            self.has_dropped = true;
            return;
        }

        self.unannotated += usize::from(unannotated);
        self.pods.insert(
            uid.clone(),
            CachedPod {
                pod: Arc::clone(pod),
                since: Instant::now(),
                list: self.list,
                state: DeliveryState::of(pod, rules, earlier),
            },
        );
    }

    /// Native sidecars that run beside their application. No event reports that they are done.
    fn finished_sidecars(&self) -> Vec<Arc<Pod>> {
        let cached = self.pods.values().filter(|cached| cached.since.elapsed() >= SIDECAR_WAITS);
        cached.map(|cached| &cached.pod).filter(|pod| runs_beside(pod)).cloned().collect()
    }

    fn forget(&mut self, uid: &PodUid) {
        if self.pods.remove(uid).is_some_and(|cached| cached.pod.role_request.is_none()) {
            self.unannotated -= 1;
        }
    }

    /// The cached pods as one complete list, followed by the list in progress.
    fn replay(&self) -> VecDeque<PodEvent> {
        let mut replay = VecDeque::new();
        if self.complete {
            replay.push_back(PodEvent::Restarted);
            replay.extend(self.pods.values().map(|cached| PodEvent::Applied(Arc::clone(&cached.pod))));
            if !self.overflowed {
                replay.push_back(PodEvent::Synced);
            }
        }

        if self.listing {
            replay.push_back(PodEvent::Restarted);
            let current = self.pods.values().filter(|cached| cached.list == self.list);
            replay.extend(current.map(|cached| PodEvent::Applied(Arc::clone(&cached.pod))));
        }

        replay
    }
}

#[cfg(test)]
mod tests;
