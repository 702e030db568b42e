//! Connects Raft to its peers: TLS connections, and the list of replicas from Kubernetes.

mod static_peers;

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use async_trait::async_trait;
use parking_lot::Mutex;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::runtime::Handle as Runtime;
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

pub(super) use self::static_peers::{OwnAddressError, StaticPeers};
use super::bind::bind_any;
use cluster::raft::gossip;
use cluster::raft::ports::{Directory, ListError};
use cluster::raft::rpc::network::{Acceptor, Connection, Incoming, Network, Stream};
use domain::ids::PodUid;
use domain::peers::{Listed, PodState, ProbeError, uids};
use kubernetes::peers::{Peer, PeerDirectory, PeersError};
use tls::{Channel, ClusterIdentity, PeerStream, PeerTlsError, explain, speaks_go_version};
use util::log_limit::LogLimit;

/// The Raft port, the same as in the Go version.
pub(super) const PORT: u16 = 45_679;

/// The interval of retries while this replica does not know which pod or which of `raft.peers` it is.
pub(super) const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// One in this many retries is logged: every ten seconds.
pub(super) const LOG_INTERVAL: u32 = 10;

/// TLS connections with the cluster's identity.
pub struct TlsNetwork {
    pub identity: ClusterIdentity,
    pub channel: Channel,
    pub ip: IpAddr,
    /// The runtime for incoming handshakes. On Raft's own thread, a flood of connections would delay heartbeats.
    pub handshakes: Runtime,
}

fn connection(stream: PeerStream<impl Stream + 'static>) -> Connection {
    Connection { format: stream.format, stream: Box::new(stream) }
}

struct TlsListener {
    listener: TcpListener,
    identity: ClusterIdentity,
    channel: Channel,
    handshakes: Runtime,
}

#[async_trait]
impl Acceptor for TlsListener {
    async fn accept(&mut self) -> io::Result<Incoming> {
        let (stream, from) = self.listener.accept().await?;
        // Send heartbeats immediately.
        stream.set_nodelay(true)?;
        let (identity, channel, handshakes) = (self.identity.clone(), self.channel, self.handshakes.clone());
        let handshake = async move {
            let shaking = handshakes.spawn(async move { identity.accept(channel, stream).await });
            let shaken = AbortOnDropHandle::new(shaking).await.map_err(io::Error::other)?;
            shaken.map(connection)
        };
        Ok(Incoming { from: from.ip().to_canonical(), handshake: Box::pin(handshake) })
    }
}

#[async_trait]
impl Network for TlsNetwork {
    async fn bind(&self, address: SocketAddr) -> io::Result<Box<dyn Acceptor>> {
        let listener = bind_any(address).await?;
        Ok(Box::new(TlsListener {
            listener,
            identity: self.identity.clone(),
            channel: self.channel,
            handshakes: self.handshakes.clone(),
        }))
    }

    async fn connect(&self, address: SocketAddr) -> io::Result<Connection> {
        let stream = dial(self.ip, address).await?;
        stream.set_nodelay(true)?;
        self.identity.connect(self.channel, stream).await.map(connection)
    }

    async fn diagnose(&self, address: SocketAddr, error: &io::Error) -> ProbeError {
        match error.kind() {
            ErrorKind::ConnectionRefused => return ProbeError::Refused,
            ErrorKind::HostUnreachable | ErrorKind::NetworkUnreachable => {
                return ProbeError::Unreachable(error.to_string().into());
            }
            _ => {}
        }
        let failure = explain(error);
        if failure.may_be_go_version() && speaks_go_version(SocketAddr::new(address.ip(), gossip::PORT)).await {
            return ProbeError::GoVersion;
        }
        match failure {
            PeerTlsError::AnotherCa | PeerTlsError::NotAccepted(_) => ProbeError::OtherSecret,
            PeerTlsError::OutOfTime => ProbeError::CertificateExpired,
            PeerTlsError::TimedOut => ProbeError::TimedOut,
            failure => ProbeError::HandshakeFailed(failure.to_string().into()),
        }
    }

