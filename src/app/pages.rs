//! Provides the content of `/metrics`, `/livez`, `/readyz` and `/startupz`, and connects Vault and gossip to the
//! metrics.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::bind::bind_any;
use super::error::Error;
use super::metrics_tls::{ScraperRejections, ScraperTls};
use super::other_clusters::OtherClusters;
use super::replica_pages::ReplicaPages;
use super::sampling;
use crate::admin::{self, Pages, ProbeError};
use crate::metrics::{Metrics, TlsUse};
use cluster::raft::gossip::{Change, GossipMeter};
use cluster::raft::status::NotReady;
use config::{Config, ListenAddr};
use kubernetes::client::Client;
use kubernetes::peers::PeerDirectory;
use tls::x509::validity_in;
use util::clock::Clock;

/// Starts the HTTP endpoints.
///
/// # Errors
/// Files of `prometheus.tls` that cannot be used.
pub(super) async fn serve_pages(
    config: &Config,
    pages: &Arc<ReplicaPages>,
    (vault, clock): (&vault::Handle, &Arc<dyn Clock>),
    tasks: &TaskTracker,
    stop: &CancellationToken,
) -> Result<(), Error> {
    let health = admin::health_routes(pages.clone());
    listen(&config.health.address, "health.address", health, admin::Options::default(), (tasks, stop)).await;
    let metrics = admin::metrics_routes(pages.clone());
    let Some(tls) = &config.prometheus.tls else {
        let options = admin::Options { tls: None, observer: Some(Arc::new(ScraperRejections(pages.metrics.clone()))) };
        listen(&config.prometheus.address, "prometheus.address", metrics, options, (tasks, stop)).await;
        return Ok(());
    };
    let tls = ScraperTls::start(config, tls, vault, (pages.metrics.clone(), clock.clone()), tasks, stop)?;
    let (address, own, until) = (config.prometheus.address, tasks.clone(), stop.clone());
    // If Vault issues the certificate, this may take long.
    tasks.spawn(async move {
        let Some(options) = until.run_until_cancelled(tls.listening()).await else { return };
        listen(&address, "prometheus.address", metrics, options, (&own, &until)).await;
    });
    Ok(())
}

/// An address that cannot be bound is only a warning: pods still get their secrets.
async fn listen(
    address: &ListenAddr,
    key: &str,
    routes: axum::Router,
    options: admin::Options,
    (tasks, stop): (&TaskTracker, &CancellationToken),
) {
    let ip = address.ip.unwrap_or(IpAddr::V6(Ipv6Addr::UNSPECIFIED));
    match bind_any(SocketAddr::new(ip, address.port)).await {
        Ok(listener) => {
            tasks.spawn(admin::serve(listener, routes, options, stop.clone()));
        }
        Err(error) => {
            tracing::warn!(%address, %error, "nothing is served there; choose an address that this process may bind with {key}");
        }
    }
}

/// Sets the gauge of discovered nodes once, as the Go version does.
pub(super) async fn count_discovered_nodes(kube: Client, config: Config, metrics: Arc<Metrics>) {
    let kubernetes = &config.kubernetes;
    match PeerDirectory::new(kube, &kubernetes.service_namespace, &kubernetes.service).count().await {
        Ok(peers) => metrics.nodes_discovered(peers),
        Err(error) => tracing::warn!("{error}; kubernetesvault_kubernetes_discovered_nodes_total stays 0"),
    }
}

pub(super) struct VaultMeter(pub(super) Arc<Metrics>);

impl vault::Meter for VaultMeter {
    fn renewal(&self, failed: bool) {
        self.0.token_renewed(failed);
    }

    fn token_granted(&self, ttl_seconds: u64, longest_seconds: u64) {
        self.0.token_granted(ttl_seconds, longest_seconds);
    }

    fn token_gone(&self) {
        self.0.token_gone();
    }

    fn vault_state(&self, state: &vault::State) {
        self.0.vault_usable(matches!(state, vault::State::Usable));
    }

    fn certificate(&self, failed: bool) {
        self.0.certificate_renewed(failed);
    }

    fn ca_changed(&self) {
        self.0.vault_ca_changed();
    }

    fn reloaded(&self, failed: bool) {
        self.0.tls_reloaded(TlsUse::Vault, failed);
    }

    fn trusts(&self, cas: Option<&str>, client: Option<&str>) {
        self.0.certificate_expires(TlsUse::Vault, cas.and_then(validity_in));
        self.0.certificate_expires(TlsUse::VaultClient, client.and_then(validity_in));
    }
}

pub(super) struct PeerMeter {
    pub(super) metrics: Arc<Metrics>,
    pub(super) other_clusters: OtherClusters,
}

impl GossipMeter for PeerMeter {
    fn changed(&self, change: Change, node: &str) {
        self.metrics.gossip_changed(
            match change {
                Change::Joined => "joined",
                Change::Left => "left",
                Change::Failed => "failed",
                Change::Reaped => "reaped",
            },
            node,
        );
    }

    fn met_another_cluster(&self) {
        self.metrics.another_cluster_met();
        self.other_clusters.record();
    }

    fn met_another_epoch(&self) {
        self.metrics.another_epoch_met();
    }
}

/// The page of metrics is cached for this long: it takes up to a millisecond of CPU time, and any pod may request it if
/// metrics are served without TLS.
const PAGE_AGE: Duration = Duration::from_millis(100);

impl Pages for ReplicaPages {
    fn metrics(&self) -> Vec<u8> {
        let mut last = self.last.lock();
        if let Some((_, page)) = last.as_ref().filter(|(made, _)| made.elapsed() < PAGE_AGE) {
            return page.clone();
        }
        let page = self.metrics.page(&sampling::sample(self, self.ready().is_ok()));
        *last = Some((Instant::now(), page.clone()));
        page
    }

    /// Succeeds once Raft runs, or while this replica waits for something that a restart would not bring. The kubelet
    /// restarts the container if this takes too long.
    fn started(&self) -> Result<(), ProbeError> {
        let has_started = self.raft.get().is_some() || self.waits.what().is_some();
        if has_started { Ok(()) } else { Err(ProbeError::NotStarted) }
    }

    /// Vault's state does not count: a sealed Vault must not block a rollout. Metrics and Events report it.
    fn ready(&self) -> Result<(), ProbeError> {
        let Some(raft) = self.raft.get() else {
            return Err(self.waits.what().map_or(ProbeError::NotStarted, ProbeError::Waiting));
        };
        ready(raft.ready(), self.stale())
    }
}

/// With a `stale` watch, this replica could not serve new pods.
fn ready(in_cluster: Result<(), NotReady>, stale: Option<String>) -> Result<(), ProbeError> {
    in_cluster?;
    stale.map_or(Ok(()), |cause| Err(ProbeError::StaleWatch(cause)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stale_watch_makes_a_replica_unready() {
        assert_eq!(ready(Ok(()), None), Ok(()));
        let why = ready(Ok(()), Some("403: pods is forbidden".to_owned())).unwrap_err().to_string();
        assert!(why.contains("watch on pods") && why.contains("is forbidden"), "{why}");
        assert!(ready(Err(NotReady::Behind), None).is_err());
    }
}
