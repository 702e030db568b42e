//! Simulated nodes. Each has a store that loses unsynced writes in a crash, and all share a network that can be cut.

mod network;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use parking_lot::Mutex;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use self::network::{NetworkState, SimNetwork};
use crate::raft::ports::{Directory, ListError};
use crate::raft::rpc::network::{Connection, Network};
use crate::raft::running::Running;
use crate::raft::service::{Error, Handle, Options, Service};
use crate::raft::settings::Timings;
use crate::store::Store;
use crate::store::marker::{self, Claimant};
use crate::store::test_support::MemEngine;
use delivery::ports::{Leadership, LedgerPort};
use domain::ids::{BootId, NodeId, PodUid, Timestamp};
use domain::peers::{Listed, PodState, uids};
use util::clock::RandomSource;

/// Longer than any outage in these tests. The default of ten minutes takes half a minute to simulate.
pub(super) const GRACE: Duration = Duration::from_secs(150);

const PORT: u16 = 45_679;

struct PeerList {
    listed: Mutex<Vec<Listed>>,
    pods: Mutex<BTreeMap<PodUid, PodState>>,
    changes: watch::Sender<u64>,
    /// Reading the list panics.
    broken: AtomicBool,
}

/// One replica's access to the list of peers.
struct SimDirectory {
    peer_list: Arc<PeerList>,
    urgent: Arc<AtomicBool>,
}

#[async_trait]
impl Directory for SimDirectory {
    async fn listed(&self) -> Result<Vec<Listed>, ListError> {
        assert!(!self.peer_list.broken.load(Ordering::Relaxed), "the test breaks the list of peers");
        Ok(self.peer_list.listed.lock().clone())
    }

    async fn pods(&self, peers: &[Listed]) -> BTreeMap<PodUid, PodState> {
        self.pods_by_uid(&uids(peers)).await
    }

    async fn pods_by_uid(&self, uids: &[PodUid]) -> BTreeMap<PodUid, PodState> {
        let pods = self.peer_list.pods.lock();
        uids.iter().map(|uid| (uid.clone(), pods.get(uid).copied().unwrap_or(PodState::Gone))).collect()
    }

    fn changed(&self) -> watch::Receiver<u64> {
        self.peer_list.changes.subscribe()
    }

    fn urgent(&self, urgent: bool) {
        self.urgent.store(urgent, Ordering::Relaxed);
    }
}

pub(super) struct Replica {
    pub(super) handle: Handle,
    pub(super) leaderships: mpsc::Receiver<Leadership>,
    pub(super) stop: CancellationToken,
    /// Whether it reads the list of peers often.
    pub(super) urgent: Arc<AtomicBool>,
    task: JoinHandle<Result<(), Error>>,
}

impl Replica {
    pub(super) fn running(&self) -> Option<Arc<Running>> {
        self.handle.ledger.running()
    }
}

pub(super) struct Simulation {
    network: Arc<Mutex<NetworkState>>,
    peer_list: Arc<PeerList>,
    engines: BTreeMap<u8, MemEngine>,
    pub(super) replicas: BTreeMap<u8, Replica>,
    /// Whether storage outlives its pod.
    pub(super) lasting: bool,
    /// How many times the pod of each replica was replaced.
    pods: BTreeMap<u8, u8>,
    counter: Arc<std::sync::atomic::AtomicU64>,
}

pub(super) fn uid(n: u8) -> PodUid {
    PodUid::from(format!("pod-{n}").as_str())
}

impl Simulation {
    pub(super) fn new() -> Self {
        let (listed, pods, broken) = (Mutex::default(), Mutex::default(), AtomicBool::new(false));
        let peer_list = PeerList { listed, pods, changes: watch::Sender::new(0), broken };
        Self {
            network: Arc::default(),
            peer_list: Arc::new(peer_list),
            engines: BTreeMap::new(),
            replicas: BTreeMap::new(),
            lasting: false,
            pods: BTreeMap::new(),
            counter: Arc::new(1.into()),
        }
    }

    fn random(&self) -> RandomSource {
        let counter = self.counter.clone();
        // Any odd constant spreads the counter over all 64 bits.
        RandomSource::from_fn(move || counter.fetch_add(1, Ordering::Relaxed).wrapping_mul(0x9e37_79b9_7f4a_7c15))
    }

