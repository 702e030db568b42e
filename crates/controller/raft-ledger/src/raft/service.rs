//! The life of one node: it forms or joins a cluster, takes part in it, and starts again as a new node if it has to.
//!
//! Raft runs only for the cluster in the marker. The exception is a cluster that this node is initialising: no other
//! node can join it yet.

mod forming;
mod queries;
mod status;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::{JoinError, JoinSet};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::leadership::{early_election, leader, open_links, pauses};
use super::ledger::RaftLedger;
use super::membership::recover_request::{PendingRecovery, RecoverError, RecoverRequest};
use super::membership::rounds::{PeriodicLog, Rounds};
use super::membership::task::{ExitReason, MembershipTask};
use super::membership::{reconcile, reform, stopping};
use super::ports::Directory;
use super::responder::{MAX_CLOSED_CONNECTIONS, Responder, stored_standing};
use super::rpc::client::{ElectionLinks, Links, MemberAddresses};
use super::rpc::network::{Network, NoNetwork};
use super::rpc::server::Server;
use super::running::{Running, seeded};
use super::settings::Timings;
use super::watch_raft::watch_raft;
use crate::store::marker::{self, Claimant, Marker, MarkerError};
use crate::store::{Family, Store, StoreError};
use delivery::ports::Leadership;
use domain::bootstrap::LocalNode;
use domain::ids::{BootId, ClusterId, Epoch, NodeId, PodUid};
use domain::membership::Member;
use domain::peers::Listed;
use domain::quorum::Recovery;
use util::causes::with_causes;
use util::clock::RandomSource;

/// `recover` asks every listed peer and reads the list, which takes seconds. Then it stops Raft and writes the ledger.
const RECOVER_LIMIT: Duration = Duration::from_secs(20);

/// One leadership ends before the next begins.
const LEADERSHIPS: usize = 1;

pub struct Options {
    pub listen: SocketAddr,
    /// `None` if this node has no identity for peers.
    pub network: Option<Arc<dyn Network>>,
    pub directory: Arc<dyn Directory>,
    pub store: Store,
    pub marker: Marker,
    /// Used again if this node has to start over with a new id.
    pub claimant: Claimant,
    /// This pod's UID, or a substitute outside of Kubernetes.
    pub uid: PodUid,
    pub boot: BootId,
    pub timings: Timings,
    /// `raft.deadServerGrace`.
    pub grace: Duration,
    pub random: RandomSource,
}

