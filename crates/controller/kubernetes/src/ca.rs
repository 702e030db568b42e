//! Keeps the ConfigMap with the controller's CAs and Vault's address in the namespaces of annotated pods, which verify
//! both with it. [`domain::ca_configmap`] decides; this module sends the requests.

mod observer;
mod writer;

use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{Fuse, FusedFuture};
use futures::stream::{BoxStream, FuturesUnordered};
use futures::{FutureExt, StreamExt};
use tokio::sync::mpsc;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};

use self::observer::{Observation, Observer};
pub use self::writer::{CaData, CaWriter};
use super::watch::{Feed, NamespaceFilter};
use delivery::ports::{EventRecorder, PodEvent, ReadError};
use domain::ca_configmap::{FailureKind, RETRY, Reconciler, Request, WriteFailure};
use util::log_limit::LogLimit;

/// How often to look for changed CAs, and for requests that are due.
const TICK: Duration = Duration::from_secs(1);
/// The observer waits when this many are not handled yet.
const MAX_OBSERVATIONS: usize = 16;

pub struct CaPublisher {
    pub writer: CaWriter,
    pub watched: NamespaceFilter,
    /// Returns the current data, or `None` until Vault's CAs are known.
    pub data: Box<dyn Fn() -> Option<CaData> + Send + Sync>,
}

enum Answer {
    Write(Result<String, WriteFailure>),
    Search(Result<bool, ReadError>),
}

/// The state of one leadership.
struct Run {
    reconciler: Reconciler,
    started: Instant,
    log_limit: LogLimit<Option<FailureKind>>,
    has_logged_permission: bool,
}

impl CaPublisher {
    /// Only the leader runs this, because replicas have different CAs during a rotation.
    pub async fn run(&self, mut pods: BoxStream<'static, PodEvent>, recorder: &dyn EventRecorder) {
        let mut run = Run::new();
        let feed = Feed::new(self.writer.client.clone(), self.watched.clone());
        let (sender, mut observations) = mpsc::channel(MAX_OBSERVATIONS);
        let mut observer = Box::pin(Observer::new(&self.writer, &self.watched, sender).run());
        let mut answers = FuturesUnordered::new();
        let mut scan = pin!(Fuse::terminated());
        let mut data = (self.data)().map(Arc::new);

        let mut tick = interval(TICK);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);

        loop {
            tokio::select! {
                () = &mut observer => return,
                Some(event) = pods.next() => run.pod_event(&event),
                Some(observation) = observations.recv() => {
                    let was_listed = run.reconciler.is_listed();
                    run.observed(observation);
                    // A ConfigMap may have been deleted while no leader watched.
                    if run.reconciler.is_listed() && !was_listed {
                        scan.set(namespaces_of_running_pods(&feed).boxed().fuse());
                    }
                }
                namespaces = &mut scan, if !scan.is_terminated() => {
                    BTreeSet::iter(&namespaces).for_each(|namespace| run.reconciler.running_pod_found(namespace));
                }
                Some((namespace, answer)) = answers.next() => run.answered(&namespace, answer),
                _ = tick.tick() => {
                    let current = (self.data)().map(Arc::new);
                    if data != current {
                        data = current;
                        run.reconciler.cas_changed();
                    }
                }
            }

            let Some(data) = &data else { continue };
            for (namespace, request) in run.reconciler.requests(run.started.elapsed()) {
                answers.push(self.send(&feed, namespace, request, data.clone()));
            }

            for (pod, what) in run.reconciler.take_announcements() {
                recorder.announce(&pod, what);
            }
        }
    }

    async fn send(&self, feed: &Feed, namespace: Arc<str>, request: Request, data: Arc<CaData>) -> (Arc<str>, Answer) {
        let answer = match request {
            Request::Write => Answer::Write(self.writer.write(&namespace, &data).await),
            Request::Search => Answer::Search(feed.has_annotated_pod(&namespace).await),
        };
        (namespace, answer)
    }
}

async fn namespaces_of_running_pods(feed: &Feed) -> BTreeSet<Arc<str>> {
    let mut failures = 0_u32;
    loop {
        match feed.namespaces_of_running_pods().await {
            Ok(namespaces) => return namespaces,
            Err(ReadError(cause)) => {
                tracing::warn!(
                    cause,
                    "cannot list the running pods that need the ConfigMap with the CAs; trying again"
                );
            }
        }

        failures = failures.saturating_add(1);
        sleep(RETRY.wait(failures, rand::random())).await;
    }
}

impl Run {
    fn new() -> Self {
        let reconciler = Reconciler::default();
        let log_limit = LogLimit::default();
        Self { reconciler, started: Instant::now(), log_limit, has_logged_permission: false }
    }

    fn pod_event(&mut self, event: &PodEvent) {
        match event {
            PodEvent::Restarted => self.reconciler.pod_list_started(),
            PodEvent::Applied(pod) => self.reconciler.pod_changed(pod, self.started.elapsed()),
            PodEvent::Removed(pod) => self.reconciler.pod_removed(&pod.reference),
            PodEvent::Synced => self.reconciler.pod_list_completed(),
        }
    }

    fn observed(&mut self, observation: Observation) {
        let now = self.started.elapsed();
        match observation {
            Observation::Listed(versions) => self.reconciler.listed(versions, now),
            Observation::Changed(namespace, version) => self.reconciler.observed(&namespace, version, now),
            Observation::ListForbidden => self.reconciler.list_forbidden(),
        }
    }

    fn answered(&mut self, namespace: &Arc<str>, answer: Answer) {
        let now = self.started.elapsed();
        match answer {
            Answer::Write(Ok(version)) => self.reconciler.written(namespace, version, now),
            Answer::Search(Ok(has_pod)) => self.reconciler.searched(namespace, has_pod),
            Answer::Write(Err(failure)) => {
                self.log(&failure);
                self.reconciler.failed(namespace, Some(failure), now, rand::random());
            }
            Answer::Search(Err(ReadError(cause))) => {
                if let Some(omitted) = self.log_limit.admit(None) {
                    tracing::warn!(%namespace, cause, omitted, "cannot list the pods that need the ConfigMap with the CAs");
                }
                self.reconciler.failed(namespace, None, now, rand::random());
            }
        }
    }

    fn log(&mut self, failure: &WriteFailure) {
        match failure.kind {
            FailureKind::NamespaceGone => {}
            // An installation may have no permission on purpose.
            FailureKind::NoPermission if !self.reconciler.is_listed() => {
                if !std::mem::replace(&mut self.has_logged_permission, true) {
                    tracing::info!("{}. Only pods that authenticate need it; this is logged once", failure.problem);
                }
            }
            kind => {
                if let Some(omitted) = self.log_limit.admit(Some(kind)) {
                    tracing::warn!(omitted, "{}", failure.problem);
                }
            }
        }
    }
}
