//! The interface to the list of peers.

use std::collections::BTreeMap;
use std::error::Error;

use async_trait::async_trait;
use tokio::sync::watch;

use domain::ids::PodUid;
use domain::membership::Configuration;
use domain::peers::{Listed, PodState};

/// Why the peers are unknown. Each directory has errors of its own.
pub type ListError = Box<dyn Error + Send + Sync>;

/// The peers that the API server or a static list names.
#[async_trait]
pub trait Directory: Send + Sync + 'static {
    /// Reads the present peers, including this one.
    async fn listed(&self) -> Result<Vec<Listed>, ListError>;

    /// Reads the state of the peers' pods. A peer that is missing in the result is unknown.
    async fn pods(&self, _peers: &[Listed]) -> BTreeMap<PodUid, PodState> {
        BTreeMap::new()
    }

    /// The same for pods that the list omits, of which only the UID is known.
    async fn pods_by_uid(&self, _uids: &[PodUid]) -> BTreeMap<PodUid, PodState> {
        BTreeMap::new()
    }

    /// Reads the replicas that exist but are missing from `listed`, as far as they can be recognised.
    async fn unlisted(&self, _listed: &[Listed]) -> Result<Vec<Listed>, ListError> {
        Ok(Vec::new())
    }

    /// Changes when the list may have changed.
    fn changed(&self) -> watch::Receiver<u64>;

    /// Set while changes matter at once: while a cluster forms, or a peer is lost. An implementation that polls then
    /// polls more often.
    fn urgent(&self, _urgent: bool) {}
}

/// Reads the pods of the members that are missing from `listed`.
pub(super) async fn unlisted_members(
    directory: &dyn Directory,
    configuration: &Configuration,
    listed: &[Listed],
) -> BTreeMap<PodUid, PodState> {
    let pods = configuration.members.values().map(|member| member.pod.clone());
    let unlisted: Vec<PodUid> = pods.filter(|pod| listed.iter().all(|peer| peer.uid != *pod)).collect();
    if unlisted.is_empty() { BTreeMap::new() } else { directory.pods_by_uid(&unlisted).await }
}
