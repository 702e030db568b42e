//! Keeps a replica unready until it can verify a token, so that a rollout stops before the pods that authenticate do.

use std::sync::Arc;
use std::time::Duration;

use super::state::ReplicaState;
use config::{Config, PeerIdentity};
use kubernetes::access::try_own_token;
use kubernetes::client::{Client, ConfigSource};
use util::log_limit::LogLimit;

const RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// Returns why a new replica is not ready yet. The Go version has neither of these keys, and its pods have no token.
pub(in crate::app) fn at_start(config: &Config) -> Option<String> {
    let has_certificate = !matches!(config.raft.identity, PeerIdentity::None { .. });
    let is_needed = has_certificate && (config.bindings.is_some() || config.calls.is_some());

    is_needed.then(|| "it has just started".to_owned())
}

/// Ends at the first success: a later outage of the API server must not make all replicas unready.
pub(in crate::app) async fn run(kube: Client, state: Arc<ReplicaState>) {
    if state.cannot_verify_tokens.lock().is_none() {
        return;
    }

    let log_limit: LogLimit = LogLimit::default();
    while let Some(Err(problem)) = try_own_token(&kube, ConfigSource::InCluster).await {
        if let Some(omitted) = log_limit.admit("tokens") {
            tracing::warn!(omitted, "this replica is not ready, because no pod could authenticate: {problem}");
        }
        *state.cannot_verify_tokens.lock() = Some(problem.to_string());
        tokio::time::sleep(RETRY_INTERVAL).await;
    }

    *state.cannot_verify_tokens.lock() = None;
}
