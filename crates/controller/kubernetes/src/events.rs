//! Writes Kubernetes Events on pods and workloads: [`KubeEventRecorder`] implements [`EventRecorder`].
//!
//! Needs `create` and `patch` on events of `events.k8s.io`. Without these it logs one warning and drops the Events.
//! It never blocks the workflow, and its memory is bounded.
//!
//! `kube::runtime::events::Recorder` is not used: it keeps about 2 kB for each announced pod for six minutes, without
//! a limit, and writes each repetition at once.

mod past;
mod series;

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use k8s_openapi::api::core::v1::ObjectReference;
use k8s_openapi::api::events::v1::Event;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{MicroTime, ObjectMeta};
use kube::Api;
use kube::api::{Patch, PatchParams, PostParams};
use serde_json::json;
use tokio::sync::mpsc;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep, timeout};
use tokio_util::sync::CancellationToken;

pub use self::past::{PastEvent, PastEventsError, past_events};

use self::series::{EventWrite, SeriesTable};
use super::truncate;
use delivery::clock::Clock;
use delivery::ports::EventRecorder;
use domain::announcement::Announcement;
use domain::backoff::Backoff;
use domain::ids::PodRef;
use domain::limits::{Bucket, Rate};
use util::causes::with_causes;
use util::log_limit::LogLimit;

/// Enough for a burst of 2,000 pods with two announcements each. Some 200 bytes each.
const QUEUE: usize = 4_096;
/// Other announcements must not crowd out warnings.
const RESERVED_FOR_WARNINGS: usize = QUEUE / 4;
const BURST: u64 = 50;
/// After the burst. Each Event is a write to etcd, which is busy while so many pods start. The Events of 2,000 pods
/// take a minute and a half.
const RATE: Rate = Rate::per_second(20);
/// How often delayed repetitions are checked.
const SWEEP_INTERVAL: Duration = Duration::from_secs(30);
const WRITE_LIMIT: Duration = Duration::from_secs(10);
/// Before the second and last try.
const RETRY_DELAY: Duration = Duration::from_secs(2);
/// An API server that has just started answers 403 until it has read the roles. So only a second 403 counts.
const FORBIDDEN_RETRY_DELAY: Duration = Duration::from_secs(5);
/// How long a namespace gets no Events after a 403. The next API server may just be starting too, and permissions may be
/// granted while the controller runs.
const FORBIDDEN: Backoff = Backoff { initial: Duration::from_secs(2), max: Duration::from_secs(60) };
/// When there are more, all are forgotten and tried again.
const FORBIDDEN_NAMESPACES: usize = 1_024;
/// For what is still queued at shutdown, without a rate limit.
const DRAIN_LIMIT: Duration = Duration::from_secs(2);
const CONTROLLER: &str = "kubernetes-vault";
/// The same for each Event.
const ACTION: &str = "DeliverSecretId";
/// The API server's limit for `note`.
const NOTE_BYTES: usize = 1_024;
/// The API server's limit for `reportingInstance`.
const INSTANCE_BYTES: usize = 128;

#[derive(Debug, Default)]
pub struct EventCounters {
    written: AtomicU64,
    dropped: AtomicU64,
    failed: AtomicU64,
}

impl EventCounters {
    /// Events created or updated.
    pub fn written(&self) -> u64 {
        self.written.load(Relaxed)
    }

    /// Announcements without a write: the queue was full, or the namespace is forbidden.
    pub fn dropped(&self) -> u64 {
        self.dropped.load(Relaxed)
    }

    /// Writes that the API server rejected.
    pub fn failed(&self) -> u64 {
        self.failed.load(Relaxed)
    }
}

struct QueuedAnnouncement {
    pod: PodRef,
    what: Announcement,
}

/// Cheap to clone. Never blocks.
#[derive(Clone)]
pub struct KubeEventRecorder {
    queue: mpsc::Sender<QueuedAnnouncement>,
    counters: Arc<EventCounters>,
}

impl KubeEventRecorder {
    /// The caller has to run the writer. `instance`: the name of the controller's pod.
    pub fn new(client: kube::Client, instance: &str, clock: Arc<dyn Clock>) -> (Self, EventWriter) {
        let (sender, receiver) = mpsc::channel(QUEUE);
        let counters = Arc::new(EventCounters::default());
        let writer = EventWriter {
            client,
            instance: truncate(instance, INSTANCE_BYTES).to_owned(),
            clock,
            queue: receiver,
            counters: Arc::clone(&counters),
            series: SeriesTable::default(),
            bucket: Bucket::with_burst(RATE, BURST, 0),
            epoch: Instant::now(),
            forbidden: HashMap::new(),
            warned: false,
            log: LogLimit::default(),
            stop: CancellationToken::new(),
        };
        (Self { queue: sender, counters }, writer)
    }

