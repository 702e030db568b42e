//! The interface to the list of peers.

use std::collections::BTreeMap;
use std::error::Error;

use async_trait::async_trait;
use tokio::sync::watch;

use domain::ids::PodUid;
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

    /// Changes when the list may have changed.
    fn changed(&self) -> watch::Receiver<u64>;

    /// Set while changes matter at once: while a cluster forms, or a peer is lost. An implementation that polls then
    /// polls more often.
    fn urgent(&self, _urgent: bool) {}
}
