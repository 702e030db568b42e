//! The peers of `raft.peers`, resolved by DNS. A peer whose name cannot be resolved keeps its last address and stays in
//! the list, because the others would otherwise ignore it.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, UdpSocket};
use std::time::Duration;

use async_trait::async_trait;
use futures::future::join_all;
use parking_lot::Mutex;
use tokio::net::lookup_host;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::network::{NO_ADDRESS, PORT};
use config::PeerAddr;
use domain::ids::PodUid;
use domain::peers::Listed;
use raft_ledger::raft::ports::{Directory, ListError};

/// The interval of retries while this replica does not know which pod or which of `raft.peers` it is.
pub(super) const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// One in this many retries is logged: every ten seconds.
pub(super) const LOG_EVERY: u32 = 10;

/// A resolver that is down takes 5 s and more. After this limit, the last addresses are used.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum OwnAddressError {
    #[error("no address in raft.peers is local and has a free Raft port: list all replicas there, including this one")]
    NotListed,
    #[error(
        "{0} is {1} on this machine (see /etc/hosts), where the others cannot reach it: use its IP address instead of \
         the name, on all replicas"
    )]
    Loopback(String, IpAddr),
}

/// The peers, this replica included. Each is identified by its address as written.
pub(super) struct StaticPeers {
    peers: Vec<PeerAddr>,
    last: Mutex<Last>,
    changes: watch::Sender<u64>,
}

struct Last {
    /// Each peer with its last address.
    by_uid: BTreeMap<PodUid, Listed>,
    /// The errors of the last lookup, to log only changes.
    errors: Vec<String>,
}

impl StaticPeers {
    pub(super) fn new(peers: Vec<PeerAddr>) -> Self {
        let by_uid = peers.iter().map(|peer| listed(peer, NO_ADDRESS)).map(|peer| (peer.uid.clone(), peer)).collect();
        Self { peers, last: Mutex::new(Last { by_uid, errors: Vec::new() }), changes: watch::Sender::new(0) }
    }

    /// Finds this replica in the list. Names of stopped replicas may not resolve. They delay the start only if one of
    /// them could be this replica.
    pub(super) async fn own(&self) -> Result<(PodUid, IpAddr), OwnAddressError> {
        let mut attempts: u32 = 0;
        loop {
            let (listed, unknown) = self.resolve().await;
            let is_local = |address: IpAddr| UdpSocket::bind((address, 0)).is_ok();
            if let Some(me) = own(listed, unknown.is_empty(), is_local)? {
                return Ok((me.uid, me.address));
            }
            if attempts.is_multiple_of(LOG_EVERY) {
                tracing::warn!("cannot find out which of raft.peers this replica is: {}", unknown.join("; "));
            }

            attempts += 1;
            sleep(RETRY_INTERVAL).await;
        }
    }

    /// The resolved peers, and the errors for the others.
    async fn resolve(&self) -> (Vec<Listed>, Vec<String>) {
        let mut listed = Vec::new();
        let mut unknown = Vec::new();
        for (peer, resolved) in self.peers.iter().zip(join_all(self.peers.iter().map(resolve)).await) {
            match resolved {
                Ok(peer) => listed.push(peer),
                Err(error) => unknown.push(format!("{peer}: {error}")),
            }
        }

        self.last.lock().by_uid.extend(listed.iter().map(|peer| (peer.uid.clone(), peer.clone())));
        (listed, unknown)
    }
}

async fn resolve(peer: &PeerAddr) -> io::Result<Listed> {
    // The port is ignored: all replicas use the same one.
    let lookup = timeout(RESOLVE_TIMEOUT, lookup_host((peer.host.as_str(), 0))).await;
    let mut found = lookup.map_err(|_| io::Error::other("the resolver does not answer"))??;
    let address = found.next().ok_or_else(|| io::Error::other("the name has no address"))?.ip();
    Ok(listed(peer, address))
}

fn listed(peer: &PeerAddr, address: IpAddr) -> Listed {
    let text = peer.to_string();
    Listed { uid: PodUid::from(text.as_str()), name: text.into(), address }
}

