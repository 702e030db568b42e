//! The HTTP server for metrics and health probes. The controller and the watcher give it their content.

pub mod bind;
mod endpoints;
mod server;
#[cfg(test)]
mod tests;

pub use axum::Router;

pub use self::endpoints::{Endpoints, health_routes, metrics_routes};
pub use self::server::{Options, RejectionObserver, serve};
