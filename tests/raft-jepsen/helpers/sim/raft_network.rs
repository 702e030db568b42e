//! Raft's `Network` on the simulated network.

use std::future::poll_fn;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::task::{Context, Poll};

use async_trait::async_trait;
use domain::format::Format;
use domain::peers::ProbeError;
use raft_ledger::raft::rpc::network::{Acceptor, Connection, Incoming, Network};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::environment::Shared;

pub(crate) struct SimNetwork {
    pub(crate) ip: IpAddr,
    pub(crate) env: Shared,
}

struct End {
    env: Shared,
    id: u64,
    side: usize,
}

struct Listening {
    ip: IpAddr,
    env: Shared,
}

impl Drop for Listening {
    fn drop(&mut self) {
        self.env.lock().net.unlisten(self.ip);
    }
}

#[async_trait]
impl Acceptor for Listening {
    async fn accept(&mut self) -> io::Result<Incoming> {
        let (from, id) = poll_fn(|context| match self.env.lock().net.accept(self.ip, context.waker()) {
            Some(accepted) => Poll::Ready(accepted),
            None => Poll::Pending,
        })
        .await;
        let connection = Connection::new(End { env: self.env.clone(), id, side: 1 }, Format::NEWEST);
        Ok(Incoming { from, handshake: Box::pin(async move { Ok(connection) }) })
    }
}

#[async_trait]
impl Network for SimNetwork {
    async fn bind(&self, _address: SocketAddr) -> io::Result<Box<dyn Acceptor>> {
        self.env.lock().net.listen(self.ip);
        Ok(Box::new(Listening { ip: self.ip, env: self.env.clone() }))
    }

    async fn connect(&self, address: SocketAddr) -> io::Result<Connection> {
        let id = self.env.lock().net.dial(self.ip, address.ip());
        // If the dial is given up, dropping this notifies the other end.
        let end = End { env: self.env.clone(), id, side: 0 };
        poll_fn(|context| match end.env.lock().net.dialled(id, context.waker()) {
            Some(dialled) => Poll::Ready(dialled),
            None => Poll::Pending,
        })
        .await?;

        Ok(Connection::new(end, Format::NEWEST))
    }

    async fn diagnose(&self, _address: SocketAddr, error: &io::Error) -> ProbeError {
        if error.kind() == io::ErrorKind::ConnectionRefused { ProbeError::Refused } else { ProbeError::TimedOut }
    }

    fn explain(&self, error: &io::Error) -> String {
        error.to_string()
    }
}

impl Drop for End {
    fn drop(&mut self) {
        self.env.lock().net.hang_up(self.id, self.side);
    }
}

impl AsyncRead for End {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let arrived = self.env.lock().net.receive(self.id, self.side, into.remaining(), context.waker());
        match arrived {
            Some(bytes) => {
                into.put_slice(&bytes);
                Poll::Ready(Ok(()))
            }
            None => Poll::Pending,
        }
    }
}

impl AsyncWrite for End {
    fn poll_write(self: Pin<&mut Self>, _context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Poll::Ready(self.env.lock().net.send(self.id, self.side, bytes).map(|()| bytes.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, _context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}
