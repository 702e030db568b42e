//! Finds the other replicas, and which of them this one is. The modules below connect to them.

pub(super) mod gossip;
pub(super) mod missing_identity;
mod network;
pub(super) mod other_clusters;
mod service_peers;
mod static_peers;

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use async_trait::async_trait;
use tokio::sync::watch;
use tokio::time::sleep;

pub(super) use self::network::PORT;
pub use self::network::TlsNetwork;
use self::service_peers::ServicePeers;
pub(super) use self::static_peers::OwnAddressError;
use self::static_peers::{LOG_EVERY, RETRY_INTERVAL, StaticPeers};
use crate::tasks::Tasks;
use config::Config;
use domain::ids::PodUid;
use domain::peers::Listed;
use domain::storage::Storage;
use http_server::bind::ANY;
use kubernetes::client::Client;
use kubernetes::peers::{OwnPod, PeerDirectory, PeerWatcher};
use raft_ledger::raft::ports::{Directory, ListError};

pub(super) struct Peers {
    pub(super) directory: Arc<dyn Directory>,
    /// This replica in the directory.
    pub(super) uid: PodUid,
    /// There cannot be other replicas.
    pub(super) is_alone: bool,
    /// The address to listen on and to connect from: all addresses in a pod, or this replica's address in `raft.peers`.
    pub(super) ip: IpAddr,
}

/// Waits for the API server or DNS if necessary.
pub(super) async fn discover(
    config: &Config,
    kube: Client,
    volume: &Storage,
    tasks: &Tasks,
) -> Result<Peers, OwnAddressError> {
    if !config.raft.peers.is_empty() {
        let peers = StaticPeers::new(config.raft.peers.clone());
        let (uid, ip) = peers.own().await?;
        return Ok(Peers { directory: Arc::new(peers), uid, is_alone: false, ip });
    }

    if std::env::var_os("KUBECONFIG").is_some_and(|path| !path.is_empty()) {
        tracing::info!("KUBECONFIG is set and raft.peers is not, so this replica runs alone");
        let directory = Arc::new(SingleReplica(watch::Sender::new(0)));
        return Ok(Peers { directory, uid: ALONE.into(), is_alone: true, ip: ANY });
    }

    let kubernetes = &config.kubernetes;
    let directory = PeerDirectory::new(kube, &kubernetes.service_namespace, &kubernetes.service);
    tasks.spawn_graceful(|stop| PeerWatcher::new(directory.clone()).run(stop));

    let mut known = OwnPod::from_env();
    known.uid = known.uid.or_else(|| volume.pod_uid.clone());

    let uid = own_uid(&directory, &known, config).await;
    let directory = Arc::new(ServicePeers::new(directory, uid.clone()));
    Ok(Peers { directory, uid, is_alone: false, ip: ANY })
}

async fn own_uid(directory: &PeerDirectory, known: &OwnPod, config: &Config) -> PodUid {
    let mut attempts: u32 = 0;
    loop {
        let why = match directory.own_pod(known).await {
            Ok(Some(uid)) => return uid,
            Ok(None) => format!(
                "this pod is not behind the service {}/{}",
                config.kubernetes.service_namespace, config.kubernetes.service
            ),
            Err(error) => error.to_string(),
        };

        if attempts.is_multiple_of(LOG_EVERY) {
            tracing::warn!("cannot find out which pod this is: {why}; set POD_UID with the downward API");
        }

        attempts += 1;
        sleep(RETRY_INTERVAL).await;
    }
}

/// For development outside of a cluster and without `raft.peers`: there are no other replicas.
struct SingleReplica(watch::Sender<u64>);

/// The UID of a [`SingleReplica`].
const ALONE: &str = "alone";

#[async_trait]
impl Directory for SingleReplica {
    async fn listed(&self) -> Result<Vec<Listed>, ListError> {
        Ok(vec![Listed { uid: ALONE.into(), name: "this replica".into(), address: IpAddr::V4(Ipv4Addr::LOCALHOST) }])
    }

    fn changed(&self) -> watch::Receiver<u64> {
        self.0.subscribe()
    }
}
