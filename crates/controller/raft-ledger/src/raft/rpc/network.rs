//! The network interface that Raft uses. The controller implements it with TCP and mutual TLS, simulations in memory.

use std::io;
use std::net::{IpAddr, SocketAddr};

use async_trait::async_trait;
use futures::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite};

use domain::format::Format;
use domain::peers::ProbeError;

pub trait Stream: AsyncRead + AsyncWrite + Unpin + Send + Sync {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send + Sync> Stream for T {}

/// A connection whose peer has authenticated itself.
pub struct Connection {
    pub stream: Box<dyn Stream>,
    /// The newest format that both ends know. All frames have it.
    pub format: Format,
}

impl Connection {
    pub fn new(stream: impl Stream + 'static, format: Format) -> Self {
        Self { stream: Box::new(stream), format }
    }
}

/// A new connection whose handshake is still to be made.
pub struct Incoming {
    pub from: IpAddr,
    /// Resolves to a connection once the peer has authenticated itself.
    pub handshake: BoxFuture<'static, io::Result<Connection>>,
}

#[async_trait]
pub trait Acceptor: Send {
    async fn accept(&mut self) -> io::Result<Incoming>;
}

#[async_trait]
pub trait Network: Send + Sync + 'static {
    async fn bind(&self, address: SocketAddr) -> io::Result<Box<dyn Acceptor>>;

    /// Connects to `address`, including the handshake. The caller sets the time limit.
    async fn connect(&self, address: SocketAddr) -> io::Result<Connection>;

    /// Explains to an operator why [`Network::connect`] failed. It may connect to `address` again.
    async fn diagnose(&self, address: SocketAddr, error: &io::Error) -> ProbeError;

    /// Explains to an operator why the handshake of an incoming connection failed.
    fn explain(&self, error: &io::Error) -> String;

    /// Whether the handshake failed because the peer has another secret or other certificates.
    fn is_another_secret(&self, _error: &io::Error) -> bool {
        false
    }
}

/// The network of a node without an identity for peers.
pub struct NoNetwork;

struct PendingAcceptor;

#[async_trait]
impl Acceptor for PendingAcceptor {
    async fn accept(&mut self) -> io::Result<Incoming> {
        std::future::pending().await
    }
}

#[async_trait]
impl Network for NoNetwork {
    async fn bind(&self, _address: SocketAddr) -> io::Result<Box<dyn Acceptor>> {
        Ok(Box::new(PendingAcceptor))
    }

    async fn connect(&self, _address: SocketAddr) -> io::Result<Connection> {
        Err(io::Error::other(ProbeError::NoIdentity))
    }

    async fn diagnose(&self, _address: SocketAddr, _error: &io::Error) -> ProbeError {
        ProbeError::NoIdentity
    }

    fn explain(&self, error: &io::Error) -> String {
        error.to_string()
    }
}
