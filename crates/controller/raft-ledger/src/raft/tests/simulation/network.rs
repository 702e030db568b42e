//! An in-memory network whose links can be cut.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use async_trait::async_trait;
use parking_lot::Mutex;
use tokio::io::{copy_bidirectional, duplex};
use tokio::sync::mpsc;
use tokio::task::AbortHandle;

use crate::raft::rpc::network::{Acceptor, Connection, Incoming, Network};
use domain::format::Format;
use domain::peers::ProbeError;

type Pipe = (IpAddr, Connection);

#[derive(Default)]
pub(super) struct NetworkState {
    pub(super) listening: BTreeMap<IpAddr, mpsc::Sender<Pipe>>,
    pub(super) cut: BTreeSet<(IpAddr, IpAddr)>,
    /// Replicas with the new secret. They can connect only to each other.
    pub(super) new_secret: BTreeSet<IpAddr>,
    pub(super) links: Vec<((IpAddr, IpAddr), AbortHandle)>,
}

pub(super) struct SimNetwork {
    pub(super) from: IpAddr,
    pub(super) network: Arc<Mutex<NetworkState>>,
}

struct SimAcceptor(mpsc::Receiver<Pipe>);

#[async_trait]
impl Acceptor for SimAcceptor {
    async fn accept(&mut self) -> io::Result<Incoming> {
        let (from, connection) = self.0.recv().await.ok_or(io::ErrorKind::BrokenPipe)?;
        Ok(Incoming { from, handshake: Box::pin(async move { Ok(connection) }) })
    }
}

#[async_trait]
impl Network for SimNetwork {
    async fn bind(&self, _address: SocketAddr) -> io::Result<Box<dyn Acceptor>> {
        let (dialled, listening) = mpsc::channel(64);
        self.network.lock().listening.insert(self.from, dialled);
        Ok(Box::new(SimAcceptor(listening)))
    }

    async fn connect(&self, address: SocketAddr) -> io::Result<Connection> {
        let (cut, other_secret, dialled) = {
            let network = self.network.lock();
            let other_secret = network.new_secret.contains(&self.from) != network.new_secret.contains(&address.ip());
            (
                network.cut.contains(&(self.from, address.ip())),
                other_secret,
                network.listening.get(&address.ip()).cloned(),
            )
        };
        if cut {
            return std::future::pending().await;
        }

        let ((client_end, mut near), (mut far, server_end)) = (duplex(1 << 16), duplex(1 << 16));
        let refused = io::Error::from(io::ErrorKind::ConnectionRefused);
        let Some(dialled) = dialled else { return Err(refused) };

        if other_secret {
            return Err(io::ErrorKind::PermissionDenied.into());
        }

        dialled.send((self.from, Connection::new(server_end, Format::NEWEST))).await.map_err(|_| refused)?;

        let link = tokio::spawn(async move { drop(copy_bidirectional(&mut near, &mut far).await) });
        self.network.lock().links.push(((self.from, address.ip()), link.abort_handle()));
        Ok(Connection::new(client_end, Format::NEWEST))
    }

    async fn diagnose(&self, _address: SocketAddr, error: &io::Error) -> ProbeError {
        match error.kind() {
            io::ErrorKind::ConnectionRefused => ProbeError::Refused,
            io::ErrorKind::PermissionDenied => ProbeError::OtherSecret,
            _ => ProbeError::TimedOut,
        }
    }

    fn explain(&self, error: &io::Error) -> String {
        error.to_string()
    }
}