/// Why a node stopped by itself. The process has to end, too.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("the peers' port {0} cannot be bound; another process uses it")]
    Bind(SocketAddr, #[source] std::io::Error),
    #[error("the storage in raftDir cannot be used")]
    Storage(#[source] std::io::Error),
    #[error("the storage in raftDir has failed")]
    Store(#[from] StoreError),
    #[error("the storage in raftDir cannot be used")]
    Marker(#[from] MarkerError),
    #[error("Raft has stopped: {0}")]
    Raft(String),
    #[error("a task of this replica has panicked; this is a bug")]
    TaskPanicked(#[from] JoinError),
    #[error(
        "there is another replica, and this one has no identity for peers: set raft.secrets, or raft.tls.certFile, \
         raft.tls.certKey and raft.tls.caCert, to the same values on all replicas (vault.tokenFile and \
         vault.kubernetesAuth give replicas no shared secret); a single replica needs none"
    )]
    NeedIdentity,
}

pub struct Service {
    options: Options,
    network: Arc<dyn Network>,
    ledger: RaftLedger,
    responder: Arc<Responder>,
    leaderships: mpsc::Sender<Leadership>,
    recoveries: mpsc::Receiver<RecoverRequest>,
    closed_connections: mpsc::Receiver<NodeId>,
    forming: watch::Sender<FormingStatus>,
    /// It belongs to the process, because a replica that is stopping may still form or join a cluster.
    stops: CancellationToken,
    formed_again_at: Arc<Mutex<Option<Instant>>>,
}

#[derive(Clone)]
pub struct Handle {
    pub ledger: RaftLedger,
    pub(super) responder: Arc<Responder>,
    recoveries: mpsc::Sender<RecoverRequest>,
    forming: watch::Receiver<FormingStatus>,
    stops: CancellationToken,
    formed_again_at: Arc<Mutex<Option<Instant>>>,
}

/// The status of a node that is in no cluster yet.
#[derive(Clone, Debug, Default)]
pub(super) struct FormingStatus {
    /// Why it waits, one line for each peer.
    pub(super) reasons: Vec<String>,
    /// Whether it reports ready although it is in no cluster.
    pub(super) ready_anyway: bool,
}

impl Handle {
    pub(super) fn forming_status(&self) -> FormingStatus {
        self.forming.borrow().clone()
    }

    /// Makes the leader compare the members with the peers now, because the peers may have changed.
    pub fn wake(&self) {
        if let Some(running) = self.ledger.running() {
            running.wake.notify_one();
        }
    }

    /// Call this before the node stops: it then accepts no leadership, and hands over any that it still gets.
    pub fn prepare_stop(&self) {
        self.stops.cancel();
    }

    /// Hands over the leadership, if this node leads and another voter can take it.
    pub async fn hand_over(&self) {
        if let Some(running) = self.ledger.running() {
            running.hand_over().await;
        }
    }

    /// Removes this node from the cluster. Needed if its storage is deleted with the pod.
    pub async fn leave(&self) {
        self.prepare_stop();
        stopping::leave(&self.ledger, &self.formed_again_at).await;
    }

    /// Checks whether the cluster can be recovered after a lost quorum. With `act` it is recovered if nothing forbids
    /// it. `lost` lists the voters that the operator declares permanently lost.
    pub async fn recover(&self, act: bool, lost: &[NodeId]) -> Result<Recovery, RecoverError> {
        let (answer, found) = oneshot::channel();
        // Otherwise the request would wait, and run when the operator no longer expects it.
        self.ledger.running().ok_or(RecoverError::NoCluster)?;

        let asked = async {
            let request = RecoverRequest { act, lost: lost.iter().copied().collect(), answer };
            self.recoveries.send(request).await.map_err(|_| RecoverError::NoCluster)?;
            found.await.unwrap_or(Err(RecoverError::NoCluster))
        };
        tokio::time::timeout(RECOVER_LIMIT, asked).await.unwrap_or(Err(RecoverError::Late))
    }
}

impl Service {
    pub fn new(options: Options) -> (Self, Handle, mpsc::Receiver<Leadership>) {
        let ledger = RaftLedger::new();
        let (closed, closed_connections) = mpsc::channel(MAX_CLOSED_CONNECTIONS);
        let standing = stored_standing(&options.marker, &options.store);
        let responder = Responder::new(ledger.clone(), closed, myself(&options), standing);
        let (leaderships, led) = mpsc::channel(LEADERSHIPS);
        let (asked, recoveries) = mpsc::channel(1);

        let (forming_sender, forming) = watch::channel(FormingStatus::default());
        let stops = CancellationToken::new();
        let formed_again_at = Arc::<Mutex<_>>::default();
        let handle = Handle {
            ledger: ledger.clone(),
            responder: responder.clone(),
            recoveries: asked,
            forming,
            stops: stops.clone(),
            formed_again_at: formed_again_at.clone(),
        };

        let network = options.network.clone().unwrap_or_else(|| Arc::new(NoNetwork));
        let service = Self {
            options,
            network,
            ledger,
            responder,
            leaderships,
            recoveries,
            closed_connections,
            forming: forming_sender,
            stops,
            formed_again_at,
        };

        (service, handle, led)
    }

    /// Runs until `stop`. After an error the storage is unchanged.
    pub async fn run(self, stop: CancellationToken) -> Result<(), Error> {
        let seed = self.options.random.next_u64();
        seeded(seed, self.work(stop)).await
    }

    async fn work(mut self, stop: CancellationToken) -> Result<(), Error> {
        let listen = self.options.listen;
        let acceptor = self.network.bind(listen).await.map_err(|error| Error::Bind(listen, error))?;
        let serving = CancellationToken::new();
        let _stops_serving = serving.clone().drop_guard();
        let server = Server::new(self.network.clone(), self.responder.clone(), self.responder.counts.clone(), serving);
        let _serving = AbortOnDropHandle::new(tokio::spawn(server.run(acceptor)));

        // The cluster was initialised, but not written to the marker: no node can have joined it, so nothing is lost.
        if self.options.marker.cluster.is_none() && self.options.store.last(Family::Log)?.is_some() {
            self.start_over().await?;
        }

        loop {
            let (running, member) = match self.options.marker.cluster {
                Some((cluster, epoch)) => (self.start(cluster, epoch, true).await?, None),
                None => tokio::select! {
                    () = stop.cancelled() => return Ok(()),
                    formed = self.form() => formed?,
                },
            };
            self.ledger.set(Some(running.clone()));

            let end = tokio::select! {
                () = stop.cancelled() => None,
                end = self.take_part(running.clone(), member) => Some(end),
            };

            // Before the ledger is unset, because a replica without a cluster leaves at once.
            if matches!(end, Some(Ok(ExitReason::Reform(_)))) {
                *self.formed_again_at.lock() = Some(Instant::now());
            }

            self.ledger.set(None);
            running.stop().await;

            match end.transpose()? {
                None => return Ok(()),
                Some(ExitReason::StartOver) => self.start_over().await?,
                Some(ExitReason::Reform(recovery)) => self.reform(&running, recovery).await?,
            }
        }
    }

    /// Takes part in the cluster until this node has to leave it.
    async fn take_part(&mut self, running: Arc<Running>, myself: Option<Member>) -> Result<ExitReason, Error> {
        let Options { directory, store, boot, timings, grace, uid, claimant, .. } = &self.options;
        let (directory, timings, grace) = (directory.clone(), *timings, *grace);
        directory.urgent(false);

        let mut tasks = JoinSet::new();
        tasks.spawn(leader::run(running.clone(), *boot, self.leaderships.clone()));
        tasks.spawn(reconcile::run(running.clone(), directory.clone(), grace));
        tasks.spawn(open_links::run(running.clone()));

        let membership = MembershipTask {
            running: running.clone(),
            rounds: self.rounds(),
            directory: directory.clone(),
            uid: uid.clone(),
            bound_to_pod: claimant.bound_to_pod,
            myself,
            missing: PeriodicLog::default(),
        };

        let early_elections = async {
            while let Some(leader) = self.closed_connections.recv().await {
                early_election::replace_leader(running.clone(), leader, timings).await;
            }
        };

        tokio::select! {
            // The store's failure comes first: it also stops Raft, and its message says what to do.
            biased;
            failed = store.failed() => Err(failed.into()),
            why = watch_raft(running.clone(), store.clone()) => Err(Error::Raft(why)),
            end = membership.run(&mut self.recoveries) => Ok(end),
            // Not in a separate task: if it panics, this node must not continue with a paused timer.
            never = pauses::run(&running, timings) => never,
            never = running.run_proposals() => never,
            never = running.hand_over_while_stopping() => never,
            // These tasks end only with Raft, or with a panic.
            Some(Err(died)) = tasks.join_next() => Err(died.into()),
            () = early_elections => Err(Error::Raft("the peers' port is closed".to_owned())),
        }
    }

    async fn start(&self, cluster: ClusterId, epoch: Epoch, marked: bool) -> Result<Arc<Running>, Error> {
        let (store, links) = (self.options.store.clone(), self.links(cluster, epoch));
        Running::start(store, links, self.options.timings, marked, self.stops.clone()).await.map_err(Error::Storage)
    }

    fn links(&self, cluster: ClusterId, epoch: Epoch) -> Links {
        let node = self.options.marker.node;
        let (network, port) = (self.network.clone(), self.options.listen.port());
        let (addresses, election_links) = (MemberAddresses::default(), ElectionLinks::default());
        let heartbeat_limit = self.options.timings.election_min;

        Links { network, node, cluster, epoch, port, heartbeat_limit, addresses, election_links }
    }

    async fn mark(&mut self, cluster: ClusterId, epoch: Epoch) -> Result<(), Error> {
        self.options.marker = marker::join(&self.options.store, cluster, epoch).await?;
        Ok(())
    }

    /// Deletes everything in the storage and takes a new node id.
    async fn start_over(&mut self) -> Result<(), Error> {
        let fresh = NodeId(self.options.random.next_u64());
        let claimant = Claimant { fresh, ..self.options.claimant.clone() };
        self.options.marker = marker::start_over(&self.options.store, claimant).await?;
        Ok(())
    }

    /// Forms the cluster again with this node as its only voter. The operator gets an answer once that is on disk. If
    /// the operator has stopped waiting, nothing is changed: they may already do something else.
    async fn reform(&mut self, running: &Running, pending: Option<PendingRecovery>) -> Result<(), Error> {
        let known = running.configuration().members.remove(&running.identity.node);
        let Some(member) = known else { return Ok(()) };

        if pending.as_ref().is_some_and(|pending| pending.answer.is_closed()) {
            return Ok(());
        }

        let formed =
            reform::with_single_voter(&self.options.store, running.identity, member).await.map_err(Error::Storage);
        if let Some(PendingRecovery { answer, recovery }) = pending {
            tracing::warn!(done = formed.is_ok(), "an operator requested a recovery of the Raft group");
            let _ = answer
                .send(formed.as_ref().map(|_| recovery).map_err(|error| RecoverError::Storage(with_causes(error))));
        }

        self.options.marker = formed?;
        Ok(())
    }

    fn rounds(&self) -> Rounds {
        Rounds::new(
            self.responder.clone(),
            self.options.directory.clone(),
            self.network.clone(),
            self.options.listen.port(),
            self.options.network.is_some(),
        )
    }

    fn member(&self, listed: &[Listed]) -> Option<Member> {
        let mine = listed.iter().find(|peer| peer.uid == self.options.uid)?;
        let bound_to_pod = self.options.claimant.bound_to_pod;
        Some(Member { address: mine.address, pod: mine.uid.clone(), bound_to_pod })
    }
}

fn myself(options: &Options) -> LocalNode {
    LocalNode {
        uid: options.uid.clone(),
        node: options.marker.node,
        boot: options.boot,
        bound_to_pod: options.claimant.bound_to_pod,
    }
}
