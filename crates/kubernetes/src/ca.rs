//! Writes the ConfigMap with the controller's CAs into the namespaces of annotated pods, which verify the controller
//! with it.
//!
//! Server-side apply without force: a ConfigMap that another owner declares stays as it is.

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use futures::stream::BoxStream;
use futures::{FutureExt, StreamExt};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::Api;
use kube::api::{ListParams, Patch, PatchParams};
use serde_json::json;
use tokio::time::{Instant, MissedTickBehavior, interval};

use super::access::{AccessError, answered};
use super::watch::NamespaceFilter;
use delivery::ports::PodEvent;
use domain::pod::{Decision, decide};
use domain::rights::ca_config_map;
use util::log_limit::LogLimit;

/// Between two writes to one namespace. Later pods cause another write, because the ConfigMap may have been deleted.
const WRITE_PAUSE: Duration = Duration::from_secs(10);

/// After a 403 or a conflict, which an operator has to resolve.
const REFUSED_PAUSE: Duration = Duration::from_secs(60);

/// Namespaces that are tried again after a 403. Without the right, the controller never learns that one was deleted.
const MAX_FORBIDDEN: usize = 16;

/// How often to look for changed CAs, and for writes that are due.
const TICK: Duration = Duration::from_secs(2);

pub struct CaPublisher {
    pub client: kube::Client,
    pub watched: NamespaceFilter,
    pub service_namespace: String,
    pub service: String,
    /// Returns the current CAs as PEM.
    pub cas: Box<dyn Fn() -> String + Send + Sync>,
}

#[derive(Default)]
struct Progress {
    due: BTreeSet<String>,
    paused_until: HashMap<String, Instant>,
    /// The CAs for which the existing ConfigMaps were listed.
    listed_for: String,
    next_list: Option<Instant>,
    log_limit: LogLimit<()>,
}

/// The ConfigMap as YAML, for operators who keep it in Git.
pub fn manifest(service: &str, cas: &str) -> String {
    let (name, lines) = (ca_config_map(service), cas.trim_end().replace('\n', "\n    "));
    format!("apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\ndata:\n  ca.crt: |\n    {lines}\n")
}

impl CaPublisher {
    /// Only the leader runs this, because replicas have different CAs during a rotation.
    pub async fn run(&self, mut pods: BoxStream<'static, PodEvent>) {
        let mut progress = Progress::default();
        let mut tick = interval(TICK);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                Some(event) = pods.next() => self.pod_changed(&event, &mut progress).await,
                _ = tick.tick() => {
                    self.find_outdated(&mut progress).await;
                    progress.paused_until.retain(|_, until| *until > Instant::now());
                    for namespace in std::mem::take(&mut progress.due) {
                        self.write(namespace, &mut progress).await;
                        // A pod that waits goes before hundreds of updates.
                        while let Some(Some(event)) = pods.next().now_or_never() {
                            self.pod_changed(&event, &mut progress).await;
                        }
                    }
                }
            }
        }
    }

    async fn pod_changed(&self, event: &PodEvent, progress: &mut Progress) {
        // An init container that runs has its volumes.
        if let PodEvent::Applied(pod) = event
            && decide(pod) == Decision::Wait
        {
            self.write(pod.reference.namespace.to_string(), progress).await;
        }
    }

    /// Running pods need a new CA too, so the ConfigMaps of all earlier leaders are updated.
    async fn find_outdated(&self, progress: &mut Progress) {
        let cas = (self.cas)();
        if cas == progress.listed_for || progress.next_list.is_some_and(|at| at > Instant::now()) {
            return;
        }
        let client = self.client.clone();
        let api: Api<ConfigMap> = match self.watched.scope() {
            Some(namespace) => Api::namespaced(client, namespace),
            None => Api::all(client),
        };
        let by_name = ListParams::default().fields(&format!("metadata.name={}", ca_config_map(&self.service)));
        // Only the metadata: a team can put 1 MiB into its ConfigMap.
        match answered(api.list_metadata(&by_name)).await {
            Ok(list) => {
                let namespaces = list.into_iter().filter_map(|map| map.metadata.namespace);
                progress.due.extend(namespaces.filter(|namespace| self.watched.takes(namespace)));
                progress.listed_for = cas;
            }
            Err(error) => progress.next_list = Some(Instant::now() + pause_after(&error)),
        }
    }

    /// Writes now, or as soon as the namespace's pause has ended.
    async fn write(&self, namespace: String, progress: &mut Progress) {
        if progress.paused_until.contains_key(&namespace) {
            progress.due.insert(namespace);
            return;
        }
        let name = ca_config_map(&self.service);
        let labels = json!({"app.kubernetes.io/name": "kubernetes-vault-ca", "app.kubernetes.io/instance": self.service_namespace});
        let map = json!({
            "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "labels": labels},
            "data": {"ca.crt": (self.cas)()},
        });
        // With the namespace, so that two installations never overwrite each other's CAs.
        let manager = PatchParams::apply(&format!("kubernetes-vault/{}", self.service_namespace));
        let api: Api<ConfigMap> = Api::namespaced(self.client.clone(), &namespace);
        let error = answered(api.patch(&name, &manager, &Patch::Apply(map))).await.err();
        progress
            .paused_until
            .insert(namespace.clone(), Instant::now() + error.as_ref().map_or(WRITE_PAUSE, pause_after));
        match error {
            // The namespace was deleted.
            None | Some(AccessError::Answered { code: 404, .. }) => return,
            Some(AccessError::Answered { code: 403, .. }) if progress.due.len() >= MAX_FORBIDDEN => return,
            // Older installations lack the right, and do not need it. `check` names it.
            Some(error @ AccessError::Answered { code: 403, .. }) => {
                tracing::debug!(namespace, %error, "cannot write the ConfigMap {name}");
            }
            Some(error) => {
                if let Some(omitted) = progress.log_limit.admit(()) {
                    tracing::warn!(namespace, omitted, %error,
                        "cannot write the ConfigMap {name}; if another owner declares it, update or delete it");
                }
            }
        }
        progress.due.insert(namespace);
    }
}

fn pause_after(error: &AccessError) -> Duration {
    if matches!(error, AccessError::Answered { code: 403 | 409, .. }) { REFUSED_PAUSE } else { Duration::ZERO }
}
