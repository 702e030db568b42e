//! Decides when a connection is dropped, and when the client repeats a request.
//!
//! A Service or a load balancer chooses a node of Vault for each connection. So a failure may concern only one node, and
//! only a new connection can reach another one. The client repeats only what Vault has not executed. Its callers wait
//! for the end of an outage. `tests/fixtures/vault-responses.tsv` has the responses that both the controller and the
//! init container must handle.

use std::time::Duration;

use tokio::time::Instant;

use super::http_status::classify;
use super::response::Response;
use domain::backoff::Backoff;
use domain::vault_error::VaultError;

/// With one sealed node of three, all of these connections reach it once in 6,561 requests.
pub(super) const CONNECTIONS_MAX: u32 = 8;

/// No other connection starts after this time, so that Vault still has half of a request's time.
const OTHER_NODE_WITHIN: Duration = Duration::from_secs(5);

/// How often a request is repeated after a node has said that it lags behind an earlier write. As in
/// HashiCorp's client.
pub(super) const LAG_TRIES: u32 = 2;

/// Half of it to the whole before each retry: 1 to 1.5 s in HashiCorp's client.
const LAG_WAIT: Backoff = Backoff { initial: Duration::from_millis(1500), max: Duration::from_millis(1500) };

/// A request without a usable response.
pub(super) struct Failure {
    pub(super) error: VaultError,
    /// Vault has not seen the request then.
    pub(super) has_no_connection: bool,
}

impl From<VaultError> for Failure {
    fn from(error: VaultError) -> Self {
        Self { error, has_no_connection: false }
    }
}

/// Whether the node works, also if it has refused the request.
pub(super) fn keeps_connection(response: &Response) -> bool {
    if response.is_success() {
        return !response.is_html();
    }

    matches!(
        classify(response),
        VaultError::Forbidden(_) | VaultError::Rejected { .. } | VaultError::RateLimited { .. }
    )
}

/// The tries of one request.
pub(super) struct Retries {
    started: Instant,
    nodes_out_of_service: u32,
    lagging_nodes: u32,
}

impl Retries {
    pub(super) fn start() -> Self {
        Self { started: Instant::now(), nodes_out_of_service: 0, lagging_nodes: 0 }
    }

    /// The wait before the next try, or `None` if the caller gets this result.
    pub(super) fn wait_after(&mut self, result: &Result<Response, Failure>) -> Option<Duration> {
        match result {
            Ok(response) if response.says_lagging() => {
                self.lagging_nodes += 1;
                (self.lagging_nodes <= LAG_TRIES).then(|| LAG_WAIT.wait(self.lagging_nodes, rand::random()))
            }
            Ok(response) if response.says_sealed() => self.try_another_node(),
            Err(Failure { has_no_connection: true, .. }) => self.try_another_node(),
            _ => None,
        }
    }

    fn try_another_node(&mut self) -> Option<Duration> {
        self.nodes_out_of_service += 1;
        let has_time = self.started.elapsed() < OTHER_NODE_WITHIN;
        (has_time && self.nodes_out_of_service < CONNECTIONS_MAX).then_some(Duration::ZERO)
    }
}

#[cfg(test)]
mod tests;
