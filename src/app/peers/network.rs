//! The TLS connections between replicas, for Raft and gossip.

use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use async_trait::async_trait;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::runtime::Handle as Runtime;
use tokio_util::task::AbortOnDropHandle;

use domain::peers::ProbeError;
use http_server::bind::bind_any;
use raft_ledger::raft::gossip;
use raft_ledger::raft::rpc::network::{Acceptor, Connection, Incoming, Network, Stream};
use tls::{Channel, ClusterIdentity, PeerStream, PeerTlsError, explain, speaks_go_version};

/// The Raft port, the same as in the Go version.
pub(in crate::app) const PORT: u16 = 45_679;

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

        let identity = self.identity.clone();
        let channel = self.channel;
        let handshakes = self.handshakes.clone();
        let handshake = async move {
            let task = handshakes.spawn(async move { identity.accept(channel, stream).await });
            AbortOnDropHandle::new(task).await.map_err(io::Error::other)?.map(connection)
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
pub(super) const NO_ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::UNSPECIFIED);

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

#[cfg(test)]
mod tests {
    use std::time::Duration;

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
        let diagnosis = network.diagnose(there, &error).await;
        assert_eq!(diagnosis, ProbeError::Unreachable("its name has no address".into()));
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
        let (accepts, other) = (runtime(), runtime());
        let handshakes = other.handle().clone();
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
            let driver = std::thread::spawn(move || other.block_on(stopped));

            let (accepted, dialled) = tokio::join!(handshake, dialled);
            assert!(accepted.is_ok() && dialled.unwrap().is_ok());

            drop(stop);
            driver.join().unwrap().unwrap_err();
        });
    }
}
