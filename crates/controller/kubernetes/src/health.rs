//! The state of the watch, for readiness and metrics.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// An API server that restarts, or a load balancer that moves, must not make replicas unready.
const GRACE: Duration = Duration::from_secs(60);

/// One per [`super::watch::Feed`].
pub struct WatchHealth {
    begun: Instant,
    synced: AtomicBool,
    connected: AtomicBool,
    /// Milliseconds from `begun` to the last data from the API server.
    last_contact: AtomicU64,
    restarts: AtomicU64,
    errors: AtomicU64,
    undecodable: AtomicU64,
    last_error: Mutex<Option<Arc<str>>>,
}

/// Counted since the process started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WatchCounts {
    /// Complete lists that were begun, including the first.
    pub restarts: u64,
    /// Lost or refused connections, error answers and timeouts.
    pub errors: u64,
    /// Counted each time such a pod is received.
    pub undecodable: u64,
}

impl WatchHealth {
    pub(super) fn new() -> Self {
        Self {
            begun: Instant::now(),
            synced: AtomicBool::new(false),
            connected: AtomicBool::new(false),
            last_contact: AtomicU64::new(0),
            restarts: AtomicU64::new(0),
            errors: AtomicU64::new(0),
            undecodable: AtomicU64::new(0),
            last_error: Mutex::new(None),
        }
    }

    /// Whether a complete list was received and no event was lost since.
    pub fn synced(&self) -> bool {
        self.synced.load(Relaxed)
    }

    /// The time since the API server last sent anything, bookmarks included. Some servers send one a minute.
    pub fn silent_for(&self) -> Duration {
        self.begun.elapsed().saturating_sub(Duration::from_millis(self.last_contact.load(Relaxed)))
    }

    /// Whether the known pods are current: synced, and connected or only shortly disconnected.
    ///
    /// The watch itself gives up a silent connection, so `connected` does not stay true on a dead one.
    pub fn fresh(&self) -> bool {
        self.synced() && (self.connected.load(Relaxed) || self.silent_for() < GRACE)
    }

    /// `None`: it never failed, or it has recovered.
    pub fn last_error(&self) -> Option<Arc<str>> {
        self.last_error.lock().clone()
    }

    pub fn counts(&self) -> WatchCounts {
        WatchCounts {
            restarts: self.restarts.load(Relaxed),
            errors: self.errors.load(Relaxed),
            undecodable: self.undecodable.load(Relaxed),
        }
    }

    pub(super) fn record_contact(&self) {
        let since = u64::try_from(self.begun.elapsed().as_millis()).unwrap_or(u64::MAX);
        self.last_contact.store(since, Relaxed);
    }

    pub(super) fn connected(&self) {
        self.record_contact();
        self.connected.store(true, Relaxed);
    }

    pub(super) fn disconnected(&self) {
        self.connected.store(false, Relaxed);
    }

    pub(super) fn restarted(&self) {
        self.synced.store(false, Relaxed);
        self.restarts.fetch_add(1, Relaxed);
    }

    pub(super) fn set_synced(&self) {
        self.record_contact();
        self.synced.store(true, Relaxed);
    }

    pub(super) fn failed(&self, why: &str) {
        self.errors.fetch_add(1, Relaxed);
        *self.last_error.lock() = Some(why.into());
    }

    pub(super) fn recovered(&self) {
        *self.last_error.lock() = None;
    }

    pub(super) fn count_undecodable(&self) {
        self.undecodable.fetch_add(1, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn fresh_means_synced_and_recently_connected() {
        let health = WatchHealth::new();
        assert!(!health.fresh(), "nothing was seen yet");

        health.connected();
        assert!(!health.fresh(), "the list is not complete yet");

        health.set_synced();
        tokio::time::advance(GRACE * 3).await;
        assert!(health.fresh(), "an idle cluster says nothing for minutes");

        health.disconnected();
        assert!(!health.fresh());

        health.connected();
        health.disconnected();
        assert!(health.fresh(), "a moment without connection changes nothing");

        tokio::time::advance(GRACE).await;
        assert!(!health.fresh());
    }
}