    /// The address and UID of replica `n`'s pod. A replaced pod has new ones.
    pub(super) fn address_and_uid(&self, n: u8) -> (IpAddr, PodUid) {
        match self.pods.get(&n) {
            None => (Ipv4Addr::new(10, 0, 0, n).into(), uid(n)),
            Some(pod) => (Ipv4Addr::new(10, 0, *pod, n).into(), format!("pod-{n}-{pod}").as_str().into()),
        }
    }

    pub(super) fn list(&self, replicas: &[u8]) {
        let listed = replicas.iter().map(|n| {
            let (address, uid) = self.address_and_uid(*n);
            Listed { uid, name: format!("controller-{n}").into(), address }
        });
        *self.peer_list.listed.lock() = listed.collect();
        self.peer_list.changes.send_modify(|count| *count += 1);
    }

    /// From now on reading the list of peers panics.
    pub(super) fn break_lists(&self) {
        self.peer_list.broken.store(true, Ordering::Relaxed);
    }

    /// Makes the next write of replica `n` fail.
    pub(super) fn fill_disk(&self, n: u8) {
        self.engines[&n].fail_next_write();
    }

    /// Lets replica `n` write this many times, and makes the next write fail.
    pub(super) fn fill_disk_after(&self, n: u8, writes: u64) {
        self.engines[&n].fail_write_after(writes);
    }

    /// Copies the storage of replica `n`.
    pub(super) fn back_up(&self, n: u8) -> MemEngine {
        self.engines[&n].copy()
    }

    /// Replaces the storage of the killed replica `n`.
    pub(super) fn restore(&mut self, n: u8, backup: MemEngine) {
        self.engines.insert(n, backup);
    }

    /// Waits until replica `n` ends by itself.
    pub(super) async fn end(&mut self, n: u8) -> Result<(), Error> {
        (&mut self.replicas.get_mut(&n).unwrap().task).await.unwrap()
    }

    pub(super) fn pod(&self, n: u8, state: PodState) {
        self.peer_list.pods.lock().insert(self.address_and_uid(n).1, state);
    }

    pub(super) fn give_new_secret(&self, n: u8) {
        let (ip, _) = self.address_and_uid(n);
        self.network.lock().new_secret.insert(ip);
    }

    /// Connects to replica `to` from the address of replica `from`.
    pub(super) async fn dial(&self, from: u8, to: u8) -> Connection {
        let network = SimNetwork { from: self.address_and_uid(from).0, network: self.network.clone() };
        network.connect(SocketAddr::new(self.address_and_uid(to).0, PORT)).await.unwrap()
    }

    /// Starts replica `n` on its previous storage, if it has one.
    pub(super) async fn start(&mut self, n: u8) {
        let engine = self.engines.entry(n).or_default().reopen();
        self.engines.insert(n, engine.clone());
        self.start_on(n, Store::inline(engine), "ns/service/").await;
    }

    /// Starts replica `n` on a storage of `owner`.
    pub(super) async fn start_on(&mut self, n: u8, store: Store, owner: &str) {
        let random = self.random();
        let (ip, uid) = self.address_and_uid(n);
        let claimant = Claimant {
            fresh: NodeId(random.next_u64()),
            pod: Some(uid.clone()),
            bound_to_pod: !self.lasting,
            owner: owner.to_owned(),
            now: Timestamp(1),
        };

        let marker = marker::claim(&store, claimant.clone()).await.unwrap();
        let urgent = Arc::<AtomicBool>::default();
        let options = Options {
            listen: SocketAddr::new(ip, PORT),
            network: Some(Arc::new(SimNetwork { from: ip, network: self.network.clone() })),
            directory: Arc::new(SimDirectory { peer_list: self.peer_list.clone(), urgent: urgent.clone() }),
            store,
            marker,
            claimant,
            uid,
            boot: BootId(random.next_u64()),
            timings: Timings {
                heartbeat: Duration::from_millis(60),
                election_min: Duration::from_millis(150),
                election_max: Duration::from_millis(300),
            },
            grace: GRACE,
            random,
        };

        let (service, handle, leaderships) = Service::new(options);
        let stop = CancellationToken::new();
        let task = tokio::spawn(service.run(stop.clone()));
        self.pod(n, PodState::Running);
        self.replicas.insert(n, Replica { handle, leaderships, stop, urgent, task });
    }

