//! Runs gossip while this replica is in a cluster. It wakes the leader's reconciliation when peers change, and counts
//! them. Gossip restarts with each epoch.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use tokio::runtime::Handle as Runtime;
use tokio::sync::watch;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::network::TlsNetwork;
use super::other_clusters::OtherClusters;
use crate::app::raft_node::Node;
use crate::metrics::{MAX_PEERS, Metrics};
use crate::tasks::Tasks;
use domain::ids::{BootId, PodUid};
use raft_ledger::raft::gossip::{Change, GossipMeter, Identity, Options, PORT, Service};
use raft_ledger::raft::peer_labels::MAX_LABELS;
use raft_ledger::raft::ports::Directory;
use raft_ledger::raft::service::Handle;
use raft_ledger::raft::status::NodeStatus;
use tls::{Channel, ClusterIdentity};
use util::clock::RandomSource;

/// The interval for checking whether this replica is in a cluster, and in the same one. Nothing waits for gossip.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

// Each of these addresses becomes a label.
const _: () = assert!(MAX_LABELS <= MAX_PEERS);

struct Deps {
    handle: Handle,
    directory: Arc<dyn Directory>,
    identity: ClusterIdentity,
    uid: PodUid,
    boot: BootId,
    ip: IpAddr,
    meter: Arc<PeerMeter>,
}

impl Deps {
    /// The gossip addresses of all listed peers, and this replica's own address.
    async fn listed(&self) -> Option<(Vec<SocketAddr>, IpAddr)> {
        let listed = self.directory.listed().await.ok()?;
        let own = listed.iter().find(|peer| peer.uid == self.uid)?.address;
        Some((listed.iter().map(|peer| SocketAddr::new(peer.address, PORT)).collect(), own))
    }
}

pub(in crate::app) fn start(
    node: &Node,
    identity: ClusterIdentity,
    metrics: Arc<Metrics>,
    other_clusters: OtherClusters,
    tasks: &Tasks,
) {
    let deps = Deps {
        handle: node.handle.clone(),
        directory: node.directory.clone(),
        identity,
        uid: node.uid.clone(),
        boot: node.boot,
        ip: node.ip,
        meter: Arc::new(PeerMeter { metrics, other_clusters }),
    };
    tasks.spawn_graceful(|stop| run(deps, stop));
}

async fn run(deps: Deps, stop: CancellationToken) {
    let identity = deps.identity.clone();
    let network =
        Arc::new(TlsNetwork { identity, channel: Channel::Gossip, ip: deps.ip, handshakes: Runtime::current() });
    while !stop.is_cancelled() {
        let (Some(status), Some((seeds, own))) = (deps.handle.status(), deps.listed().await) else {
            tokio::select! {
                () = stop.cancelled() => return,
                () = sleep(CHECK_INTERVAL) => continue,
            }
        };

        let (seeds_sender, seeds) = watch::channel(seeds);
        let handle = deps.handle.clone();
        let options = Options {
            network: network.clone(),
            listen: SocketAddr::new(deps.ip, PORT),
            identity: Identity::new(status.node, SocketAddr::new(own, PORT), deps.boot),
            cluster: status.cluster,
            epoch: status.epoch,
            seeds,
            meter: deps.meter.clone(),
            counts: deps.handle.counts(),
            wake: Arc::new(move || handle.wake()),
            seed: RandomSource::system().next_u64(),
        };

        let (service, gossip) = match Service::bind(options).await {
            Ok(bound) => bound,
            Err(error) => {
                tracing::warn!(%error, "gossip is off, so lost peers are detected later");
                return;
            }
        };

        let ended = CancellationToken::new();
        let running = tokio::spawn(service.run(ended.clone()));

        tokio::select! {
            () = stop.cancelled() => gossip.leave().await,
            () = update_seeds(&deps, &status, &seeds_sender) => {}
        }

        ended.cancel();
        if running.await.is_err() {
            tracing::error!("gossip failed; this is a bug");
        }

        // This replica may have moved to their cluster.
        deps.meter.other_clusters.forget(|_| true);
    }
}

/// Updates the seeds until this replica changes its node id, cluster or epoch.
async fn update_seeds(deps: &Deps, then: &NodeStatus, seeds: &watch::Sender<Vec<SocketAddr>>) {
    let mut changed = deps.directory.changed();
    loop {
        tokio::select! {
            Ok(()) = changed.changed() => {
                if let Some((listed, _)) = deps.listed().await {
                    deps.meter.other_clusters.forget(|peer| !listed.contains(&peer));
                    seeds.send_replace(listed);
                }
            }
            () = sleep(CHECK_INTERVAL) => {}
        }

        let same = |now: NodeStatus| (now.node, now.cluster, now.epoch) == (then.node, then.cluster, then.epoch);
        if !deps.handle.status().is_none_or(same) {
            return;
        }
    }
}

struct PeerMeter {
    metrics: Arc<Metrics>,
    other_clusters: OtherClusters,
}

impl GossipMeter for PeerMeter {
    fn changed(&self, change: Change, node: &str) {
        let event = match change {
            Change::Joined => "joined",
            Change::Left => "left",
            Change::Failed => "failed",
            Change::Reaped => "reaped",
        };
        self.metrics.gossip_changed(event, node);
    }

    fn met_another_cluster(&self, peer: SocketAddr) {
        self.metrics.another_cluster_met();
        self.other_clusters.record(peer);
    }

    fn met_member(&self, peer: SocketAddr) {
        self.other_clusters.forget(|other| other == peer);
    }

    fn met_another_epoch(&self) {
        self.metrics.another_epoch_met();
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use secrecy::SecretString;
    use tokio::io::duplex;

    use super::*;
    use domain::format::Format;
    use raft_ledger::raft::rpc::network::{Connection, Incoming};
    use raft_ledger::raft::rpc::peer_listener::{AdmissionError, PeerListener};
    use tls::Scope;

    const HERE: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

    fn identity(secret: &str) -> ClusterIdentity {
        let scope = Scope { namespace: "a".to_owned(), service: "b".to_owned(), cluster: String::new() };
        ClusterIdentity::derive(&scope, &SecretString::from(secret), None).unwrap()
    }

    // The first needs a correct configuration, the second a NetworkPolicy.
    #[tokio::test]
    async fn wrong_secrets_are_distinguished_from_scanners() {
        let (own, other) = (identity("own"), identity("other"));
        let channel = Channel::Raft;
        let network = TlsNetwork { identity: own.clone(), channel, ip: HERE, handshakes: Runtime::current() };
        let listener = PeerListener::new("peers'", Arc::new(network), 1);
        for is_replica in [true, false] {
            let (near, far) = duplex(1 << 16);
            let own = own.clone();
            let handshake = Box::pin(async move { Ok(Connection::new(own.accept(channel, far).await?, Format::V1)) });

            let dials = async {
                // A port scanner connects and closes the connection.
                if is_replica {
                    assert!(other.connect(channel, near).await.is_err());
                }
            };

            let (admitted, ()) =
                tokio::join!(listener.admit(Incoming { from: HERE, handshake }, listener.enter(HERE)), dials);
            let is_distinguished = match admitted {
                Err(AdmissionError::AnotherSecret) => is_replica,
                Err(AdmissionError::Stranger) => !is_replica,
                _ => false,
            };
            assert!(is_distinguished, "a replica: {is_replica}");
        }
    }
}
