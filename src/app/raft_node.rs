//! Starts this replica's Raft node: opens the storage, and runs Raft on its own thread.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::sync::Arc;

use tokio::runtime::Handle as Runtime;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use super::error::Error;
use super::identity;
use super::peers::{PORT, Peers, TlsNetwork};
use config::Config;
use delivery::ports::Leadership;
use domain::ids::{BootId, NodeId, PodUid};
use domain::storage;
use raft_ledger::raft::Timings;
use raft_ledger::raft::ports::Directory;
use raft_ledger::raft::rpc::network::Network;
use raft_ledger::raft::service::{self, Handle, Options, Service};
use raft_ledger::raft::thread::RaftThread;
use raft_ledger::store::Store;
use raft_ledger::store::marker::{self, Claimant};
use raft_ledger::store::rocks::RocksEngine;
use tls::{Channel, ClusterIdentity};
use util::clock::RandomSource;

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
    store: Store,
    _thread: RaftThread,
}

impl Node {
    /// Waits for Raft to stop, and closes the storage.
    pub(super) async fn close(self) {
        if let Err(error) = self.task.await {
            tracing::error!(%error, "Raft failed while it stopped");
        }
        self.store.close().await;
    }
}

/// The volume that holds `raftDir`.
pub(super) fn volume(config: &Config) -> storage::Storage {
    let mountinfo = std::fs::read_to_string("/proc/self/mountinfo").unwrap_or_default();
    let path = std::fs::canonicalize(&config.raft_dir).unwrap_or_else(|_| config.raft_dir.clone());
    storage::locate(&mountinfo, &path.to_string_lossy())
}

pub(super) async fn start(
    config: &Config,
    peers: Peers,
    volume: &storage::Storage,
    identity: identity::Deps<'_>,
    stop: CancellationToken,
) -> Result<Node, Error> {
    let random = RandomSource::system();
    let Peers { directory, uid, is_alone, ip } = peers;
    let scope = options::scope(config);
    let now = identity.clock.now();

    let certificate = identity::establish(identity).await?;
    let identity = certificate.clone().filter(|_| !is_alone);
    let store = open(&config.raft_dir).await?;

    let claimant = Claimant {
        fresh: NodeId(random.next_u64()),
        pod: Some(uid.clone()),
        bound_to_pod: volume.kind.is_bound_to_pod(),
        owner: format!("{}/{}/{}", scope.namespace, scope.service, scope.cluster),
        now,
    };
    let marker = marker::claim(&store, claimant.clone()).await?;

    let boot = BootId(random.next_u64());
    let node = marker.node;
    let bound_to_pod = claimant.bound_to_pod;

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
        store,
        _thread: thread,
    })
}

/// Opening RocksDB reads its logs, so it must not block the async threads.
async fn open(directory: &Path) -> Result<Store, Error> {
    let directory = directory.to_owned();
    let opened = tokio::task::spawn_blocking(move || {
        let engine = RocksEngine::open(&directory)?;
        Store::start(engine).map_err(Error::Threads)
    });
    opened.await.map_err(|_| Error::Ended("opening of the storage"))?
}
