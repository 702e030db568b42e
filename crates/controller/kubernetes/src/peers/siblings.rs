//! Finds the other replicas if the service selects no pods: the pods of the same StatefulSet or Deployment.
//!
//! The Go version needed no peers, and its public Helm chart has a service whose selector matches no pod. All
//! replicas must compare the same list, or two of them could each bootstrap a cluster. A fresh list of the owner's
//! pods is as reliable as the service's endpoints.

use std::net::IpAddr;

use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use kube::api::{ListParams, ObjectMeta};

use super::{Peer, PeerDirectory, PeersError, failed};
use crate::NOT_ENDED;
use domain::ids::PodUid;

/// Pods cannot be selected by owner, so all of the namespace are read, a few KiB each. With more pods, the service
/// has to select the replicas.
const MAX_PODS: u32 = 500;
/// Part of the name of a Deployment's ReplicaSet. It changes with the Deployment.
const HASH: &str = "pod-template-hash";

impl PeerDirectory {
    /// The pods with the same owner as the pod `own`, including that one. Empty if it does not exist.
    pub async fn siblings(&self, own: &PodUid) -> Result<Vec<Peer>, PeersError> {
        let api: Api<Pod> = Api::namespaced(self.client.clone(), &self.namespace);
        let what = || format!("the pods of the namespace {}", self.namespace);
        let live = ListParams::default().fields(NOT_ENDED).limit(MAX_PODS);
        let list = self.ask(what, api.list(&live)).await?;
        if list.metadata.continue_.is_some_and(|more| !more.is_empty()) {
            return Err(failed(what(), format!("there are more than {MAX_PODS}")));
        }

        Ok(of_one_owner(&list.items, own))
    }
}

pub(super) fn of_one_owner(pods: &[Pod], own: &PodUid) -> Vec<Peer> {
    let is_own = |pod: &&Pod| pod.metadata.uid.as_deref() == Some(own.as_str());
    let Some(own_pod) = pods.iter().find(is_own) else { return Vec::new() };
    let owner = owner(&own_pod.metadata);
    let siblings = pods.iter().filter(|pod| is_own(pod) || (owner.is_some() && self::owner(&pod.metadata) == owner));
    let mut peers: Vec<Peer> = siblings.filter_map(peer).collect();
    peers.sort_by(|a, b| a.uid.cmp(&b.uid));
    peers
}

/// Kind and name of the pod's owner.
pub(super) fn owner(pod: &ObjectMeta) -> Option<(&str, &str)> {
    let owners = pod.owner_references.iter().flatten();
    let owner = owners.into_iter().find(|owner| owner.controller == Some(true))?;
    let hash = pod.labels.as_ref().and_then(|labels| labels.get(HASH));
    let deployment = hash.and_then(|hash| owner.name.strip_suffix(hash.as_str())?.strip_suffix('-'));
    Some(deployment.map_or((&owner.kind, &owner.name), |name| ("Deployment", name)))
}

pub(super) fn peer(pod: &Pod) -> Option<Peer> {
    let status = pod.status.as_ref();
    let several = status.and_then(|status| status.pod_ips.as_ref()).into_iter().flatten().map(|ip| ip.ip.as_str());
    let all = several.chain(status.and_then(|status| status.pod_ip.as_deref()));
    let mut addresses: Vec<IpAddr> = all.filter_map(|ip| ip.parse().ok()).collect();
    addresses.sort_unstable();
    addresses.dedup();

    Some(Peer {
        uid: PodUid::from(pod.metadata.uid.as_deref()?),
        pod: pod.metadata.name.as_deref()?.into(),
        addresses,
        terminating: pod.metadata.deletion_timestamp.is_some(),
    })
}
