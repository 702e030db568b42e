//! Remembers which peers behind the same service belong to another cluster, for `status`.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::metrics::MAX_PEERS;

/// Members of another cluster send a greeting every few seconds while the service lists both. After a minute without
/// one, they are gone.
const RECENT: Duration = Duration::from_secs(60);

/// The time of each one's last greeting.
#[derive(Clone, Default)]
pub(in crate::app) struct OtherClusters(Arc<Mutex<BTreeMap<SocketAddr, Instant>>>);

impl OtherClusters {
    pub(super) fn record(&self, peer: SocketAddr) {
        let mut met = self.0.lock();

        if met.len() >= MAX_PEERS {
            met.pop_first();
        }
        met.insert(peer, Instant::now());
    }

    /// After the loss of all replicas, a new one may belong to the old cluster for some seconds.
    pub(super) fn forget(&self, has_left: impl Fn(SocketAddr) -> bool) {
        self.0.lock().retain(|peer, _| !has_left(*peer));
    }

    /// The time since the last greeting, if it is recent.
    pub(in crate::app) fn recent(&self) -> Option<Duration> {
        self.0.lock().values().map(Instant::elapsed).min().filter(|ago| *ago < RECENT)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn peer(number: u8) -> SocketAddr {
        ([10, 0, 0, number], 1).into()
    }

    #[tokio::test(start_paused = true)]
    async fn another_cluster_is_forgotten_after_a_minute() {
        let other_clusters = OtherClusters::default();
        assert_eq!(other_clusters.recent(), None);

        other_clusters.clone().record(peer(1));
        tokio::time::advance(Duration::from_secs(59)).await;
        assert_eq!(other_clusters.recent(), Some(Duration::from_secs(59)));

        tokio::time::advance(Duration::from_secs(1)).await;
        assert_eq!(other_clusters.recent(), None);
    }

    #[tokio::test(start_paused = true)]
    async fn another_cluster_ends_with_its_last_member() {
        let other_clusters = OtherClusters::default();
        other_clusters.record(peer(1));
        other_clusters.record(peer(2));

        other_clusters.forget(|other| other == peer(1));
        assert_eq!(other_clusters.recent(), Some(Duration::ZERO));

        other_clusters.forget(|other| other == peer(2));
        assert_eq!(other_clusters.recent(), None);
    }
}
