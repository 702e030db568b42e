//! The content of `/metrics`, `/readyz` and `/startupz`. `crate::http` serves it.

pub(super) mod sampling;
pub(super) mod state;
pub(super) mod token_check;

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use self::state::ReplicaState;
use crate::metrics::Metrics;
use config::Config;
use http_server::Endpoints;
use kubernetes::client::Client;
use kubernetes::peers::PeerDirectory;
use raft_ledger::raft::status::NotReady;

/// Why a probe fails.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
enum ProbeError {
    #[error("the replicated ledger has not started yet")]
    NotStarted,
    #[error("this replica waits for {0}")]
    Waiting(String),
    #[error(transparent)]
    Cluster(#[from] NotReady),
    #[error("the watch on pods is not up to date: {0}")]
    StaleWatch(String),
    #[error("no pod could authenticate: {0}")]
    NoTokens(String),
}

/// Sets the gauge of discovered nodes once, as the Go version does.
pub(super) async fn count_discovered_nodes(kube: Client, config: Config, metrics: Arc<Metrics>) {
    let kubernetes = &config.kubernetes;
    match PeerDirectory::new(kube, &kubernetes.service_namespace, &kubernetes.service).count().await {
        Ok(peers) => metrics.nodes_discovered(peers),
        Err(error) => tracing::warn!("{error}; kubernetesvault_kubernetes_discovered_nodes_total stays 0"),
    }
}

/// The metrics are cached for this long: encoding them takes up to a millisecond of CPU time, and any pod may request
/// them if they are served without TLS.
const CACHE_TTL: Duration = Duration::from_millis(100);

impl Endpoints for ReplicaState {
    fn metrics(&self) -> Vec<u8> {
        let mut cached = self.cached_metrics.lock();
        if let Some((_, body)) = cached.as_ref().filter(|(at, _)| at.elapsed() < CACHE_TTL) {
            return body.clone();
        }

        let body = self.metrics.encode(&sampling::sample(self, self.ready().is_ok()));
        *cached = Some((Instant::now(), body.clone()));
        body
    }

    /// Succeeds once Raft runs, or while this replica waits for something that a restart would not bring. The kubelet
    /// restarts the container if this takes too long.
    fn started(&self) -> Result<(), String> {
        let has_started = self.raft.get().is_some() || self.startup.waits_for().is_some();
        if has_started { Ok(()) } else { Err(ProbeError::NotStarted.to_string()) }
    }

    fn ready(&self) -> Result<(), String> {
        self.readiness().map_err(|cause| cause.to_string())
    }
}

impl ReplicaState {
    /// Vault's state does not count: a sealed Vault must not block a rollout. Metrics and Events report it.
    fn readiness(&self) -> Result<(), ProbeError> {
        let Some(raft) = self.raft.get() else {
            return Err(self.startup.waits_for().map_or(ProbeError::NotStarted, ProbeError::Waiting));
        };
        ready(raft.ready(), self.stale())?;
        self.cannot_verify_tokens.lock().clone().map_or(Ok(()), |cause| Err(ProbeError::NoTokens(cause)))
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
