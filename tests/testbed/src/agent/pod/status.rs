//! Writes a pod's status to the API server.

use std::net::IpAddr;
use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::Api;
use kube::api::{Patch, PatchParams};
use serde_json::json;
use tokio::time::timeout;

use super::super::record::{PodInfo, pod_status};
use super::PodTask;
use crate::network::PodNetwork;

/// The time limit for one status update, and for the wait until it is its turn.
const WRITE_LIMIT: Duration = Duration::from_secs(5);

impl PodTask {
    fn info(&self) -> PodInfo {
        let host_ip = IpAddr::V4(self.context.node_ip);
        PodInfo {
            host_ip,
            pod_ips: self.ips(),
            start_time: self.start_time.clone(),
            failure: self.failure.clone(),
            restart_policy: self.restart_policy.clone(),
        }
    }

    /// The pod's addresses, once it has a network.
    pub(super) fn ips(&self) -> Vec<IpAddr> {
        if self.host_network() {
            return if self.prepared { vec![IpAddr::V4(self.context.node_ip)] } else { Vec::new() };
        }
        self.network.iter().flat_map(PodNetwork::ips).collect()
    }

    pub(super) fn host_network(&self) -> bool {
        self.pod.spec.as_ref().and_then(|spec| spec.host_network).unwrap_or(false)
    }

    pub(super) fn namespace(&self) -> String {
        self.pod.metadata.namespace.clone().unwrap_or_default()
    }

    /// Writes the status if it changed. Returns false if that has to be repeated.
    pub(super) async fn publish(&mut self) -> bool {
        let now = Time(Timestamp::now());
        let status = pod_status(&self.pod, &self.info(), &self.records, &now);
        if self.published.as_ref() == Some(&status) {
            return true;
        }
        if self.context.statuses_are_held() {
            return false;
        }

        let Ok(_turn) = timeout(WRITE_LIMIT, self.context.status_writes.acquire()).await else { return false };
        let pods: Api<Pod> = Api::namespaced(self.context.client.clone(), &self.namespace());
        let name = self.pod.metadata.name.clone().unwrap_or_default();

        let patch = json!({"metadata": {"uid": self.uid}, "status": status});
        let parameters = PatchParams::default();
        let patch = Patch::Merge(&patch);
        match timeout(WRITE_LIMIT, pods.patch_status(&name, &parameters, &patch)).await {
            Ok(Ok(_)) => {
                self.pod.status = Some(status.clone());
                self.published = Some(status);
                true
            }
            // The pod was deleted. If another one has its name, the API server refuses the UID.
            Ok(Err(kube::Error::Api(answer)))
                if matches!(answer.code, 404 | 409) || answer.message.contains("metadata.uid") =>
            {
                self.gone = true;
                true
            }
            Ok(Err(error)) => {
                self.context.warn(&format!("cannot write the status of {name}: {error}"));
                false
            }
            Err(_) => false,
        }
    }
}
