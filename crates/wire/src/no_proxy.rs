//! NO_PROXY in Go's syntax: the servers that are reached without a proxy.
//!
//! The matcher of `reqwest` differs from Go: it ignores ports, and `.svc` matches `svc` itself.

use std::net::IpAddr;

/// The parsed value of NO_PROXY.
#[derive(Clone, Debug, Default)]
pub(crate) struct NoProxy(Vec<Exception>);

#[derive(Clone, Debug, PartialEq, Eq)]
enum Exception {
    All,
    Network {
        address: IpAddr,
        bits: u32,
        port: Option<u16>,
    },
    /// A domain. `itself`: matches the domain, too, not only its subdomains.
    Domain {
        suffix: String,
        itself: bool,
        port: Option<u16>,
    },
}

impl NoProxy {
    /// Parses the value. Invalid entries are ignored.
    pub(crate) fn parse(text: &str) -> Self {
        Self(text.split(',').filter_map(Exception::parse).collect())
    }

    /// Whether `host` is reached at `port` without a proxy. An IPv6 address has no brackets.
    pub(crate) fn covers(&self, host: &str, port: u16) -> bool {
        let host = host.trim_end_matches('.').to_ascii_lowercase();
        let address = host.parse::<IpAddr>().ok();
        // As in Go, local addresses never use a proxy.
        let local = host == "localhost" || address.is_some_and(|ip| ip.to_canonical().is_loopback());
        local || self.0.iter().any(|exception| exception.matches(&host, address, port))
    }
}

impl Exception {
    fn parse(entry: &str) -> Option<Self> {
        let entry = entry.trim().to_ascii_lowercase();
        if entry.is_empty() {
            return None;
        }
        if entry == "*" {
            return Some(Self::All);
        }

        if let Some((address, bits)) = entry.split_once('/') {
            let address: IpAddr = address.parse().ok()?;
            let bits = bits.parse().ok().filter(|&bits| bits <= width(address))?;
            return Some(Self::Network { address, bits, port: None });
        }

        let (host, port) = split_port(&entry);
        if let Ok(address) = host.parse::<IpAddr>() {
            return Some(Self::Network { address, bits: width(address), port });
        }

        let host = host.strip_prefix('*').unwrap_or(host);
        Some(match host.strip_prefix('.') {
            Some(suffix) => Self::Domain { suffix: suffix.to_owned(), itself: false, port },
            None => Self::Domain { suffix: host.to_owned(), itself: true, port },
        })
    }

    fn matches(&self, host: &str, ip: Option<IpAddr>, target_port: u16) -> bool {
        let port_fits = |port: &Option<u16>| port.is_none_or(|port| port == target_port);
        match self {
            Self::All => true,
            Self::Network { address, bits, port } => {
                port_fits(port) && ip.is_some_and(|ip| same_network(ip.to_canonical(), *address, *bits))
            }
            Self::Domain { suffix, itself, port } => {
                let below = host.strip_suffix(suffix.as_str()).is_some_and(|rest| rest.ends_with('.'));
                port_fits(port) && (below || (*itself && host == suffix))
            }
        }
    }
}

fn split_port(entry: &str) -> (&str, Option<u16>) {
    if let Some(inner) = entry.strip_prefix('[') {
        return match inner.split_once(']') {
            Some((host, rest)) => (host, rest.strip_prefix(':').and_then(|port| port.parse().ok())),
            None => (entry, None),
        };
    }

    match entry.rsplit_once(':') {
        Some((host, port)) if !host.contains(':') => match port.parse() {
            Ok(port) => (host, Some(port)),
            Err(_) => (entry, None),
        },
        _ => (entry, None),
    }
}

const fn width(address: IpAddr) -> u32 {
    if address.is_ipv4() { 32 } else { 128 }
}

fn same_network(a: IpAddr, b: IpAddr, bits: u32) -> bool {
    let differing = match (a, b) {
        (IpAddr::V4(a), IpAddr::V4(b)) => (a.to_bits() ^ b.to_bits()).leading_zeros(),
        (IpAddr::V6(a), IpAddr::V6(b)) => (a.to_bits() ^ b.to_bits()).leading_zeros(),
        _ => return false,
    };
    differing >= bits
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn local_addresses_never_use_a_proxy() {
        for host in ["localhost", "LOCALHOST", "127.0.0.1", "127.9.9.9", "::1", "::ffff:127.0.0.1"] {
            assert!(NoProxy::default().covers(host, 8200), "{host}");
        }
        assert!(!NoProxy::default().covers("vault", 8200));
    }

    #[test]
    fn no_proxy_is_parsed_as_in_go() {
        let covers = |no_proxy: &str, host: &str| NoProxy::parse(no_proxy).covers(host, 8200);
        for (no_proxy, host) in [
            ("*", "vault"),
            ("x, vault.svc ,y", "vault.svc"),
            ("svc", "vault.svc"),
            (".svc", "vault.svc"),
            ("*.svc", "vault.svc"),
            ("VAULT.svc", "vault.SVC"),
            ("vault.svc", "vault.svc."),
            ("vault:8200", "vault"),
            ("10.1.2.3", "10.1.2.3"),
            ("10.1.2.3:8200", "10.1.2.3"),
            ("10.0.0.0/8", "10.1.2.3"),
            ("fd00::/8", "fd00::1"),
            ("[fd00::1]:8200", "fd00::1"),
            ("fd00::1", "fd00::1"),
        ] {
            assert!(covers(no_proxy, host), "{no_proxy} {host}");
        }

        for (no_proxy, host) in [
            ("", "vault"),
            (".svc", "svc"),
            ("svc", "vaultsvc"),
            ("vault:8201", "vault"),
            ("10.1.2.3:1", "10.1.2.3"),
            ("10.0.0.0/8", "11.1.2.3"),
            ("10.0.0.0/99", "10.1.2.3"),
            ("0.0.0.0/0", "fd00::1"),
        ] {
            assert!(!covers(no_proxy, host), "{no_proxy} {host}");
        }
    }
}
