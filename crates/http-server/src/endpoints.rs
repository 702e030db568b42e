//! The HTTP endpoints `/metrics`, `/livez`, `/readyz` and `/startupz`. They contain no secret, and take no input but
//! the path.

use std::sync::Arc;

use axum::Router;
use axum::http::{StatusCode, header};
use axum::response::IntoResponse;
use axum::routing::get;

/// The error of a probe is the cause, which the response shows.
pub trait Endpoints: Send + Sync + 'static {
    fn metrics(&self) -> Vec<u8>;
    fn ready(&self) -> Result<(), String>;
    fn started(&self) -> Result<(), String>;
}

pub fn metrics_routes(endpoints: Arc<dyn Endpoints>) -> Router {
    let handler = move || async move {
        ([(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], endpoints.metrics())
    };
    Router::new().route("/metrics", get(handler))
}

pub fn health_routes(endpoints: Arc<dyn Endpoints>) -> Router {
    let started = endpoints.clone();
    Router::new()
        // The process exits by itself if Raft or the delivery fails, so a process that answers is alive.
        .route("/livez", get(|| async { answer(Ok(())) }))
        .route("/readyz", get(move || async move { answer(endpoints.ready()) }))
        .route("/startupz", get(move || async move { answer(started.started()) }))
}

fn answer(state: Result<(), String>) -> impl IntoResponse {
    match state {
        Ok(()) => (StatusCode::OK, "ok\n".to_owned()),
        Err(cause) => (StatusCode::SERVICE_UNAVAILABLE, format!("{cause}\n")),
    }
}
