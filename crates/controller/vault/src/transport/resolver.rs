//! Resolves Vault's name for one connection. With a headless Service, each address is another node.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use parking_lot::Mutex;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use wire::addresses::FailedAddresses;

#[derive(Clone)]
pub(super) struct Resolver {
    failed: Arc<FailedAddresses>,
    /// The connection has started at this address. reqwest does not say which one has failed.
    first: Arc<Mutex<Option<IpAddr>>>,
}

impl Resolver {
    pub(super) fn new(failed: Arc<FailedAddresses>) -> Self {
        Self { failed, first: Arc::default() }
    }

    /// Later connections start at another address.
    pub(super) fn on_failure(&self) {
        if let Some(address) = *self.first.lock() {
            self.failed.add(address);
        }
    }
}

impl Resolve for Resolver {
    fn resolve(&self, name: Name) -> Resolving {
        let resolver = self.clone();
        Box::pin(async move {
            // reqwest replaces the port 0.
            let found = tokio::net::lookup_host((name.as_str(), 0)).await?;
            let mut addresses: Vec<IpAddr> = found.map(|address| address.ip()).collect();
            resolver.failed.sort(&mut addresses);
            *resolver.first.lock() = addresses.first().copied();
            Ok(Box::new(addresses.into_iter().map(|address| SocketAddr::new(address, 0))) as Addrs)
        })
    }
}
