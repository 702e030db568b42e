//! Whether the controller runs in a peer's pod.
//!
//! Only this decides that an unreachable peer is absent, so a container counts as not running only if its status says
//! so.

use std::collections::BTreeMap;

use futures::{StreamExt, TryStreamExt, stream};
use k8s_openapi::api::core::v1::{ContainerStatus, Pod};
use kube::Api;
use kube::api::ListParams;

use super::{Peer, PeerDirectory, PeersError, Relaxed};
use domain::ids::PodUid;
use domain::peers::PodState;

/// The container's name in this project's and the Go version's manifests. In a pod without it, any container may be
/// the controller.
const CONTAINER: &str = "kubernetes-vault";
/// There are only a few replicas.
const READS: usize = 4;

impl PeerDirectory {
    /// The states of the pods of `peers`. If listing pods is forbidden, all are [`PodState::Unknown`], so that no
    /// peer is ever absent, and one warning is logged.
    pub async fn pod_states(&self, peers: &[Peer]) -> Result<BTreeMap<PodUid, PodState>, PeersError> {
        let reads = peers.iter().map(|peer| async move {
            let state = self.pod_state(&peer.pod, &peer.uid).await?;
            Ok::<_, PeersError>((peer.uid.clone(), state))
        });

        // Collected first: with `buffered` alone, `peers` would have to live longer.
        let reads: Vec<_> = reads.collect();
        stream::iter(reads).buffer_unordered(READS).try_collect().await
    }

    /// [`PodState::Gone`] if the pod was deleted, even if there is a new one with its name.
    pub async fn pod_state(&self, name: &str, uid: &PodUid) -> Result<PodState, PeersError> {
        match self.pod_named(name).await {
            Ok(Some(pod)) if pod.metadata.uid.as_deref() == Some(uid.as_str()) => Ok(state(&pod)),
            Ok(_) => Ok(PodState::Gone),
            Err(error) if error.is_forbidden() => {
                self.warn_of_pods(&error);
                Ok(PodState::Unknown)
            }
            Err(error) => Err(error),
        }
    }

    /// Uses `list`, because the Go version's permissions have no `get`.
    pub(super) async fn pod_named(&self, name: &str) -> Result<Option<Pod>, PeersError> {
        let api: Api<Pod> = Api::namespaced(self.client.clone(), &self.namespace);
        let selected = ListParams::default().fields(&format!("metadata.name={name}"));
        let list = self.ask(|| format!("the pod {}/{name}", self.namespace), api.list(&selected)).await?;
        // Do not rely on the selector: another pod must not be taken for this one.
        Ok(list.items.into_iter().find(|pod| pod.metadata.name.as_deref() == Some(name)))
    }

    pub(super) fn warn_of_pods(&self, error: &PeersError) {
        if !self.shared.warned_pods.swap(true, Relaxed) {
            tracing::warn!(
                "{error}; an unreachable peer counts as running even if its pod is gone, so a lost quorum needs \
                 `kubernetes-vault recover` (grant list on pods in the namespace {})",
                self.namespace
            );
        }
    }
}

pub(super) fn state(pod: &Pod) -> PodState {
    let Some(status) = &pod.status else { return PodState::Unknown };
    let phase = status.phase.as_deref().unwrap_or_default();
    if matches!(phase, "Failed" | "Succeeded") {
        return PodState::NotRunning;
    }

    let all = status.container_statuses.as_deref().unwrap_or_default();
    let named: Vec<&ContainerStatus> = all.iter().filter(|status| status.name == CONTAINER).collect();
    let statuses = if named.is_empty() { all.iter().collect() } else { named };
    if statuses.iter().any(|status| status.state.as_ref().is_some_and(|state| state.running.is_some())) {
        return PodState::Running;
    }

    match phase {
        "Unknown" => PodState::Unknown,
        // No container was started yet.
        "Pending" => PodState::NotRunning,
        _ if statuses.is_empty() => PodState::Unknown,
        // A status without a state means "waiting".
        _ => PodState::NotRunning,
    }
}
