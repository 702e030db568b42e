//! Starts this replica's Raft node: finds out which pod this is, opens the storage, and runs Raft on its own thread.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tokio::runtime::Handle as Runtime;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::error::Error;
use super::identity;
use super::peers::{LOG_INTERVAL, PORT, RETRY_INTERVAL, ServicePeers, SingleReplica, StaticPeers, TlsNetwork};
use cluster::raft::Timings;
use cluster::raft::ports::Directory;
use cluster::raft::rpc::network::Network;
use cluster::raft::service::{self, Handle, Options, Service};
use cluster::raft::thread::RaftThread;
use cluster::store::Store;
use cluster::store::marker::{self, Claimant};
use cluster::store::rocks::RocksEngine;
use config::Config;
use delivery::ports::Leadership;
use domain::ids::{BootId, NodeId, PodUid};
use domain::storage;
use kubernetes::client::Client;
use kubernetes::peers::{OwnPod, PeerDirectory, PeerWatcher};
use tls::{Channel, ClusterIdentity};
use util::clock::RandomSource;

const ALL: IpAddr = IpAddr::V6(Ipv6Addr::UNSPECIFIED);

pub(super) struct Node {
    pub(super) handle: Handle,
    pub(super) leaderships: mpsc::Receiver<Leadership>,
    pub(super) task: JoinHandle<Result<(), service::Error>>,
    pub(super) boot: BootId,
    pub(super) node: NodeId,
    pub(super) uid: PodUid,
    pub(super) identity: Option<ClusterIdentity>,
    /// The same identity, for pods. A replica that can have no peers has it too.
    pub(super) certificate: Option<ClusterIdentity>,
    pub(super) directory: Arc<dyn Directory>,
    pub(super) bound_to_pod: bool,
    pub(super) ip: IpAddr,
    pub(super) raft_dir: PathBuf,
    store: Store,
    _thread: RaftThread,
}

impl Node {
    /// Waits for Raft to end, and closes the storage.
    pub(super) async fn close(self) {
        if let Err(error) = self.task.await {
            tracing::error!(%error, "Raft failed while it stopped");
        }
        self.store.close().await;
    }
}

/// The list of peers, and which of them this replica is.
pub(super) struct Deps {
    directory: Arc<dyn Directory>,
    uid: PodUid,
    /// Whether there can be other replicas.
    peers: bool,
    /// The address to listen on and to connect from: all addresses in a pod, or this replica's address in `raft.peers`.
    ip: IpAddr,
}

/// Finds out which replica this is. Waits for the API server if necessary.
pub(super) async fn deps(
    config: &Config,
    kube: Client,
    watches: impl FnOnce(PeerWatcher),
    mounts: &storage::Storage,
) -> Result<Deps, Error> {
    if !config.raft.peers.is_empty() {
        let peers = StaticPeers::new(config.raft.peers.clone());
        let (uid, ip) = peers.own().await.map_err(Error::Peers)?;
        return Ok(Deps { directory: Arc::new(peers), uid, peers: true, ip });
    }
    if std::env::var_os("KUBECONFIG").is_some_and(|path| !path.is_empty()) {
        tracing::info!("KUBECONFIG is set and raft.peers is not, so this replica runs alone");
        return Ok(Deps {
            directory: Arc::new(SingleReplica::new()),
            uid: SingleReplica::uid(),
            peers: false,
            ip: ALL,
        });
    }
    let kubernetes = &config.kubernetes;
    let directory = PeerDirectory::new(kube, &kubernetes.service_namespace, &kubernetes.service);
    let watcher = PeerWatcher::new(directory.clone());
    watches(watcher);
    let mut known = OwnPod::from_env();
    known.uid = known.uid.or_else(|| mounts.pod_uid.clone());
    let uid = own_uid(&directory, &known, config).await;
    let directory = Arc::new(ServicePeers::new(directory, uid.clone()));
    Ok(Deps { directory, uid, peers: true, ip: ALL })
}

async fn own_uid(directory: &PeerDirectory, known: &OwnPod, config: &Config) -> PodUid {
    let mut asked: u32 = 0;
    loop {
        let why = match directory.own_pod(known).await {
            Ok(Some(uid)) => return uid,
            Ok(None) => format!(
                "this pod is not behind the service {}/{}",
                config.kubernetes.service_namespace, config.kubernetes.service
            ),
            Err(error) => error.to_string(),
        };
        if asked.is_multiple_of(LOG_INTERVAL) {
            tracing::warn!("cannot find out which pod this is: {why}; set POD_UID with the downward API");
        }
        asked += 1;
        sleep(RETRY_INTERVAL).await;
    }
}

/// The volume that holds `raftDir`.
pub(super) fn mounts(config: &Config) -> storage::Storage {
    let mountinfo = std::fs::read_to_string("/proc/self/mountinfo").unwrap_or_default();
    let path = std::fs::canonicalize(&config.raft_dir).unwrap_or_else(|_| config.raft_dir.clone());
    storage::locate(&mountinfo, &path.to_string_lossy())
}

pub(super) async fn start(
    config: &Config,
    deps: Deps,
    mounts: &storage::Storage,
    identity: identity::Deps<'_>,
    stop: CancellationToken,
) -> Result<Node, Error> {
    let random = RandomSource::system();
    let Deps { directory, uid, peers, ip } = deps;
    let (scope, now) = (identity::scope(config), identity.clock.now());
    let certificate = identity::establish(identity).await?;
    let identity = certificate.clone().filter(|_| peers);
    let store = open(&config.raft_dir).await?;
    let claimant = Claimant {
        fresh: NodeId(random.next_u64()),
        pod: Some(uid.clone()),
        bound_to_pod: mounts.kind.is_bound_to_pod(),
        owner: format!("{}/{}/{}", scope.namespace, scope.service, scope.cluster),
        now,
    };
    let marker = marker::claim(&store, claimant.clone()).await?;
    let (boot, node, bound_to_pod) = (BootId(random.next_u64()), marker.node, claimant.bound_to_pod);
    let network = identity.clone().map(|identity| {
        let network: Arc<dyn Network> =
            Arc::new(TlsNetwork { identity, channel: Channel::Raft, ip, handshakes: Runtime::current() });
        network
    });
    let timing = &config.raft.timing;
    let options = Options {
        listen: SocketAddr::new(ip, PORT),
        network,
        directory: directory.clone(),
        store: store.clone(),
        marker,
        claimant,
        uid: uid.clone(),
        boot,
        timings: Timings {
            heartbeat: timing.heartbeat,
            election_min: timing.election_min,
            election_max: timing.election_max,
        },
        grace: timing.dead_server_grace,
        rollback_window: timing.rollback_window,
        random,
    };
    let (service, handle, leaderships) = Service::new(options);
    let (thread, task) = RaftThread::start(service.run(stop)).map_err(Error::Threads)?;
    Ok(Node {
        handle,
        leaderships,
        task,
        boot,
        node,
        uid,
        certificate,
        identity,
        directory,
        bound_to_pod,
        ip,
        raft_dir: config.raft_dir.clone(),
        store,
        _thread: thread,
    })
}

/// Opening RocksDB reads its logs, so it must not block the async threads.
async fn open(folder: &Path) -> Result<Store, Error> {
    let folder = folder.to_owned();
    let opened = tokio::task::spawn_blocking(move || {
        let engine = RocksEngine::open(&folder)?;
        Store::start(engine).map_err(Error::Threads)
    });
    opened.await.map_err(|_| Error::Ended("opening of the storage"))?
}