/// The peer with an address of this machine; of several replicas on one machine, the first whose port is free. `None`
/// if that is unknown until `all` are resolved.
fn own(listed: Vec<Listed>, all: bool, is_local: impl Fn(IpAddr) -> bool) -> Result<Option<Listed>, OwnAddressError> {
    let (mut mine, others): (Vec<_>, Vec<_>) = listed.into_iter().partition(|peer| is_local(peer.address));
    if mine.len() > 1 {
        mine.retain(|peer| std::net::TcpListener::bind((peer.address, PORT)).is_ok());
    }

    let Some(me) = mine.into_iter().next() else {
        return if all { Err(OwnAddressError::NotListed) } else { Ok(None) };
    };

    // Debian maps a machine's own name to such an address. It works only if all replicas are on one machine.
    let loopback = me.address.is_loopback();
    if loopback && others.iter().any(|peer| !peer.address.is_loopback()) {
        return Err(OwnAddressError::Loopback(me.name.to_string(), me.address));
    }

    Ok((all || !loopback).then_some(me))
}

#[async_trait]
impl Directory for StaticPeers {
    /// Returns all peers. The name of a stopped container does not resolve any more: that replica is silent, and must
    /// not keep the others from forming a cluster.
    async fn listed(&self) -> Result<Vec<Listed>, ListError> {
        let (_, unknown) = self.resolve().await;
        let mut last = self.last.lock();
        if !unknown.is_empty() && unknown != last.errors {
            tracing::warn!("some of raft.peers cannot be resolved and count as unreachable: {}", unknown.join("; "));
        }

        last.errors = unknown;
        Ok(last.by_uid.values().cloned().collect())
    }

    fn changed(&self) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    const HERE: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1));

    fn peer(host: &str) -> PeerAddr {
        PeerAddr { host: host.to_owned() }
    }

    async fn resolved(hosts: [&str; 2]) -> (Vec<Listed>, Vec<String>) {
        StaticPeers::new(hosts.map(peer).into()).resolve().await
    }

    #[tokio::test]
    async fn unresolved_peers_do_not_delay_others() {
        // A name with a NUL is never sent to a resolver.
        let (listed, unknown) = resolved(["gone\0", "10.0.0.1"]).await;
        assert_eq!(unknown.len(), 1, "{unknown:?}");

        let me = own(listed.clone(), false, |address| address == HERE).unwrap();
        assert_eq!(me.map(|me| me.address), Some(HERE));
        assert_eq!(own(listed.clone(), false, |_| false), Ok(None), "this one may be behind the other name");
        assert!(own(listed, true, |_| false).unwrap_err().to_string().contains("list all replicas"));
    }

    #[tokio::test]
    async fn unresolved_peers_stay_listed() {
        let name = "gone\0";
        let directory = StaticPeers::new([name, "10.0.0.1"].map(peer).into());
        let address = |listed: &[Listed]| listed.iter().find(|peer| &*peer.name == name).map(|peer| peer.address);
        let seen = directory.listed().await.unwrap();
        assert_eq!((seen.len(), address(&seen)), (2, Some(NO_ADDRESS)));
        assert_eq!(directory.pods(&seen).await, BTreeMap::new(), "nothing shows that it is absent");

        // If the resolver fails, the last address is used.
        let known = Listed { address: HERE, ..listed(&peer(name), NO_ADDRESS) };
        directory.last.lock().by_uid.insert(known.uid.clone(), known);
        assert_eq!(address(&directory.listed().await.unwrap()), Some(HERE));
    }

    #[tokio::test]
    async fn loopback_address_of_a_peer_is_rejected() {
        let is_local = |address: IpAddr| address == Ipv4Addr::new(127, 0, 1, 1);
        let (listed, _) = resolved(["127.0.1.1", "10.0.0.2"]).await;
        let why = own(listed.clone(), true, is_local).unwrap_err().to_string();
        assert!(why.contains("/etc/hosts") && why.contains("IP address"), "{why}");
        assert_eq!(own(listed[..1].to_vec(), false, is_local), Ok(None), "the others may be elsewhere");

        let (listed, _) = resolved(["127.0.1.1", "127.0.1.2"]).await;
        assert!(own(listed, true, is_local).unwrap().is_some(), "all replicas are on one machine");
    }
}
