//! The two HTTP servers: metrics on `prometheus.address`, and the kubelet's probes on `health.address`. [`start`]
//! starts both. Their content comes from `app/monitoring`.

mod endpoints;
pub(crate) mod metrics_tls;
mod server;
#[cfg(test)]
mod tests;

use std::io;
use std::sync::Arc;

use axum::Router;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

pub(crate) use self::endpoints::{Endpoints, ProbeError};
use self::endpoints::{health_routes, metrics_routes};
use self::metrics_tls::MetricsTls;
use self::server::{Options, RejectionObserver, serve};
use crate::bind::bind_configured;
use crate::metrics::Metrics;
use crate::tasks::Tasks;
use config::{Config, ListenAddr};
use delivery::clock::Clock;

/// # Errors
/// A file of `prometheus.tls` cannot be used.
pub(crate) async fn start(
    config: &Config,
    endpoints: Arc<dyn Endpoints>,
    vault: &vault::Handle,
    metrics: &Arc<Metrics>,
    clock: &Arc<dyn Clock>,
    tasks: &Tasks,
) -> Result<(), tls::Error> {
    listen(config.health.address, "health.address", health_routes(endpoints.clone()), Options::default(), tasks).await;

    let address = config.prometheus.address;
    let routes = metrics_routes(endpoints);
    let options = Options { tls: None, observer: Some(metrics.clone()) };
    let Some(tls) = &config.prometheus.tls else {
        listen(address, "prometheus.address", routes, options, tasks).await;
        return Ok(());
    };

    let tls = MetricsTls::start(config, tls, vault, metrics.clone(), clock.clone(), tasks)?;
    let later = tasks.clone();
    // If Vault issues the certificate, this may take long.
    tasks.spawn(async move {
        let options = Options { tls: Some(tls.loaded().await), ..options };
        listen(address, "prometheus.address", routes, options, &later).await;
    });

    Ok(())
}

/// For the watcher, which has no TLS and so needs no second port.
pub(crate) async fn serve_on_one_port(listener: TcpListener, endpoints: Arc<dyn Endpoints>, stop: CancellationToken) {
    let routes = health_routes(endpoints.clone()).merge(metrics_routes(endpoints));

    serve(listener, routes, Options::default(), stop).await;
}

/// An address that cannot be bound is only a warning: pods still get their secrets.
async fn listen(address: ListenAddr, key: &str, routes: Router, options: Options, tasks: &Tasks) {
    match bind_configured(address).await {
        Ok(listener) => _ = tasks.spawn_graceful(|stop| serve(listener, routes, options, stop)),
        Err(error) => {
            tracing::warn!(%address, %error, "cannot listen on {key}; choose an address that this process may bind");
        }
    }
}

impl RejectionObserver for Metrics {
    fn cause(&self, error: &io::Error) -> &'static str {
        tls::scraper_error_label(error)
    }

    fn refused(&self, cause: &'static str) {
        self.scraper_refused(cause);
    }
}
