//! The list of replicas from the API server.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use async_trait::async_trait;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;

use domain::ids::PodUid;
use domain::peers::{Listed, PodState, uids};
use kubernetes::peers::{Peer, PeerDirectory, PeersError};
use raft_ledger::raft::ports::{Directory, ListError};
use util::log_limit::LogLimit;

/// A new pod appears in the endpoints of its service within two seconds. A service without endpoints for longer selects
/// no replica, or does not exist.
const NO_ENDPOINTS_FOR: Duration = Duration::from_secs(5);

/// The peers behind the service, from the API server. If the service selects none, the pods of the same StatefulSet or
/// Deployment.
pub(super) struct ServicePeers {
    directory: PeerDirectory,
    own: PodUid,
    empty_since: Mutex<Option<Instant>>,
    warned: AtomicBool,
    log: LogLimit,
}

impl ServicePeers {
    pub(super) fn new(directory: PeerDirectory, own: PodUid) -> Self {
        let empty_since = Mutex::default();
        let warned = AtomicBool::new(false);
        Self { directory, own, empty_since, warned, log: LogLimit::default() }
    }

    async fn list(&self) -> Result<Vec<Peer>, PeersError> {
        let peers = self.directory.list().await?;
        if !self.has_no_endpoints(peers.is_empty()) {
            return Ok(peers);
        }

        let siblings = self.directory.siblings(&self.own).await?;
        if !self.warned.swap(true, Relaxed) {
            tracing::warn!(
                replicas = siblings.len(),
                "the service that kubernetes.service names does not exist, or selects no replica; replicas find each other \
                 by their StatefulSet or Deployment instead. Correct the name, or the service's selector"
            );
        }

        Ok(siblings)
    }

    fn has_no_endpoints(&self, is_empty: bool) -> bool {
        let mut since = self.empty_since.lock();
        if !is_empty {
            *since = None;
            return false;
        }
        since.get_or_insert_with(Instant::now).elapsed() >= NO_ENDPOINTS_FOR
    }

    /// After an error, the state of all pods is unknown.
    fn or_unknown(&self, states: Result<BTreeMap<PodUid, PodState>, PeersError>) -> BTreeMap<PodUid, PodState> {
        states.unwrap_or_else(|error| {
            if let Some(omitted) = self.log.admit("pods") {
                tracing::warn!(%error, omitted, "cannot read the peers' pods, so none counts as absent or gone");
            }
            BTreeMap::new()
        })
    }
}

/// The peers that have an address.
fn with_address(peers: Vec<Peer>) -> Vec<Listed> {
    let listed = |peer: Peer| Some(Listed { address: *peer.addresses.first()?, uid: peer.uid, name: peer.pod });
    peers.into_iter().filter_map(listed).collect()
}

#[async_trait]
impl Directory for ServicePeers {
    async fn listed(&self) -> Result<Vec<Listed>, ListError> {
        Ok(with_address(self.list().await?))
    }

    async fn pods(&self, asked: &[Listed]) -> BTreeMap<PodUid, PodState> {
        let peer = |peer: &Listed| Peer {
            uid: peer.uid.clone(),
            pod: peer.name.clone(),
            addresses: vec![peer.address],
            terminating: false,
        };
        let peers: Vec<Peer> = asked.iter().map(peer).collect();
        self.or_unknown(self.directory.pod_states(&peers).await)
    }

    async fn pods_by_uid(&self, uids: &[PodUid]) -> BTreeMap<PodUid, PodState> {
        self.or_unknown(self.directory.pods_by_uid(&self.own, uids).await)
    }

    async fn unlisted(&self, listed: &[Listed]) -> Result<Vec<Listed>, ListError> {
        Ok(with_address(self.directory.unlisted_siblings(&self.own, &uids(listed)).await?))
    }

    fn changed(&self) -> watch::Receiver<u64> {
        self.directory.changed()
    }

    fn urgent(&self, urgent: bool) {
        self.directory.urgent(urgent);
    }
}