    pub fn counters(&self) -> Arc<EventCounters> {
        Arc::clone(&self.counters)
    }
}

impl EventRecorder for KubeEventRecorder {
    fn announce(&self, pod: &PodRef, what: Announcement) {
        let crowded = !what.is_warning() && self.queue.capacity() <= RESERVED_FOR_WARNINGS;
        if crowded || self.queue.try_send(QueuedAnnouncement { pod: pod.clone(), what }).is_err() {
            self.counters.dropped.fetch_add(1, Relaxed);
        }
    }
}

pub struct EventWriter {
    client: kube::Client,
    instance: String,
    clock: Arc<dyn Clock>,
    queue: mpsc::Receiver<QueuedAnnouncement>,
    counters: Arc<EventCounters>,
    series: SeriesTable,
    bucket: Bucket,
    /// The bucket counts milliseconds from here.
    epoch: Instant,
    /// By namespace: the refusals in a row, and when to try again.
    forbidden: HashMap<Arc<str>, (u32, Instant)>,
    warned: bool,
    log: LogLimit,
    /// Once cancelled, there is no rate limit.
    stop: CancellationToken,
}

impl EventWriter {
    /// Runs until `stop` is cancelled or all recorders are dropped. Then writes what is queued, within
    /// `DRAIN_LIMIT`.
    pub async fn run(mut self, stop: CancellationToken) {
        self.stop = stop.clone();
        let drain_limit = async {
            stop.cancelled().await;
            sleep(DRAIN_LIMIT).await;
        };

        // What is lost is not a warning, or the next leader announces it again.
        tokio::select! {
            () = self.write_all(&stop) => {}
            () = drain_limit => {}
        }
    }

    async fn write_all(&mut self, stop: &CancellationToken) {
        let mut sweep = interval(SWEEP_INTERVAL);
        sweep.set_missed_tick_behavior(MissedTickBehavior::Delay);

        let mut stopping = false;
        loop {
            tokio::select! {
                () = stop.cancelled(), if !stopping => {
                    stopping = true;
                    self.queue.close();
                }
                announcement = self.queue.recv() => match announcement {
                    Some(announcement) => self.announce(announcement).await,
                    None => return,
                },
                _ = sweep.tick() => self.sweep().await,
            }
        }
    }

    async fn announce(&mut self, announcement: QueuedAnnouncement) {
        let QueuedAnnouncement { pod, what } = announcement;
        if self.is_forbidden(&pod.namespace) {
            self.counters.dropped.fetch_add(1, Relaxed);
            return;
        }
        if let Some(write) = self.series.add(&pod, what, rand::random()) {
            self.execute(write).await;
        }
    }

    async fn sweep(&mut self) {
        for write in self.series.due() {
            let (EventWrite::Create { pod, .. } | EventWrite::Update { pod, .. }) = &write;
            if !self.is_forbidden(&pod.namespace) {
                self.execute(write).await;
            }
        }
    }

    async fn execute(&mut self, write: EventWrite) {
        match write {
            EventWrite::Create { pod, name, what, announced_at } => {
                let event = self.event(name, &pod, &what, announced_at);
                if !self.create(&pod, &event).await {
                    self.series.forget(&pod, Some(what.reason()));
                }
            }
            EventWrite::Update { pod, name, count, announced_at } => {
                self.update(&pod, &name, count, announced_at).await;
            }
        }
    }

    async fn create(&mut self, pod: &PodRef, event: &Event) -> bool {
        let events: Api<Event> = Api::namespaced(self.client.clone(), &pod.namespace);
        let params = PostParams::default();
        self.write(pod, || events.create(&params, event)).await
    }

    /// Only the series of an Event can be changed.
    async fn update(&mut self, pod: &PodRef, name: &str, count: i32, announced_at: Instant) {
        let events: Api<Event> = Api::namespaced(self.client.clone(), &pod.namespace);
        let patch = Patch::Merge(json!({"series": {"count": count, "lastObservedTime": self.time_of(announced_at)}}));
        let params = PatchParams::default();
        if !self.write(pod, || events.patch(name, &params, &patch)).await {
            self.series.forget(pod, None);
        }
    }

