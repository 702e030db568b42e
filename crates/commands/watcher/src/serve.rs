//! Runs the watcher's loops, and serves their metrics and health probes.

use std::sync::Arc;

use http_server::bind::bind_configured;
use http_server::{Endpoints, Options, health_routes, metrics_routes, serve};
use tokio_util::sync::CancellationToken;

use crate::{Error, Flags, Snapshot, WatcherMetrics, follow};

struct WatcherEndpoints {
    metrics: WatcherMetrics,
    snapshots: tokio::sync::watch::Receiver<Snapshot>,
}

/// # Errors
/// The address cannot be used, or a setting is invalid.
pub async fn run(flags: &Flags, stop: CancellationToken) -> Result<(), Error> {
    let address = flags.listen;
    let listener = bind_configured(address).await.map_err(|error| Error::Listen(address, error))?;
    if let Ok(address) = listener.local_addr() {
        tracing::info!(%address, "serving the watcher's metrics and health probes");
    }

    let (sender, snapshots) = tokio::sync::watch::channel(Snapshot::default());
    let endpoints = Arc::new(WatcherEndpoints { metrics: WatcherMetrics::new()?, snapshots });

    // Without TLS, the probes need no second port.
    let routes = health_routes(endpoints.clone()).merge(metrics_routes(endpoints));
    tokio::select! {
        () = serve(listener, routes, Options::default(), stop) => Ok(()),
        Err(error) = Box::pin(follow(flags, sender)) => Err(error),
    }
}

impl Endpoints for WatcherEndpoints {
    fn metrics(&self) -> Vec<u8> {
        self.metrics.encode(&self.snapshots.borrow())
    }

    fn ready(&self) -> Result<(), String> {
        if self.snapshots.borrow().is_ready {
            return Ok(());
        }

        Err("the watcher cannot see the cluster or Vault. Its log has the cause".to_owned())
    }

    fn started(&self) -> Result<(), String> {
        Ok(())
    }
}
