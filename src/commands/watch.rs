//! `watch`: runs the crate `watcher`, and serves its metrics and health probes.

use std::io;
use std::sync::Arc;

use config::ListenAddr;
use tokio_util::sync::CancellationToken;
use watcher::{Flags, Snapshot, StartError, WatcherMetrics};

use crate::bind::bind_configured;
use crate::http::{self, Endpoints, ProbeError};

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot listen on {0}. Choose another address with --listen. The cause")]
    Listen(ListenAddr, #[source] io::Error),
    #[error("cannot register the metrics")]
    Metrics(#[from] prometheus::Error),
    #[error(transparent)]
    Start(#[from] StartError),
}

struct WatcherEndpoints {
    metrics: WatcherMetrics,
    snapshots: tokio::sync::watch::Receiver<Snapshot>,
}

/// # Errors
/// The address cannot be used, or a setting is invalid.
pub async fn run(
    address: ListenAddr,
    flags: &Flags,
    namespace: Option<&str>,
    stop: CancellationToken,
) -> Result<(), Error> {
    let listener = bind_configured(address).await.map_err(|error| Error::Listen(address, error))?;
    if let Ok(address) = listener.local_addr() {
        tracing::info!(%address, "serving the watcher's metrics and health probes");
    }

    let (sender, snapshots) = tokio::sync::watch::channel(Snapshot::default());
    let endpoints = Arc::new(WatcherEndpoints { metrics: WatcherMetrics::new()?, snapshots });

    tokio::select! {
        () = http::serve_on_one_port(listener, endpoints, stop) => Ok(()),
        Err(error) = Box::pin(watcher::run(flags, namespace, sender)) => Err(error.into()),
    }
}

impl Endpoints for WatcherEndpoints {
    fn metrics(&self) -> Vec<u8> {
        self.metrics.encode(&self.snapshots.borrow())
    }

    fn ready(&self) -> Result<(), ProbeError> {
        if self.snapshots.borrow().is_ready { Ok(()) } else { Err(ProbeError::Blind) }
    }

    fn started(&self) -> Result<(), ProbeError> {
        Ok(())
    }
}
