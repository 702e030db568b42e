//! What gossip needs from the program.

use std::net::SocketAddr;
use std::sync::Arc;

use tokio::sync::watch;

use super::identity::Identity;
use super::swim::Change;
use crate::raft::rpc::network::Network;
use crate::raft::rpc::server::Counts;
use domain::ids::{ClusterId, Epoch};

pub trait GossipMeter: Send + Sync + 'static {
    /// `node` is the IP of the changed member, or `other` beyond a limited number of them. This node's own start is a
    /// [`Change::Joined`], as in the Go version.
    fn changed(&self, change: Change, node: &str);

    /// Called for each greeting of a peer behind the same service that belongs to another cluster.
    fn met_another_cluster(&self, peer: SocketAddr);

    /// Called for each greeting of a member. It may have belonged to another cluster before.
    fn met_member(&self, peer: SocketAddr);

    /// Called for each greeting of a peer in another epoch of this cluster.
    fn met_another_epoch(&self);
}

pub struct Options {
    pub network: Arc<dyn Network>,
    pub listen: SocketAddr,
    /// This node, with the address that peers connect to.
    pub identity: Identity,
    pub cluster: ClusterId,
    /// How many times the cluster was formed again.
    pub epoch: Epoch,
    /// Gossip addresses of possible peers. This node's own address may be among them.
    pub seeds: watch::Receiver<Vec<SocketAddr>>,
    pub meter: Arc<dyn GossipMeter>,
    /// Counts refused frames, together with those of Raft's port.
    pub counts: Arc<Counts>,
    /// Called after each change. It must not block.
    pub wake: Arc<dyn Fn() + Send + Sync>,
    /// The seed of all random numbers.
    pub seed: u64,
}