    fn explain(&self, error: &io::Error) -> String {
        explain(error).to_string()
    }

    fn is_another_secret(&self, error: &io::Error) -> bool {
        explain(error).is_another_secret()
    }
}

/// The address of a peer in `raft.peers` whose name could never be resolved.
const NO_ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::UNSPECIFIED);

/// Connects from this replica's own address in `raft.peers`: it distinguishes replicas on one machine.
async fn dial(from: IpAddr, to: SocketAddr) -> io::Result<TcpStream> {
    // Linux would connect to this machine, where another replica may listen.
    if to.ip() == NO_ADDRESS {
        return Err(io::Error::new(ErrorKind::HostUnreachable, "its name has no address"));
    }
    if from.is_unspecified() {
        return TcpStream::connect(to).await;
    }
    let socket = if from.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    socket.bind(SocketAddr::new(from, 0))?;
    socket.connect(to).await
}

/// A new pod appears in the endpoints of its service within two seconds. A service without endpoints for longer selects
/// no replica, or does not exist.
const NO_ENDPOINTS_FOR: Duration = Duration::from_secs(5);

/// The peers behind the service, from the API server. If the service selects none, the pods of the same StatefulSet or
/// Deployment.
pub(super) struct ServicePeers {
    directory: PeerDirectory,
    own: PodUid,
    empty_since: Mutex<Option<Instant>>,
    warned: AtomicBool,
    log: LogLimit,
}

impl ServicePeers {
    pub(super) fn new(directory: PeerDirectory, own: PodUid) -> Self {
        let (empty_since, warned) = (Mutex::default(), AtomicBool::new(false));
        Self { directory, own, empty_since, warned, log: LogLimit::default() }
    }

    async fn list(&self) -> Result<Vec<Peer>, PeersError> {
        let peers = self.directory.list().await?;
        if !self.has_no_endpoints(peers.is_empty()) {
            return Ok(peers);
        }
        let siblings = self.directory.siblings(&self.own).await?;
        if !self.warned.swap(true, Relaxed) {
            tracing::warn!(
                replicas = siblings.len(),
                "the service that kubernetes.service names does not exist, or selects no replica; replicas find each other \
                 by their StatefulSet or Deployment instead. Correct the name, or the service's selector"
            );
        }
        Ok(siblings)
    }

    fn has_no_endpoints(&self, is_empty: bool) -> bool {
        let mut since = self.empty_since.lock();
        if !is_empty {
            *since = None;
            return false;
        }
        since.get_or_insert_with(Instant::now).elapsed() >= NO_ENDPOINTS_FOR
    }

    /// After an error, the state of all pods is unknown.
    fn or_unknown(&self, states: Result<BTreeMap<PodUid, PodState>, PeersError>) -> BTreeMap<PodUid, PodState> {
        states.unwrap_or_else(|error| {
            if let Some(omitted) = self.log.admit("pods") {
                tracing::warn!(%error, omitted, "no peer counts as absent or gone");
            }
            BTreeMap::new()
        })
    }
}

/// The peers that have an address.
fn with_address(peers: Vec<Peer>) -> Vec<Listed> {
    let listed = |peer: Peer| Some(Listed { address: *peer.addresses.first()?, uid: peer.uid, name: peer.pod });
    peers.into_iter().filter_map(listed).collect()
}

#[async_trait]
impl Directory for ServicePeers {
    async fn listed(&self) -> Result<Vec<Listed>, ListError> {
        Ok(with_address(self.list().await?))
    }

    async fn pods(&self, asked: &[Listed]) -> BTreeMap<PodUid, PodState> {
        let peer = |peer: &Listed| Peer {
            uid: peer.uid.clone(),
            pod: peer.name.clone(),
            addresses: vec![peer.address],
            terminating: false,
        };
        let peers: Vec<Peer> = asked.iter().map(peer).collect();
        self.or_unknown(self.directory.pod_states(&peers).await)
    }

