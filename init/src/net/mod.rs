//! Outgoing connections: addresses, DNS, proxies, TLS and HTTP.

pub(crate) mod body;
pub(crate) mod budget;
pub(crate) mod endpoint;
#[cfg(test)]
mod fuzz;
pub(crate) mod http_client;
pub(crate) mod proxy;
pub(crate) mod reload_url;
pub(crate) mod resolve;
pub(crate) mod tls;