    async fn write<F>(&mut self, pod: &PodRef, request: impl Fn() -> F) -> bool
    where
        F: Future<Output = Result<Event, kube::Error>>,
    {
        for last in [false, true] {
            self.wait_for_rate_limit().await;
            let (code, why) = match timeout(WRITE_LIMIT, request()).await {
                Ok(Ok(_)) => {
                    self.forbidden.remove(&pod.namespace);
                    self.counters.written.fetch_add(1, Relaxed);
                    return true;
                }
                Ok(Err(kube::Error::Api(status))) => (status.code, status.message),
                Ok(Err(error)) => (0, with_causes(&error)),
                Err(_) => (0, format!("no answer within {} s", WRITE_LIMIT.as_secs())),
            };

            if code == 403 && !why.contains("being terminated") {
                // An API server that has just started may answer 403 for a moment. A recent refusal in any namespace
                // confirms the answer, so that one namespace after another does not delay all Events.
                if last || self.forbidden.values().any(|(_, until)| until.elapsed() < FORBIDDEN.max) {
                    self.forbid(pod, &why);
                    break;
                }

                let _cut_short = self.stop.run_until_cancelled(sleep(FORBIDDEN_RETRY_DELAY)).await;
                continue;
            }

            // The first try succeeded and its answer was lost: names are unique, and a patch never conflicts.
            if last && code == 409 {
                self.counters.written.fetch_add(1, Relaxed);
                return true;
            }

            // The namespace or the Event is gone: no error, and a retry would not help.
            if matches!(code, 403 | 404 | 409) {
                break;
            }

            if last || matches!(code, 400 | 422) {
                if let Some(omitted) = self.log.admit("events") {
                    tracing::warn!(%pod, pod.uid = %pod.uid, code, cause = why, omitted, "an Event could not be written");
                }
                break;
            }

            sleep(RETRY_DELAY).await;
        }

        self.counters.failed.fetch_add(1, Relaxed);
        false
    }

    async fn wait_for_rate_limit(&mut self) {
        while !self.stop.is_cancelled()
            && let Err(millis) = self.bucket.take(self.epoch.elapsed().as_millis().try_into().unwrap_or(u64::MAX))
        {
            let _cut_short = self.stop.run_until_cancelled(sleep(Duration::from_millis(millis))).await;
        }
    }

    fn forbid(&mut self, pod: &PodRef, why: &str) {
        if self.forbidden.len() >= FORBIDDEN_NAMESPACES {
            self.forbidden.clear();
        }

        let refusals = self.forbidden.get(&pod.namespace).map_or(1, |(refusals, _)| refusals.saturating_add(1));
        let until = Instant::now() + FORBIDDEN.wait(refusals, rand::random());
        self.forbidden.insert(Arc::clone(&pod.namespace), (refusals, until));

        if !std::mem::replace(&mut self.warned, true) {
            tracing::warn!(
                namespace = %pod.namespace, cause = why,
                "Events cannot be written; grant the service account create and patch on events of events.k8s.io. \
                 Deliveries continue without Events; this is logged once"
            );
        }
    }

    fn is_forbidden(&self, namespace: &str) -> bool {
        self.forbidden.get(namespace).is_some_and(|(_, until)| Instant::now() < *until)
    }

    fn event(&self, name: String, pod: &PodRef, what: &Announcement, announced_at: Instant) -> Event {
        let (api_version, kind) = match what {
            Announcement::Restarted(workload, _) | Announcement::RestartMayDropRequests(workload)
                if *workload.uid == *pod.uid.as_str() =>
            {
                (workload.kind.api_version(), workload.kind.as_str())
            }
            _ => ("v1", "Pod"),
        };

        Event {
            metadata: ObjectMeta {
                namespace: Some(pod.namespace.to_string()),
                name: Some(name),
                ..ObjectMeta::default()
            },
            event_time: Some(self.time_of(announced_at)),
            reporting_controller: Some(CONTROLLER.into()),
            reporting_instance: Some(self.instance.clone()),
            action: Some(ACTION.into()),
            reason: Some(what.reason().into()),
            type_: Some(if what.is_warning() { "Warning" } else { "Normal" }.into()),
            note: Some(truncate(&what.note(), NOTE_BYTES).into()),
            regarding: Some(ObjectReference {
                api_version: Some(api_version.into()),
                kind: Some(kind.into()),
                namespace: Some(pod.namespace.to_string()),
                name: Some(pod.name.to_string()),
                uid: Some(pod.uid.to_string()),
                ..ObjectReference::default()
            }),
            ..Event::default()
        }
    }

    /// The wall-clock time of the announcement, which may have been queued for minutes.
    fn time_of(&self, announced_at: Instant) -> MicroTime {
        let ago = u64::try_from(announced_at.elapsed().as_millis()).unwrap_or(u64::MAX);
        let millis = i64::try_from(self.clock.now().0.saturating_sub(ago)).unwrap_or(i64::MAX);
        MicroTime(jiff::Timestamp::from_millisecond(millis).unwrap_or(jiff::Timestamp::MAX))
    }
}

#[cfg(test)]
mod tests;
