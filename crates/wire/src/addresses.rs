//! Orders the addresses of Vault's name, so that a new connection avoids a node that has failed.

use std::net::IpAddr;
use std::sync::{Mutex, PoisonError};

/// A Vault has at most seven voters. The rest is for nodes that have got a new address.
const REMEMBERED_MAX: usize = 32;

/// The addresses at which a request has failed. It knows no positions, because DNS may shuffle each answer.
#[derive(Debug, Default)]
pub struct FailedAddresses(Mutex<Vec<IpAddr>>);

impl FailedAddresses {
    /// No address has failed yet.
    #[must_use]
    pub const fn new() -> Self {
        Self(Mutex::new(Vec::new()))
    }

    /// Remembers a failure.
    pub fn add(&self, address: IpAddr) {
        let mut failed = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        failed.retain(|other| *other != address);
        failed.push(address);
        if failed.len() > REMEMBERED_MAX {
            failed.remove(0);
        }
    }

    /// Moves the failed addresses back, the latest one last. The first IP family stays first, because the other may
    /// have no route.
    pub fn sort(&self, addresses: &mut [IpAddr]) {
        let failed = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let prefers_ipv6 = addresses.first().is_some_and(IpAddr::is_ipv6);
        addresses.sort_by_key(|one| (one.is_ipv6() != prefers_ipv6, failed.iter().position(|other| other == one)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn oldest_failure_is_tried_again_first() {
        let [a, b, c, ipv6] = ["10.0.0.1", "10.0.0.2", "10.0.0.3", "::1"].map(|text| text.parse().unwrap());
        let failed = FailedAddresses::new();
        for (failure, expected) in
            [(a, [b, c, a, ipv6]), (c, [b, a, c, ipv6]), (b, [a, c, b, ipv6]), (a, [c, b, a, ipv6])]
        {
            failed.add(failure);
            let mut addresses = [a, b, c, ipv6];
            failed.sort(&mut addresses);
            assert_eq!(addresses, expected);
        }
    }
}
