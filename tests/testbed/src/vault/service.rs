//! One address for all nodes of Vault. Like kube-proxy, it chooses a node for each connection. Like the Service of
//! HashiCorp's chart, it includes nodes that are not ready.

use std::net::SocketAddr;

use anyhow::{Context as _, Result};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;

pub(super) struct Service(JoinHandle<()>);

impl Service {
    pub(super) async fn start(address: SocketAddr, nodes: Vec<SocketAddr>, seed: u64) -> Result<Self> {
        let listener = TcpListener::bind(address).await.with_context(|| format!("cannot listen at {address}"))?;
        let mut random = StdRng::seed_from_u64(seed);
        Ok(Self(tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(forward(client, nodes[random.random_range(..nodes.len())]));
            }
        })))
    }
}

impl Drop for Service {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// After an error the client sees a closed connection.
async fn forward(mut client: TcpStream, node: SocketAddr) -> std::io::Result<()> {
    let mut server = TcpStream::connect(node).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    copy_bidirectional(&mut client, &mut server).await.map(drop)
}
