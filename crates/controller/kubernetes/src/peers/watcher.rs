//! Reports that peers may have changed. Watches EndpointSlices, or polls Endpoints if slices are forbidden.
//!
//! It only gives a reason to list the peers again. It never ends, and waits between requests.

use std::pin::pin;
use std::time::Duration;

use futures::StreamExt;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::Api;
use kube::api::{WatchEvent, WatchParams};
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tokio_util::sync::CancellationToken;

use super::{Peer, PeerDirectory, PeersError, SERVICE_LABEL};
use domain::backoff::Backoff;
use util::causes::with_causes;
use util::log_limit::LogLimit;

/// Reads one small object each time.
const POLL_URGENT: Duration = Duration::from_secs(2);
const POLL_IDLE: Duration = Duration::from_secs(15);
/// Shorter than the timeout of proxies.
const WATCH_TIMEOUT: u32 = 290;
/// A silent watch counts as dead this long after its timeout.
const END_GRACE: Duration = Duration::from_secs(10);
/// After a watch that lasted this long, the next one starts at once.
const STABLE_AFTER: Duration = Duration::from_secs(10);
const RETRY: Backoff = Backoff { initial: Duration::from_millis(250), max: Duration::from_secs(5) };

#[derive(Debug, thiserror::Error)]
enum WatchError {
    #[error(transparent)]
    Read(#[from] PeersError),
    #[error(transparent)]
    Connection(Box<kube::Error>),
    #[error("{0}")]
    Refused(String),
    #[error("the API server ended the watch immediately")]
    Ended,
    #[error("the connection of the watch seems dead: the API server sent nothing")]
    Silent,
}

/// Updates [`PeerDirectory::changed`].
pub struct PeerWatcher {
    directory: PeerDirectory,
    known: Option<Vec<Peer>>,
    log: LogLimit,
}

impl PeerWatcher {
    pub fn new(directory: PeerDirectory) -> Self {
        Self { directory, known: None, log: LogLimit::default() }
    }

    pub async fn run(mut self, stop: CancellationToken) {
        let _ = stop.run_until_cancelled(self.run_loop()).await;
    }

    async fn run_loop(&mut self) {
        let mut failures = 0;
        loop {
            match self.round().await {
                Ok(()) => failures = 0,
                Err(cause) => {
                    failures += 1;
                    if let Some(omitted) = self.log.admit("peers") {
                        tracing::warn!(omitted, failures, "the peers cannot be watched: {}", with_causes(&cause));
                    }
                    sleep(RETRY.wait(failures, rand::random())).await;
                }
            }
        }
    }

    /// One list and the watch that follows, or one poll and its wait.
    async fn round(&mut self) -> Result<(), WatchError> {
        let mut urgent = self.directory.shared.urgent.subscribe();
        let listed = self.directory.read().await?;
        self.update(listed.peers);

        let Some(version) = listed.version else {
            let pause = if *urgent.borrow_and_update() { POLL_URGENT } else { POLL_IDLE };
            let asked = Instant::now();

            // A poll can become urgent during a long pause, but never more often than every 2 s.
            let becomes_urgent = async {
                // The sender lives as long as the directory, so this cannot fail.
                let _ = urgent.wait_for(|urgent| *urgent).await;
            };
            if pause == POLL_URGENT || timeout(pause, becomes_urgent).await.is_ok() {
                sleep_until(asked + POLL_URGENT).await;
            }

            return Ok(());
        };

        let begun = Instant::now();
        match self.watch(&version).await {
            _ if begun.elapsed() >= STABLE_AFTER => Ok(()),
            Ok(()) => Err(WatchError::Ended),
            Err(cause) => Err(cause),
        }
    }

    fn update(&mut self, peers: Vec<Peer>) {
        if self.known.as_ref() != Some(&peers) {
            self.known = Some(peers);
            self.notify();
        }
    }

    fn notify(&self) {
        self.directory.shared.changes.send_modify(|count| *count += 1);
    }

    async fn watch(&mut self, version: &str) -> Result<(), WatchError> {
        let api: Api<EndpointSlice> = Api::namespaced(self.directory.client.clone(), &self.directory.namespace);
        let selector = format!("{SERVICE_LABEL}={}", self.directory.service);
        let params = WatchParams::default().labels(&selector).timeout(WATCH_TIMEOUT);
        let what = || format!("the EndpointSlices of {}", self.directory.service);
        let events = self.directory.ask(what, api.watch(&params, version)).await?;
        let mut events = pin!(events);

        let silence = Duration::from_secs(WATCH_TIMEOUT.into()) + END_GRACE;
        loop {
            match timeout(silence, events.next()).await {
                Err(_) => return Err(WatchError::Silent),
                Ok(None) => return Ok(()),
                Ok(Some(Err(error))) => return Err(WatchError::Connection(Box::new(error))),
                Ok(Some(Ok(WatchEvent::Error(status)))) => return Err(WatchError::Refused(status.message)),
                Ok(Some(Ok(WatchEvent::Bookmark(_)))) => {}
                Ok(Some(Ok(WatchEvent::Added(_) | WatchEvent::Modified(_) | WatchEvent::Deleted(_)))) => {
                    // The next list must count as a change.
                    self.known = None;
                    self.notify();
                }
            }
        }
    }
}
