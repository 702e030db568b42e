//! Reports pods that have the label, but not the init container: they were created while the admission policies were
//! missing. Such a pod runs with a `vault:` reference as its password, so the watch of starting pods may never see it.
//!
//! It reads only the metadata of labelled pods, and keeps only the UIDs of those that it reports.

use std::collections::HashSet;
use std::future::ready;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use kube::api::{ObjectMeta, PartialObjectMeta, WatchParams};
use tokio::time::{sleep, timeout};

use super::NOT_ENDED;
use super::access::AccessError;
use super::pages::{self, Change, MAX_ITEMS, WATCH_LIMIT};
use super::unserved::{not_ended, pod_api};
use super::watch::NamespaceFilter;
use delivery::ports::EventRecorder;
use diagnostics::remedies::check_command;
use domain::announcement::Announcement;
use domain::backoff::Backoff;
use domain::ids::{PodRef, PodUid};
use domain::label::{ACCOUNT_ROLE_LABEL, ROLE_LABEL};
use domain::pod::{CONTAINER_ANNOTATION, LOGIN_ANNOTATION};
use util::log_limit::LogLimit;

/// Before each list, also the first: a new leader serves the waiting pods before it.
const PAUSE: Backoff = Backoff { initial: Duration::from_secs(4), max: Duration::from_secs(120) };

/// More pods are only counted, so that their Events leave room for those of deliveries.
const MAX_ANNOUNCED: usize = 500;

const APPROLE: Login = Login { label: ROLE_LABEL, marker: CONTAINER_ANNOTATION, event: &Announcement::NotInjected };
const SERVICE_ACCOUNT: Login =
    Login { label: ACCOUNT_ROLE_LABEL, marker: LOGIN_ANNOTATION, event: &Announcement::LoginNotInjected };

#[derive(Clone, Copy)]
struct Login {
    label: &'static str,
    /// The annotation that names the init container.
    marker: &'static str,
    event: &'static Announcement,
}

#[derive(Clone)]
pub struct NotInjectedPods {
    pub client: kube::Client,
    pub watched: NamespaceFilter,
}

impl NotInjectedPods {
    /// Never returns. `set_count` gets the number of such pods. Each new list repeats their Events, which would
    /// otherwise expire.
    pub async fn report(&self, recorder: &dyn EventRecorder, set_count: impl Fn(usize)) {
        // A label selector has no "or".
        let counts = [AtomicUsize::new(0), AtomicUsize::new(0)];
        let set = |index: usize, count: usize| {
            counts[index].store(count, Ordering::Relaxed);
            set_count(counts.iter().map(|count| count.load(Ordering::Relaxed)).sum());
        };
        let of_approles = self.report_label(APPROLE, recorder, |count| set(0, count));
        futures::future::join(of_approles, self.report_label(SERVICE_ACCOUNT, recorder, |count| set(1, count))).await;
    }

    async fn report_label(&self, login: Login, recorder: &dyn EventRecorder, set_count: impl Fn(usize)) {
        let log_limit: LogLimit = LogLimit::default();
        let announce = |pod: &PodRef| {
            recorder.announce(pod, login.event.clone());
            if let Some(omitted) = log_limit.admit("pod") {
                let command = check_command(&pod.namespace);
                tracing::warn!(%pod, omitted, "a pod has the label, but no init container; run {command}");
            }
        };

        let mut failures = 0_u32;
        loop {
            sleep(PAUSE.wait(failures, rand::random())).await;
            let Ok(Err(error)) = timeout(WATCH_LIMIT, self.list_and_watch(login, &announce, &set_count)).await else {
                failures = 0;
                continue;
            };

            failures = failures.saturating_add(1);

            // A single failure is usual: the API server restarts, or the version of the list is too old.
            if failures > 1 && log_limit.admit("list").is_some() {
                tracing::warn!(%error, "labelled pods without the init container cannot be found; trying again");
            }
        }
    }

    async fn list_and_watch(
        &self,
        login: Login,
        announce: &impl Fn(&PodRef),
        set_count: &impl Fn(usize),
    ) -> Result<(), AccessError> {
        let api = &pod_api(&self.client, self.watched.scope());
        let mut found = HashSet::new();
        let mut apply = |change| {
            match change {
                Change::Applied(metadata) if self.lacks_init_container(login, &metadata) => {
                    let pod = reference(metadata);
                    if found.insert(pod.uid.clone()) && found.len() <= MAX_ANNOUNCED {
                        announce(&pod);
                    }
                }
                Change::Applied(metadata) | Change::Deleted(metadata) => _ = found.remove(&reference(metadata).uid),
            }

            found.len()
        };

        let request = |params| async move { api.list_metadata(&params).await };
        let mut count = 0;
        let add = |pod: PartialObjectMeta<_>| count = apply(Change::Applied(pod.metadata));
        let mut version = pages::list(not_ended().labels(login.label), MAX_ITEMS, request, add).await?;
        set_count(count);

        let params = WatchParams::default().fields(NOT_ENDED).labels(login.label);
        let visit = |change| {
            set_count(apply(change));
            ready(())
        };
        pages::watch_metadata(api, &params, &mut version, visit).await
    }

