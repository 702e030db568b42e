//! Converts EndpointSlices or Endpoints to peers.
//!
//! A pod may be in several slices: each address family has its own, and an endpoint that moves is in two for a while.
//! Ports are ignored, because an installation's service may have other ones.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use k8s_openapi::api::core::v1::{Endpoints, ObjectReference};
use k8s_openapi::api::discovery::v1::EndpointSlice;

use domain::ids::PodUid;

/// Set by Kubernetes on truncated Endpoints.
const OVER_CAPACITY: &str = "endpoints.kubernetes.io/over-capacity";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peer {
    /// A pod that is created again with the same name is another peer.
    pub uid: PodUid,
    pub pod: Arc<str>,
    /// Sorted, without duplicates.
    pub addresses: Vec<IpAddr>,
    /// Always false if read from Endpoints.
    pub terminating: bool,
}

#[derive(Default)]
struct PeerCollector(BTreeMap<String, Peer>);

impl PeerCollector {
    /// Adds a pod's endpoint. Endpoints that are not pods were written by hand and are not peers.
    fn add(&mut self, target: Option<&ObjectReference>, addresses: &[String], terminating: bool) {
        let Some(target) = target.filter(|target| target.kind.as_deref().is_none_or(|kind| kind == "Pod")) else {
            return;
        };

        let given = |text: &Option<String>| text.clone().filter(|text| !text.is_empty());
        let (Some(uid), Some(name)) = (given(&target.uid), given(&target.name)) else { return };
        let peer = self.0.entry(uid).or_insert_with_key(|uid| Peer {
            uid: PodUid::from(uid.as_str()),
            pod: name.into(),
            addresses: Vec::new(),
            terminating: false,
        });

        // Slices of the type FQDN have names.
        peer.addresses.extend(addresses.iter().filter_map(|text| text.parse::<IpAddr>().ok()));

        // A pod never stops terminating: a source that says so is behind.
        peer.terminating |= terminating;
    }

    fn finish(self) -> Vec<Peer> {
        let mut peers: Vec<Peer> = self.0.into_values().collect();
        for peer in &mut peers {
            peer.addresses.sort_unstable();
            peer.addresses.dedup();
        }
        peers
    }
}

pub(super) fn from_slices(slices: &[EndpointSlice]) -> Vec<Peer> {
    let mut collected = PeerCollector::default();
    for endpoint in slices.iter().flat_map(|slice| &slice.endpoints) {
        let terminating = endpoint.conditions.as_ref().and_then(|conditions| conditions.terminating).unwrap_or(false);
        collected.add(endpoint.target_ref.as_ref(), &endpoint.addresses, terminating);
    }
    collected.finish()
}

pub(super) fn from_endpoints(endpoints: &Endpoints) -> Vec<Peer> {
    let mut collected = PeerCollector::default();
    for subset in endpoints.subsets.iter().flatten() {
        for address in [&subset.addresses, &subset.not_ready_addresses].into_iter().flatten().flatten() {
            collected.add(address.target_ref.as_ref(), std::slice::from_ref(&address.ip), false);
        }
    }

    collected.finish()
}

pub(super) fn is_truncated(endpoints: &Endpoints) -> bool {
    let annotations = endpoints.metadata.annotations.as_ref();
    annotations.and_then(|all| all.get(OVER_CAPACITY)).is_some_and(|value| value == "truncated")
}

/// All addresses, ready or not, with or without a pod.
pub(super) fn count(endpoints: &Endpoints) -> usize {
    let addresses = |addresses: &Option<Vec<_>>| addresses.as_ref().map_or(0, Vec::len);
    let subsets = endpoints.subsets.iter().flatten();
    subsets.map(|subset| addresses(&subset.addresses) + addresses(&subset.not_ready_addresses)).sum()
}
