//! Finds the replicas that the endpoints omit, for example after a label was changed.
//!
//! Raft knows a member's pod only by its UID, and pods cannot be selected by UID or owner. So the metadata of all pods
//! in the namespace is read. A pod is never reported gone by an incomplete list.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use kube::api::{ListParams, ObjectMeta, PartialObjectMeta};

use super::siblings::{owner, peer};
use super::{Peer, PeerDirectory, PeersError, Relaxed};
use crate::access::AccessError;
use crate::{NOT_ENDED, pages};
use domain::ids::PodUid;
use domain::membership::MAX_MEMBERS;
use domain::peers::PodState;

/// So many pods take a few seconds.
const MAX_PODS: u32 = 10_000;

/// What is kept of each pod in the namespace.
struct PodName {
    name: String,
    /// Kind and name.
    owner: Option<(String, String)>,
    generate_name: Option<String>,
}

impl PodName {
    fn of(pod: ObjectMeta) -> Option<(PodUid, Self)> {
        let owner = owner(&pod).map(|(kind, name)| (kind.to_owned(), name.to_owned()));
        Some((pod.uid?.as_str().into(), Self { name: pod.name?, owner, generate_name: pod.generate_name }))
    }

    /// An owner releases a pod whose labels no longer match. Such a pod keeps its `generateName`.
    fn is_sibling_of(&self, own: &Self) -> bool {
        match self.owner {
            Some(_) => self.owner == own.owner,
            None => self.generate_name.is_some() && self.generate_name == own.generate_name,
        }
    }
}

impl PeerDirectory {
    /// The states of the pods with these UIDs. A pod that has ended for good, for example by an eviction, is gone too.
    /// Empty if this is unknown. `own`: this replica's pod.
    pub async fn pods_by_uid(&self, own: &PodUid, uids: &[PodUid]) -> Result<BTreeMap<PodUid, PodState>, PeersError> {
        let mut states = BTreeMap::new();
        let Some(pods) = self.pod_names(own).await? else { return Ok(states) };
        for uid in uids {
            let state = match pods.get(uid) {
                Some(pod) => self.pod_state(&pod.name, uid).await?,
                None => PodState::Gone,
            };
            states.insert(uid.clone(), state);
        }

        Ok(states)
    }

    /// The pods of the same StatefulSet or Deployment as `own` that are not in `listed`. Empty if this is unknown.
    pub async fn unlisted_siblings(&self, own: &PodUid, listed: &[PodUid]) -> Result<Vec<Peer>, PeersError> {
        let mut peers = Vec::new();
        let Some(mut pods) = self.pod_names(own).await? else { return Ok(peers) };
        let Some(own) = pods.remove(own) else { return Ok(peers) };
        let unlisted = pods.iter().filter(|(uid, pod)| pod.is_sibling_of(&own) && !listed.contains(uid));
        let unlisted: Vec<_> = unlisted.take(MAX_MEMBERS).collect();
        for (uid, pod) in unlisted {
            let found = self.pod_named(&pod.name).await?;
            peers.extend(found.as_ref().and_then(peer).filter(|peer| peer.uid == *uid));
        }

        Ok(peers)
    }

    /// All pods of the namespace that have not ended. `None` if another try would not get them either.
    async fn pod_names(&self, own: &PodUid) -> Result<Option<BTreeMap<PodUid, PodName>>, PeersError> {
        let api: &Api<Pod> = &Api::namespaced(self.client.clone(), &self.namespace);
        let mut pods = BTreeMap::new();
        let request = |params| async move { api.list_metadata(&params).await };
        let add = |pod: PartialObjectMeta<Pod>| pods.extend(PodName::of(pod.metadata));
        match pages::list(ListParams::default().fields(NOT_ENDED), MAX_PODS, request, add).await {
            // Otherwise the replicas run in another namespace, and this list says nothing about them.
            Ok(_) => return Ok(pods.contains_key(own).then_some(pods)),
            Err(AccessError::TooManyPages(_)) => self.warn_of_size(),
            Err(error) => {
                let error = PeersError::new(format!("the pods of the namespace {}", self.namespace), error);
                if !error.is_forbidden() {
                    return Err(error);
                }
                self.warn_of_pods(&error);
            }
        }

        Ok(None)
    }

    fn warn_of_size(&self) {
        if !self.shared.warned_size.swap(true, Relaxed) {
            tracing::warn!(
                "the namespace {} has more than {MAX_PODS} pods, so the pods of lost replicas are not searched, and a lost \
                 quorum needs `kubernetes-vault recover` (give the controller a namespace of its own)",
                self.namespace
            );
        }
    }
}
