//! HTTP and TLS: how a request reaches Vault, and what its response means.

pub(crate) mod ca;
pub(crate) mod client;
mod connections;
#[cfg(test)]
mod fuzz;
pub(crate) mod http_status;
pub(crate) mod no_response;
pub(crate) mod proxies;
pub(crate) mod request;
mod resolver;
pub(crate) mod response;
mod retry;
pub(crate) mod tls;
