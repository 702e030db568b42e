//! The two HTTP servers: metrics on `prometheus.address`, and the kubelet's probes on `health.address`. [`start`]
//! starts both. Their content comes from `app/monitoring`.

mod metrics_tls;

use std::io;
use std::sync::Arc;

use http_server::bind::bind_configured;
use http_server::{Endpoints, Options, RejectionObserver, Router, health_routes, metrics_routes, serve};

use self::metrics_tls::MetricsTls;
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
