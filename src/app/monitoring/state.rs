//! The parts of this replica that the metrics, the probes and `status` read.

use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::metrics::Metrics;
use delivery::clock::Clock;
use kubernetes::events::EventCounters;
use kubernetes::health::WatchHealth;
use kubernetes::standby::StandbyFeed;
use raft_ledger::raft::service::Handle;

/// What the startup waits for if a restart would not help, such as a sealed Vault.
#[derive(Default)]
pub(in crate::app) struct Startup(Mutex<Option<String>>);

impl Startup {
    pub(in crate::app) fn set_waits_for(&self, what: &str) {
        *self.0.lock() = Some(what.to_owned());
    }

    pub(in crate::app) fn waits_for(&self) -> Option<String> {
        self.0.lock().clone()
    }
}

pub(in crate::app) struct ReplicaState {
    pub(in crate::app) metrics: Arc<Metrics>,
    pub(in crate::app) clock: Arc<dyn Clock>,
    pub(in crate::app) feed: Arc<StandbyFeed>,
    pub(in crate::app) watch: Arc<WatchHealth>,
    pub(in crate::app) events: Arc<EventCounters>,
    pub(in crate::app) raft: OnceLock<Handle>,
    pub(in crate::app) startup: Startup,
    /// The cause, until this replica has verified a token.
    pub(in crate::app) cannot_verify_tokens: Mutex<Option<String>>,
    /// The last response of `/metrics`, and its time.
    pub(in crate::app) cached_metrics: Mutex<Option<(Instant, Vec<u8>)>>,
}

impl ReplicaState {
    /// `None` while the watch on pods is up to date.
    pub(in crate::app) fn stale(&self) -> Option<String> {
        if self.watch.fresh() {
            return None;
        }
        Some(self.watch.last_error().as_deref().unwrap_or("it has just started").to_owned())
    }
}
