//! `raft.peers`: the addresses of the replicas. Names are not resolved here.

use std::fmt;
use std::net::Ipv6Addr;

use rustls::pki_types::ServerName;

use crate::yaml::section::{Context, Section};

/// The Raft port, the same as in the Go version.
const RAFT_PORT: u16 = 45_679;

/// A replica's address without the port, which is the same for all. Each replica must have one name in the cluster,
/// however each configuration writes it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct PeerAddr {
    /// A DNS name in lower case, or an IP address (IPv6 without brackets).
    pub host: String,
}

impl PeerAddr {
    /// Reads `host` or `host:port`. An IPv6 address must be in brackets.
    pub(crate) fn parse(text: &str) -> Option<(Self, Option<u16>)> {
        let (host, port) = match text.strip_prefix('[') {
            Some(rest) => {
                let (host, port) = rest.split_once(']')?;
                host.parse::<Ipv6Addr>().ok()?;
                (host, if port.is_empty() { None } else { Some(port.strip_prefix(':')?) })
            }
            None => match text.split_once(':') {
                Some((host, port)) => (host, Some(port)),
                None => (text, None),
            },
        };
        ServerName::try_from(host).ok()?;

        let port = match port {
            // `parse` accepts a sign.
            Some(port) if port.bytes().all(|byte| byte.is_ascii_digit()) => {
                Some(port.parse().ok().filter(|port| *port != 0)?)
            }
            Some(_) => return None,
            None => None,
        };
        Some((Self { host: host.to_ascii_lowercase() }, port))
    }
}

impl fmt::Display for PeerAddr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let host = &self.host;
        if host.contains(':') { write!(f, "[{host}]") } else { f.write_str(host) }
    }
}

pub(crate) fn read(section: &Section<'_>, cx: &mut Context<'_>) -> Vec<PeerAddr> {
    let mut peers = Vec::new();
    for setting in section.list("peers", cx).map_or_default(|setting| setting.value) {
        match PeerAddr::parse(setting.value.trim()) {
            Some((_, Some(port))) if port != RAFT_PORT => {
                cx.problem(
                    &setting.location,
                    format!("has the port {port}; all replicas listen on {RAFT_PORT}: leave it out"),
                );
            }
            Some((peer, _)) if peers.contains(&peer) => cx.problem(&setting.location, "names the same peer twice"),
            Some((peer, _)) => peers.push(peer),
            None => cx.problem(
                &setting.location,
                "must be the address of a peer: a DNS name or an IP address, IPv6 in brackets, with an optional :PORT",
            ),
        }
    }

    peers
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_and_prints() {
        for (text, shown, port) in [
            ("kv-0", "kv-0", None),
            ("KV-0.kv.svc:45679", "kv-0.kv.svc", Some(45679)),
            ("10.0.0.1", "10.0.0.1", None),
            ("10.0.0.1:1", "10.0.0.1", Some(1)),
            ("[fd00::1]", "[fd00::1]", None),
            ("[fd00::1]:45679", "[fd00::1]", Some(45679)),
        ] {
            let (peer, its_port) = PeerAddr::parse(text).unwrap();
            assert_eq!((peer.to_string().as_str(), its_port), (shown, port), "{text}");
        }

        for text in [
            "", ":1", "a:", "a:0", "a:+1", "a:65536", "a b", "a:1:2", "fd00::1", "[a]:1", "[::1", "[::1]1", "http://a",
            "a/b",
        ] {
            assert_eq!(PeerAddr::parse(text), None, "{text}");
        }
    }
}
