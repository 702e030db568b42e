//! The rule `RestartAllContainers`. The types of our oldest Kubernetes lack it, so the pod is read again as JSON.

use std::collections::BTreeSet;

use serde_json::Value;
use tokio::time::sleep;

use super::super::record::Kind;
use super::{PodTask, RETRY};

impl PodTask {
    /// The sidecars and exit codes that restart all containers.
    pub(super) async fn read_restart_rules(&self) -> BTreeSet<(usize, i64)> {
        let mut found = BTreeSet::new();
        if self.records.iter().all(|record| record.kind != Kind::Sidecar) {
            return found;
        }

        let pod = self.read_as_json().await;
        for (index, container) in items(&pod["spec"]["initContainers"]).enumerate() {
            for rule in items(&container["restartPolicyRules"]) {
                if rule["action"] == "RestartAllContainers" && rule["exitCodes"]["operator"] == "In" {
                    found.extend(items(&rule["exitCodes"]["values"]).filter_map(|code| Some((index, code.as_i64()?))));
                }
            }
        }

        found
    }

    /// `Null` if the pod is gone.
    async fn read_as_json(&self) -> Value {
        let name = self.pod.metadata.name.as_deref().unwrap_or_default();
        let path = format!("/api/v1/namespaces/{}/pods/{name}", self.namespace());
        loop {
            let Ok(request) = http::Request::get(&path).body(Vec::new()) else { return Value::Null };
            match self.context.client.request(request).await {
                Ok(pod) => return pod,
                Err(kube::Error::Api(answer)) if answer.code == 404 => return Value::Null,
                Err(_) => sleep(RETRY).await,
            }
        }
    }
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}
