//! The open connections to Vault. A request takes one, and returns it only if its node works.
//!
//! reqwest cannot close one connection of its pool. So each connection has its own `reqwest::Client`.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use reqwest::redirect::Policy;
use rustls::ClientConfig;
use tokio::time::Instant;
use wire::addresses::FailedAddresses;

use super::resolver::Resolver;

/// Includes TLS. Vault is near, and a second try helps a waiting pod more than a long one.
pub(super) const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// Enough for the parallel requests of a burst.
const MAX_IDLE_CONNECTIONS: usize = 64;

/// Closes the connections of a burst soon after it. A pod that starts later costs one more handshake.
const IDLE_TIMEOUT: Duration = Duration::from_secs(20);

pub(super) struct Connections {
    tls: ClientConfig,
    proxy: Option<reqwest::Proxy>,
    /// The one that was used last is at the end.
    idle: Mutex<Vec<Connection>>,
    failed: Arc<FailedAddresses>,
}

pub(super) struct Connection {
    pub(super) http: reqwest::Client,
    resolver: Resolver,
    last_worked: Option<Instant>,
}

impl Connections {
    /// Fails if reqwest does not accept the settings.
    pub(super) fn new(tls: ClientConfig, proxy: Option<reqwest::Proxy>) -> reqwest::Result<Self> {
        let connections = Self { tls, proxy, idle: Mutex::default(), failed: Arc::default() };
        connections.take()?;
        Ok(connections)
    }

    /// An idle connection, or one that opens with its first request.
    pub(super) fn take(&self) -> reqwest::Result<Connection> {
        if let Some(connection) = self.take_idle() {
            return Ok(connection);
        }

        let resolver = Resolver::new(Arc::clone(&self.failed));
        let mut builder = reqwest::Client::builder()
            // Some firewalls refuse a request without one.
            .user_agent(concat!("kubernetes-vault/", env!("CARGO_PKG_VERSION")))
            .dns_resolver(resolver.clone())
            .redirect(Policy::none())
            .retry(reqwest::retry::never())
            .referer(false)
            .connect_timeout(CONNECT_TIMEOUT)
            .pool_max_idle_per_host(1)
            .pool_idle_timeout(IDLE_TIMEOUT)
            .tcp_nodelay(true)
            .tls_backend_preconfigured(self.tls.clone())
            // `Proxies` decides, not reqwest.
            .no_proxy();
        if let Some(proxy) = &self.proxy {
            builder = builder.proxy(proxy.clone());
        }

        Ok(Connection { http: builder.build()?, resolver, last_worked: None })
    }

    fn take_idle(&self) -> Option<Connection> {
        let mut idle = self.idle.lock();
        idle.retain(|connection| connection.last_worked.is_some_and(|at| at.elapsed() < IDLE_TIMEOUT));

        idle.pop()
    }

    /// Keeps the connection for another request, or closes it.
    pub(super) fn release(&self, connection: Connection, has_worked: bool) {
        if !has_worked {
            connection.resolver.on_failure();
        }

        let mut idle = self.idle.lock();
        if has_worked && idle.len() < MAX_IDLE_CONNECTIONS {
            idle.push(Connection { last_worked: Some(Instant::now()), ..connection });
        } else if !has_worked && connection.last_worked.is_some() {
            // A node has stopped working, and any other idle connection may lead to it too.
            idle.clear();
        }
    }
}
