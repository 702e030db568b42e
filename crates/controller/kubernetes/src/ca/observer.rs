//! Reports in which namespaces the ConfigMap exists, by a list and a watch on its name. A new list follows each failed watch.
//!
//! It reads only metadata, because a team can put 1 MiB into its ConfigMap.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::ConfigMap;
use kube::Api;
use kube::api::{ListParams, WatchParams};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};

use super::CaWriter;
use crate::access::{AccessError, answered};
use crate::pages::{self, Change};
use crate::watch::NamespaceFilter;
use domain::ca_configmap::RETRY;
use domain::ca_configmap::ca_config_map;
use util::log_limit::LogLimit;

/// Between two lists. The API server answers them from its cache.
const LIST_PAUSE: Duration = Duration::from_secs(5);
/// The API server ends a watch after this time, as for pods.
const WATCH_SECONDS: u32 = 290;
/// A watch that ends this much earlier or later was interrupted, perhaps by a restore of etcd. A new list follows.
const END_GRACE: Duration = Duration::from_secs(10);

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Observation {
    /// Resource versions by namespace.
    Listed(BTreeMap<Arc<str>, String>),
    /// The namespace and the new resource version. `None` after a deletion.
    Changed(Arc<str>, Option<String>),
    ListForbidden,
}

pub(super) struct Observer {
    api: Api<ConfigMap>,
    selector: String,
    watched: NamespaceFilter,
    sender: mpsc::Sender<Observation>,
    log_limit: LogLimit,
}

impl Observer {
    pub(super) fn new(writer: &CaWriter, watched: &NamespaceFilter, sender: mpsc::Sender<Observation>) -> Self {
        let client = writer.client.clone();
        let api = match watched.scope() {
            Some(namespace) => Api::namespaced(client, namespace),
            None => Api::all(client),
        };

        let selector = format!("metadata.name={}", ca_config_map(&writer.service));
        Self { api, selector, watched: watched.clone(), sender, log_limit: LogLimit::default() }
    }

    /// Never returns.
    pub(super) async fn run(self) {
        let mut failures = 0_u32;
        loop {
            match self.list().await {
                Ok(version) => {
                    failures = 0;
                    let pause = sleep(LIST_PAUSE);
                    self.watch(version).await;
                    pause.await;
                    continue;
                }
                // The writer reports a missing permission when a pod needs the ConfigMap.
                Err(AccessError::Answered { code: 403, .. }) => self.report(Observation::ListForbidden).await,
                Err(error) => self.warn("list", &error.to_string()),
            }

            failures = failures.saturating_add(1);
            sleep(RETRY.wait(failures, rand::random())).await;
        }
    }

    /// Returns the version of the list.
    async fn list(&self) -> Result<String, AccessError> {
        // From the API server's cache: otherwise an older server reads all ConfigMaps of the cluster from etcd.
        let params = ListParams::default().fields(&self.selector).match_any();
        let list = answered(self.api.list_metadata(&params)).await?;
        let versions = list.items.into_iter().filter_map(|map| {
            let namespace = map.metadata.namespace.filter(|namespace| self.watched.takes(namespace))?;
            Some((namespace.into(), map.metadata.resource_version?))
        });

        self.report(Observation::Listed(versions.collect())).await;
        Ok(list.metadata.resource_version.unwrap_or_default())
    }

    async fn watch(&self, version: String) {
        match self.watch_until_interrupted(version).await {
            // The version is too old: the next list has a new one.
            Ok(()) | Err(AccessError::Answered { code: 410, .. }) => {}
            Err(error) => self.warn("watch", &error.to_string()),
        }
    }

    async fn watch_until_interrupted(&self, mut version: String) -> Result<(), AccessError> {
        let params = WatchParams::default().fields(&self.selector).timeout(WATCH_SECONDS);
        let length = Duration::from_secs(WATCH_SECONDS.into());
        loop {
            let started = Instant::now();
            let watch = pages::watch_metadata(&self.api, &params, &mut version, |change| self.report_change(change));
            let Ok(ended) = timeout(length + END_GRACE, watch).await else { return Ok(()) };
            if ended.is_err() || started.elapsed() + END_GRACE < length {
                return ended;
            }
        }
    }

    async fn report_change(&self, change: Change) {
        let (namespace, version) = match change {
            Change::Applied(metadata) => (metadata.namespace, Some(metadata.resource_version.unwrap_or_default())),
            Change::Deleted(metadata) => (metadata.namespace, None),
        };
        if let Some(namespace) = namespace.filter(|namespace| self.watched.takes(namespace)) {
            self.report(Observation::Changed(namespace.into(), version)).await;
        }
    }

    async fn report(&self, observation: Observation) {
        // The receiver is dropped together with this observer.
        let _ = self.sender.send(observation).await;
    }

    fn warn(&self, verb: &'static str, cause: &str) {
        if let Some(omitted) = self.log_limit.admit(verb) {
            tracing::warn!(cause, omitted, "cannot {verb} the ConfigMap with the controller's CAs; trying again");
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::test_support::fake_api::{Answer, FakeApi, RecordedRequest, StreamEnd, line, page, status};

    async fn observe(
        script: Vec<Answer>,
        afterwards: Answer,
        seconds: u64,
    ) -> (Vec<Observation>, Vec<RecordedRequest>) {
        let api = FakeApi::new(script, afterwards);
        let service_namespace = "system".into();
        let service = "kv".into();
        let writer = CaWriter { client: api.client(), service_namespace, service, labels: BTreeMap::new() };
        let (sender, mut receiver) = mpsc::channel(1_000);
        let observer = Observer::new(&writer, &NamespaceFilter::One("a".into()), sender);
        timeout(Duration::from_secs(seconds), observer.run()).await.unwrap_err();
        (std::iter::from_fn(|| receiver.try_recv().ok()).collect(), api.requests())
    }

    fn listed() -> Answer {
        Answer::Json(200, page("5", "", &[]))
    }

    #[tokio::test(start_paused = true)]
    async fn a_healthy_watch_needs_one_list() {
        let ends = StreamEnd::CloseAfter(Duration::from_secs(WATCH_SECONDS.into()));
        let deleted = line("DELETED", &json!({"metadata": {"namespace": "a", "resourceVersion": "7"}}));
        let script = vec![listed(), Answer::Lines(vec![deleted], ends)];
        let (observed, asked) = observe(script, Answer::Lines(Vec::new(), ends), 3_600).await;
        assert_eq!(observed, [Observation::Listed(BTreeMap::new()), Observation::Changed("a".into(), None)]);
        assert!(asked.iter().all(|asked| asked.query.contains("fieldSelector=metadata.name%3Dkv-ca")), "{asked:?}");
        assert!(asked[2..].iter().all(|asked| asked.query.ends_with("resourceVersion=7")), "{asked:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn an_interrupted_watch_is_followed_by_a_list() {
        for end in [StreamEnd::Close, StreamEnd::Break, StreamEnd::Hang] {
            let (_, asked) = observe(vec![listed(), Answer::Lines(Vec::new(), end)], Answer::Never, 305).await;
            assert!(asked[2].is_list() && asked[2].at - asked[1].at >= LIST_PAUSE, "{asked:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn failed_lists_back_off() {
        for code in [403, 500] {
            let (observed, asked) = observe(Vec::new(), Answer::Json(code, status(code, "Failure", "no")), 600).await;
            assert!((10..30).contains(&asked.len()), "{} lists", asked.len());
            assert_eq!(observed.contains(&Observation::ListForbidden), code == 403);
        }
    }
}
