//! What the metrics and the health pages read of this replica.

use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::metrics::Metrics;
use cluster::raft::service::Handle;
use kubernetes::events::EventCounters;
use kubernetes::health::WatchHealth;
use kubernetes::standby::StandbyFeed;
use util::clock::Clock;

/// What the startup waits for if a restart would not help, such as a sealed Vault.
#[derive(Default)]
pub(crate) struct StartWaits(Mutex<Option<String>>);

impl StartWaits {
    pub(super) fn tell(&self, what: &str) {
        *self.0.lock() = Some(what.to_owned());
    }

    pub(super) fn what(&self) -> Option<String> {
        self.0.lock().clone()
    }
}

pub(super) struct ReplicaPages {
    pub(super) metrics: Arc<Metrics>,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) feed: Arc<StandbyFeed>,
    pub(super) watch: Arc<WatchHealth>,
    pub(super) events: Arc<EventCounters>,
    pub(super) raft: OnceLock<Handle>,
    pub(super) waits: StartWaits,
    /// The cached page, and its time.
    pub(super) last: Mutex<Option<(Instant, Vec<u8>)>>,
}

impl ReplicaPages {
    /// `None` while the watch on pods is up to date.
    pub(super) fn stale(&self) -> Option<String> {
        if self.watch.fresh() {
            return None;
        }
        Some(self.watch.last_error().as_deref().unwrap_or("it has just started").to_owned())
    }
}
