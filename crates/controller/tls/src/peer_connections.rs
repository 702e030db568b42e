//! Closes connections to peers whose certificate is no longer trusted. TLS checks a certificate only when a connection
//! begins, and connections between replicas live for weeks. So when the trusted CAs change, the certificates of all
//! connected peers are checked again.

use std::io;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll};

use domain::format::Format;
use parking_lot::Mutex;
use rustls::pki_types::{CertificateDer, UnixTime};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};

#[derive(Default)]
pub(super) struct PeerConnections(Mutex<Vec<Weak<Peer>>>);

struct Peer {
    chain: Vec<CertificateDer<'static>>,
    /// When the certificate was checked. Later checks use this time too: an expired certificate must not close a
    /// connection, else a renewal would close all of them.
    checked_at: UnixTime,
    rejected: CancellationToken,
}

pub struct PeerStream<S> {
    stream: S,
    /// The newest format that both ends know.
    pub format: Format,
    rejected: Pin<Box<WaitForCancellationFutureOwned>>,
    _peer: Arc<Peer>,
}

impl PeerConnections {
    /// Registers the connection to the peer that sent `chain`.
    pub(super) fn watch<S>(&self, stream: S, format: Format, chain: &[CertificateDer<'_>]) -> PeerStream<S> {
        let chain = chain.iter().map(|certificate| certificate.clone().into_owned()).collect();
        // The TLS library used the same clock.
        let peer = Arc::new(Peer { chain, checked_at: UnixTime::now(), rejected: CancellationToken::new() });
        let mut peers = self.0.lock();
        peers.retain(|peer| peer.strong_count() > 0);
        peers.push(Arc::downgrade(&peer));
        PeerStream { stream, format, rejected: Box::pin(peer.rejected.clone().cancelled_owned()), _peer: peer }
    }

    /// Closes the connections whose peer is not `trusted`, and returns their number.
    pub(super) fn recheck(&self, trusted: impl Fn(&[CertificateDer<'_>], UnixTime) -> bool) -> usize {
        let peers = self.0.lock().clone();
        let rejected = peers.iter().filter_map(Weak::upgrade).filter(|peer| !trusted(&peer.chain, peer.checked_at));
        rejected.inspect(|peer| peer.rejected.cancel()).count()
    }
}

#[cfg(test)]
impl<S> PeerStream<tokio_rustls::client::TlsStream<S>> {
    pub(super) fn session(&self) -> &rustls::ClientConnection {
        self.stream.get_ref().1
    }
}

#[cfg(test)]
impl<S> PeerStream<tokio_rustls::server::TlsStream<S>> {
    pub(super) fn session(&self) -> &rustls::ServerConnection {
        self.stream.get_ref().1
    }
}

impl<S> PeerStream<S> {
    fn check_rejected(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        match self.rejected.as_mut().poll(cx) {
            Poll::Pending => Ok(()),
            Poll::Ready(()) => {
                Err(io::Error::new(io::ErrorKind::ConnectionAborted, "the peer's certificate is no longer trusted"))
            }
        }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for PeerStream<S> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        self.check_rejected(cx)?;
        Pin::new(&mut self.stream).poll_read(cx, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for PeerStream<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.check_rejected(cx)?;
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
