//! Port 50000: accepts connections, runs their TLS handshake, and closes them.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use rustix::net::{AddressFamily, SocketFlags, SocketType, sockopt};
use rustls::sign::SingleCertAndKey;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use wire::limits::PORT;

use super::cert;
use crate::controller::identity_volume::IdentityVolume;
use crate::controller::verifier;
use crate::exit::{Cause, ExitError};
use crate::net::http_client::Stream;

/// A TLS handshake needs two round trips, but a busy node may be slow.
const HANDSHAKE_MAX: Duration = Duration::from_secs(10);

/// How long to wait for the sender to read the answer and disconnect.
const LINGER_MAX: Duration = Duration::from_secs(1);

/// The kernel rejects connections beyond this number.
const BACKLOG: i32 = 128;

#[derive(Debug, thiserror::Error)]
pub(crate) enum HandshakeError {
    #[error("{0}")]
    Setup(String),
    #[error("it took too long")]
    Timeout,
    #[error("{}", verifier::explain(.0))]
    Failed(#[from] io::Error),
}

pub(crate) fn listen() -> Result<TcpListener, ExitError> {
    bind(IpAddr::V6(Ipv6Addr::UNSPECIFIED))
        .or_else(|e| match e.kind() {
            // A second try on IPv4 would fail, too, or succeed although another process holds the port.
            io::ErrorKind::AddrInUse => Err(e),
            _ => bind(IpAddr::V4(Ipv4Addr::UNSPECIFIED)),
        })
        .map_err(|e| ExitError::new(Cause::Listen, format!("Cannot listen on port {PORT}: {e}.")))
}

fn bind(ip: IpAddr) -> io::Result<TcpListener> {
    let family = if ip.is_ipv6() { AddressFamily::INET6 } else { AddressFamily::INET };
    let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
    let socket = rustix::net::socket_with(family, SocketType::STREAM, flags, None)?;
    if ip.is_ipv6() {
        // One socket for IPv6 and IPv4, independent of the node's default.
        sockopt::set_ipv6_v6only(&socket, false)?;
    }

    // After a restart of the container the old connections are still in TIME_WAIT.
    sockopt::set_socket_reuseaddr(&socket, true)?;
    rustix::net::bind(&socket, &SocketAddr::new(ip, PORT))?;
    rustix::net::listen(&socket, BACKLOG)?;
    TcpListener::from_std(std::net::TcpListener::from(socket))
}

/// Without a listener, it waits forever.
pub(crate) async fn accept(listener: Option<&TcpListener>) -> io::Result<(TcpStream, SocketAddr)> {
    match listener {
        Some(listener) => listener.accept().await,
        None => std::future::pending().await,
    }
}

pub(crate) async fn handshake(
    certificate: Arc<SingleCertAndKey>,
    identity: Option<&IdentityVolume>,
    stream: TcpStream,
) -> Result<Box<dyn Stream>, HandshakeError> {
    // The answer is one small write, which Nagle's algorithm would only delay.
    let _ = stream.set_nodelay(true);
    let config = cert::server(certificate, identity).map_err(|failure| HandshakeError::Setup(failure.what))?;
    let accepted = timeout(HANDSHAKE_MAX, TlsAcceptor::from(config).accept(stream)).await;
    Ok(Box::new(accepted.map_err(|_| HandshakeError::Timeout)??))
}

/// Closes the connection, and waits a short time until the sender has read the answer.
pub(crate) async fn linger(mut stream: impl AsyncRead + AsyncWrite + Unpin) {
    let mut dropped = [0; 512];
    let closed = async {
        stream.shutdown().await?;
        while stream.read(&mut dropped).await? > 0 {}
        io::Result::Ok(())
    };
    let _ = timeout(LINGER_MAX, closed).await;
}