    /// Kills replica `n`, which loses its unsynced writes.
    pub(super) fn kill(&mut self, n: u8) {
        let replica = self.replicas.remove(&n).unwrap();
        replica.task.abort();

        // The killed replica may still write to this engine, which no other replica opens.
        let engine = self.engines.remove(&n).unwrap();
        engine.crash();
        self.engines.insert(n, engine.reopen());

        let (ip, _) = self.address_and_uid(n);
        let mut network = self.network.lock();
        network.listening.remove(&ip);
        network.links.iter().filter(|((from, to), _)| [*from, *to].contains(&ip)).for_each(|(_, link)| link.abort());
        drop(network);
        self.pod(n, PodState::NotRunning);
    }

    /// Kills replica `n` and deletes its pod. The next one has another address.
    pub(super) fn kill_and_replace(&mut self, n: u8) {
        self.kill(n);
        self.pod(n, PodState::Gone);
        *self.pods.entry(n).or_default() += 1;
    }

    /// Kills replica `n` and deletes its pod and its storage. A new pod starts at once.
    pub(super) async fn replace(&mut self, n: u8) {
        self.kill_and_replace(n);
        self.engines.remove(&n);
        let replicas: Vec<u8> = self.engines.keys().copied().chain([n]).collect();
        self.list(&replicas);
        self.start(n).await;
    }

    /// Kills replica `n` and deletes its storage.
    pub(super) fn kill_and_wipe(&mut self, n: u8) {
        self.kill(n);
        self.engines.remove(&n);
    }

    /// Disconnects `n` from `others` in both directions, or connects it again. Existing connections break.
    pub(super) fn cut(&self, n: u8, others: &[u8], cut: bool) {
        let (own, _) = self.address_and_uid(n);
        let mut network = self.network.lock();
        for other in others {
            let (other, _) = self.address_and_uid(*other);
            for pair in [(own, other), (other, own)] {
                if cut {
                    network.links.iter().filter(|(link, _)| *link == pair).for_each(|(_, link)| link.abort());
                    network.cut.insert(pair);
                } else {
                    network.cut.remove(&pair);
                }
            }
        }
    }

    /// Waits until `holds` returns true. Time is paused, so this is fast.
    pub(super) async fn until(&self, what: &str, holds: impl Fn(&Self) -> bool) {
        for _ in 0..6_000 {
            if holds(self) {
                return;
            }
            sleep(Duration::from_millis(10)).await;
        }

        panic!("not within a minute: {what}; {}", self.describe());
    }

    pub(super) fn leader(&self) -> Option<u8> {
        let leads = |(n, replica): (&u8, &Replica)| replica.running()?.leads_in().map(|term| (term, *n));
        self.replicas.iter().filter_map(leads).max().map(|(_, n)| n)
    }

    /// The number of voters in the leader's configuration.
    pub(super) fn voters(&self) -> usize {
        let running = self.leader().and_then(|n| self.replicas[&n].running());
        running.map_or(0, |running| running.configuration().voters.len())
    }

    pub(super) fn members(&self) -> usize {
        let running = self.leader().and_then(|n| self.replicas[&n].running());
        running.map_or(0, |running| running.configuration().members.len())
    }

    pub(super) fn clusters(&self) -> BTreeSet<domain::ids::ClusterId> {
        self.replicas.values().filter_map(|replica| Some(replica.running()?.identity.cluster)).collect()
    }

    pub(super) fn ledger(&self, n: u8) -> &dyn LedgerPort {
        &self.replicas[&n].handle.ledger
    }

    fn describe(&self) -> String {
        let describe = |(n, replica): (&u8, &Replica)| match replica.running() {
            Some(running) => format!("{n}: {}; {}", running.metrics(), replica.task.is_finished()),
            None => format!("{n}: in no Raft group, finished {}", replica.task.is_finished()),
        };
        self.replicas.iter().map(describe).collect::<Vec<_>>().join("\n")
    }
}