    async fn pods_by_uid(&self, uids: &[PodUid]) -> BTreeMap<PodUid, PodState> {
        self.or_unknown(self.directory.pods_by_uid(&self.own, uids).await)
    }

    async fn unlisted(&self, listed: &[Listed]) -> Result<Vec<Listed>, ListError> {
        Ok(with_address(self.directory.unlisted_siblings(&self.own, &uids(listed)).await?))
    }

    fn changed(&self) -> watch::Receiver<u64> {
        self.directory.changed()
    }

    fn urgent(&self, urgent: bool) {
        self.directory.urgent(urgent);
    }
}

/// For development outside of a cluster and without `raft.peers`: there are no other replicas.
pub(super) struct SingleReplica(watch::Sender<u64>);

impl SingleReplica {
    pub(super) fn new() -> Self {
        Self(watch::Sender::new(0))
    }

    pub(super) fn uid() -> PodUid {
        PodUid::from("alone")
    }
}

#[async_trait]
impl Directory for SingleReplica {
    async fn listed(&self) -> Result<Vec<Listed>, ListError> {
        Ok(vec![Listed { uid: Self::uid(), name: "this replica".into(), address: IpAddr::V4(Ipv4Addr::LOCALHOST) }])
    }

    fn changed(&self) -> watch::Receiver<u64> {
        self.0.subscribe()
    }
}

#[cfg(test)]
mod tests {
    use secrecy::SecretString;
    use tokio::sync::oneshot;
    use tokio::time::timeout;

    use super::*;
    use tls::Scope;

    #[tokio::test]
    async fn peers_without_an_address_are_not_dialled() {
        let identity = ClusterIdentity::derive(&scope(), &SecretString::from("hvs.secret"), None).unwrap();
        let network = TlsNetwork { identity, channel: Channel::Raft, ip: NO_ADDRESS, handshakes: Runtime::current() };
        let there = SocketAddr::new(NO_ADDRESS, 1);
        let error = network.connect(there).await.err().unwrap();
        let silence = network.diagnose(there, &error).await;
        assert_eq!(silence, ProbeError::Unreachable("its name has no address".into()));
    }

    fn scope() -> Scope {
        Scope { namespace: "a".to_owned(), service: "b".to_owned(), cluster: String::new() }
    }

    fn runtime() -> tokio::runtime::Runtime {
        tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap()
    }

    // The thread that accepts connections also sends heartbeats, so a flood of connections must not block it.
    #[test]
    fn handshakes_run_on_the_given_runtime() {
        let identity = ClusterIdentity::derive(&scope(), &SecretString::from("hvs.secret"), None).unwrap();
        let (accepts, named) = (runtime(), runtime());
        let handshakes = named.handle().clone();
        accepts.block_on(async {
            let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
            let address = listener.local_addr().unwrap();
            let (channel, ip) = (Channel::Raft, Ipv4Addr::LOCALHOST.into());
            let network = TlsNetwork { identity: identity.clone(), channel, ip, handshakes: handshakes.clone() };
            let mut acceptor = TlsListener { listener, identity, channel, handshakes };
            let dialled = tokio::spawn(async move { network.connect(address).await.map(drop) });
            let mut handshake = acceptor.accept().await.unwrap().handshake;
            assert!(timeout(Duration::from_millis(50), &mut handshake).await.is_err(), "nothing runs there yet");
            let (stop, stopped) = oneshot::channel::<()>();
            let driver = std::thread::spawn(move || named.block_on(stopped));
            let (accepted, dialled) = tokio::join!(handshake, dialled);
            assert!(accepted.is_ok() && dialled.unwrap().is_ok());
            drop(stop);
            driver.join().unwrap().unwrap_err();
        });
    }
}
