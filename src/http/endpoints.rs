//! The HTTP endpoints `/metrics`, `/livez`, `/readyz` and `/startupz`. They contain no secret, and take no input but
//! the path.

use std::sync::Arc;

use axum::Router;
use axum::http::{StatusCode, header};
use axum::response::IntoResponse;
use axum::routing::get;

use raft_ledger::raft::status::NotReady;

/// Why a probe fails.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ProbeError {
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
    #[error("the watcher cannot see the cluster or Vault. Its log has the cause")]
    Blind,
}

pub(crate) trait Endpoints: Send + Sync + 'static {
    fn metrics(&self) -> Vec<u8>;
    fn ready(&self) -> Result<(), ProbeError>;
    fn started(&self) -> Result<(), ProbeError>;
}

pub(super) fn metrics_routes(endpoints: Arc<dyn Endpoints>) -> Router {
    let handler = move || async move {
        ([(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], endpoints.metrics())
    };
    Router::new().route("/metrics", get(handler))
}

pub(super) fn health_routes(endpoints: Arc<dyn Endpoints>) -> Router {
    let started = endpoints.clone();
    Router::new()
        // The process exits by itself if Raft or the delivery fails, so a process that answers is alive.
        .route("/livez", get(|| async { answer(Ok(())) }))
        .route("/readyz", get(move || async move { answer(endpoints.ready()) }))
        .route("/startupz", get(move || async move { answer(started.started()) }))
}

fn answer(state: Result<(), ProbeError>) -> impl IntoResponse {
    match state {
        Ok(()) => (StatusCode::OK, "ok\n".to_owned()),
        Err(cause) => (StatusCode::SERVICE_UNAVAILABLE, format!("{cause}\n")),
    }
}
