//! Remembers when gossip last met a peer of another cluster behind the same service, for `status`.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// Members of another cluster send a greeting every few seconds while the service lists both. After a minute without
/// one, they are gone.
const RECENT: Duration = Duration::from_secs(60);

#[derive(Clone, Default)]
pub(in crate::app) struct OtherClusters(Arc<Mutex<Option<Instant>>>);

impl OtherClusters {
    pub(super) fn record(&self) {
        *self.0.lock() = Some(Instant::now());
    }

    /// The time since the last greeting, if it is recent.
    pub(in crate::app) fn recent(&self) -> Option<Duration> {
        let met = *self.0.lock();
        met.map(|at| at.elapsed()).filter(|ago| *ago < RECENT)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn another_cluster_is_forgotten_after_a_minute() {
        let other_clusters = OtherClusters::default();
        assert_eq!(other_clusters.recent(), None);

        other_clusters.clone().record();
        tokio::time::advance(Duration::from_secs(59)).await;
        assert_eq!(other_clusters.recent(), Some(Duration::from_secs(59)));

        tokio::time::advance(Duration::from_secs(1)).await;
        assert_eq!(other_clusters.recent(), None);
    }
}
