//! Sends gossip packets: one task, queue and connection for each peer's address.
//!
//! A packet is dropped if its queue is full or its peer is unreachable. SWIM sends the information again.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::AsyncReadExt;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::event::Event;
use super::wire::{Hello, MAX_FRAME, Packet, Payload, ProtocolError};
use crate::raft::rpc::frame::{self, FrameError};
use crate::raft::rpc::network::{Connection, Network};
use domain::ids::NodeId;

/// The maximum number of addresses: five voters, their learners, and the pods that a rollout has just replaced.
const MAX_PEERS: usize = 64;

/// The maximum number of packets that wait for one peer. They are a few seconds' worth; older ones are useless.
const MAX_WAITING: usize = 32;

/// The time for connection, handshake and greeting. A probe does not wait longer.
const DIAL_LIMIT: Duration = Duration::from_secs(1);

/// A packet fits into every socket's buffer, so a peer that takes longer no longer reads.
const WRITE_LIMIT: Duration = Duration::from_secs(1);

/// The pause before an unreachable address is tried again.
const REDIAL_PAUSE: Duration = Duration::from_millis(500);

/// An unused connection is closed after this time.
const IDLE_LIMIT: Duration = Duration::from_secs(60);

/// A task for the connection to one address.
pub(super) enum PeerRequest {
    /// Report the node at this address with [`Event::Identified`].
    Identify,
    /// Send the payload, if this node is still at the address.
    Send(NodeId, Payload),
}

pub(super) struct Outbound {
    network: Arc<dyn Network>,
    me: Hello,
    events: mpsc::Sender<Event>,
    peers: BTreeMap<SocketAddr, mpsc::Sender<PeerRequest>>,
    tasks: TaskTracker,
    stop: CancellationToken,
}

impl Outbound {
    pub(super) fn new(
        network: Arc<dyn Network>,
        me: Hello,
        events: mpsc::Sender<Event>,
        stop: CancellationToken,
    ) -> Self {
        Self { network, me, events, peers: BTreeMap::new(), tasks: TaskTracker::new(), stop }
    }

    /// Queues `request`, or drops it if the queue is full.
    pub(super) fn send(&mut self, address: SocketAddr, request: PeerRequest) {
        let Some(requests) = self.peers.get(&address) else { return self.open(address, request) };
        if let Err(mpsc::error::TrySendError::Closed(request)) = requests.try_send(request) {
            self.open(address, request);
        }
    }

    fn open(&mut self, address: SocketAddr, request: PeerRequest) {
        self.peers.retain(|_, requests| !requests.is_closed());
        if self.peers.len() >= MAX_PEERS {
            return;
        }

        let (requests, waiting) = mpsc::channel(MAX_WAITING);
        let peer = Peer {
            network: self.network.clone(),
            me: self.me,
            address,
            requests: waiting,
            events: self.events.clone(),
            connection: None,
            failed: None,
        };

        let stop = self.stop.clone();
        self.tasks.spawn(async move {
            tokio::select! {
                biased;
                () = stop.cancelled() => {}
                () = peer.run() => {}
            }
        });

        if requests.try_send(request).is_ok() {
            self.peers.insert(address, requests);
        }
    }

    /// Closes the connection to `address`: packets that are stuck there would delay later ones.
    pub(super) fn forget(&mut self, address: SocketAddr) {
        self.peers.remove(&address);
    }

    /// Sends all waiting packets, for `limit` at most.
    pub(super) async fn finish(mut self, limit: Duration) {
        self.peers.clear();
        self.tasks.close();
        let _ = timeout(limit, self.tasks.wait()).await;
        self.stop.cancel();
    }
}

struct Peer {
    network: Arc<dyn Network>,
    me: Hello,
    address: SocketAddr,
    requests: mpsc::Receiver<PeerRequest>,
    events: mpsc::Sender<Event>,
    connection: Option<(Connection, Hello)>,
    failed: Option<Instant>,
}

impl Peer {
    /// Ends when it was idle for a while, or its sender is dropped.
    async fn run(mut self) {
        while let Ok(Some(request)) = timeout(IDLE_LIMIT, self.next()).await {
            self.execute(request).await;
        }
    }

    async fn next(&mut self) -> Option<PeerRequest> {
        if let Some((connection, _)) = &mut self.connection {
            tokio::select! {
                biased;
                request = self.requests.recv() => return request,
                // The peer sends nothing on this connection, so a result means that it was closed.
                _ = connection.stream.read_u8() => {}
            }

            self.connection = None;
        }

        self.requests.recv().await
    }

    async fn execute(&mut self, request: PeerRequest) {
        if self.connection.is_none() {
            if self.failed.is_some_and(|at| at.elapsed() < REDIAL_PAUSE) {
                return;
            }

            match timeout(DIAL_LIMIT, dial(&*self.network, self.address, &self.me)).await {
                Ok(Ok(dialled)) => (self.connection, self.failed) = (Some(dialled), None),
                Ok(Err(error)) => return self.set_unreachable(&error.to_string()),
                Err(_) => return self.set_unreachable("no answer in time"),
            }
        }

        let Some((connection, hello)) = &mut self.connection else { return };
        let (target, payload) = match request {
            PeerRequest::Identify => {
                let _ = self.events.try_send(Event::Identified(hello.identity));
                return;
            }
            PeerRequest::Send(target, payload) => (target, payload),
        };

        // Another node may have the address by now.
        if target != hello.identity.node {
            return;
        }

        let packet = Packet { cluster_ref: self.me.cluster_ref, source: self.me.identity.node, target, payload };
        if !matches!(timeout(WRITE_LIMIT, frame::write(connection, &packet)).await, Ok(Ok(()))) {
            self.connection = None;
        }
    }

    fn set_unreachable(&mut self, why: &str) {
        if self.failed.is_none() {
            tracing::debug!(address = %self.address, "cannot gossip with this peer: {why}");
        }
        self.failed = Some(Instant::now());
    }
}

#[derive(Debug, thiserror::Error)]
enum DialError {
    #[error("{0}")]
    Connect(String),
    #[error(transparent)]
    Write(#[from] FrameError),
    #[error("no greeting: {0}")]
    NoGreeting(#[source] FrameError),
    #[error(transparent)]
    Rejected(#[from] ProtocolError),
}

/// Connects to `address` and exchanges greetings.
async fn dial(network: &dyn Network, address: SocketAddr, me: &Hello) -> Result<(Connection, Hello), DialError> {
    let mut connection = network.connect(address).await.map_err(|error| DialError::Connect(network.explain(&error)))?;
    frame::write(&mut connection, me).await?;
    let hello = frame::read_within(&mut connection, MAX_FRAME).await.map_err(DialError::NoGreeting)?;
    me.check_hello(&hello)?;
    Ok((connection, hello))
}