    /// The mutating policy and the Kustomize component add the annotation together with the container.
    fn lacks_init_container(&self, login: Login, metadata: &ObjectMeta) -> bool {
        let is_watched = metadata.namespace.as_deref().is_some_and(|namespace| self.watched.takes(namespace));
        is_watched && metadata.annotations.as_ref().is_none_or(|all| !all.contains_key(login.marker))
    }
}

fn reference(metadata: ObjectMeta) -> PodRef {
    PodRef {
        namespace: metadata.namespace.unwrap_or_default().into(),
        name: metadata.name.unwrap_or_default().into(),
        uid: PodUid::from(metadata.uid.unwrap_or_default().as_str()),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use parking_lot::Mutex;
    use serde_json::{Value, json};

    use super::*;
    use crate::test_support::fake_api::{Answer, FakeApi, StreamEnd, line, page, pod, status};

    #[derive(Default)]
    struct Recorded {
        pods: Mutex<Vec<String>>,
        counts: Mutex<Vec<usize>>,
    }

    impl EventRecorder for Recorded {
        fn announce(&self, pod: &PodRef, _: Announcement) {
            self.pods.lock().push(pod.to_string());
        }
    }

    fn unchanged(namespace: &str, name: &str) -> Value {
        let mut pod = pod(namespace, name, "1");
        pod["metadata"]["annotations"] = json!({});
        pod
    }

    /// What is reported within one minute.
    async fn reported(api: &Arc<FakeApi>) -> Recorded {
        let watched = NamespaceFilter::Matching(Arc::new(|namespace| namespace == "shop"));
        let pods = NotInjectedPods { client: api.client(), watched };
        let recorded = Recorded::default();
        let report = pods.report_label(APPROLE, &recorded, |count| recorded.counts.lock().push(count));
        timeout(Duration::from_secs(60), report).await.unwrap_err();
        recorded
    }

    #[tokio::test(start_paused = true)]
    async fn each_pod_is_announced_once_and_counted_until_it_is_gone() {
        let (old, new) = (unchanged("shop", "old"), unchanged("shop", "new"));
        let list = page("1", "", &[old.clone(), unchanged("other", "a"), pod("shop", "injected", "1")]);
        let changes = vec![line("ADDED", &new), line("MODIFIED", &new), line("DELETED", &old)];
        let recorded =
            reported(&FakeApi::new([Answer::Json(200, list)], Answer::Lines(changes, StreamEnd::Hang))).await;
        assert_eq!(*recorded.pods.lock(), ["shop/old", "shop/new"]);
        assert_eq!(*recorded.counts.lock(), [1, 2, 2, 1]);
    }

    #[tokio::test(start_paused = true)]
    async fn each_label_needs_its_own_marker() {
        let mut logs_in = unchanged("shop", "logs-in");
        logs_in["metadata"]["annotations"][LOGIN_ANNOTATION] = json!("vault-init");

        let list = || Answer::Json(200, page("1", "", &[logs_in.clone(), unchanged("shop", "old")]));
        let api = FakeApi::new([], list());
        let pods = NotInjectedPods { client: api.client(), watched: NamespaceFilter::One("shop".into()) };
        let recorded = Recorded::default();
        let report = pods.report(&recorded, |count| recorded.counts.lock().push(count));
        timeout(Duration::from_secs(5), report).await.unwrap_err();
        assert_eq!(recorded.counts.lock().iter().max(), Some(&3));
        assert!(api.requests().iter().any(|request| request.query.contains("vault-role")), "{:?}", api.requests());
    }

    #[tokio::test(start_paused = true)]
    async fn pods_beyond_the_limit_are_only_counted() {
        let pods: Vec<Value> = (0..=MAX_ANNOUNCED).map(|index| unchanged("shop", &index.to_string())).collect();
        let api = FakeApi::new([Answer::Json(200, page("1", "", &pods))], Answer::Lines(vec![], StreamEnd::Hang));
        let recorded = reported(&api).await;
        assert_eq!(recorded.pods.lock().len(), MAX_ANNOUNCED);
        assert_eq!(*recorded.counts.lock(), [MAX_ANNOUNCED + 1]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_failing_list_is_repeated_with_back_off() {
        let api = FakeApi::new([], Answer::Json(500, status(500, "InternalError", "")));
        assert!(reported(&api).await.counts.lock().is_empty());
        assert!((4..=5).contains(&api.requests().len()), "{:?}", api.requests());
    }
}
