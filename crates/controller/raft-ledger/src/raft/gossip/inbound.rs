//! Accepts gossip connections and reads their packets.
//!
//! A packet that is invalid, or for another cluster or node, closes its connection. If packets arrive faster than they
//! are handled, some are dropped. Members of two clusters behind one service exchange only greetings, which is how each
//! cluster detects the other.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::event::Event;
use super::options::{GossipMeter, Options};
use super::wire::{Hello, MAX_FRAME, Packet, ProtocolError};
use crate::raft::rpc::frame::{self, FrameError};
use crate::raft::rpc::network::{Acceptor, Connection, Incoming};
use crate::raft::rpc::peer_listener::{AdmissionError, PeerListener};
use crate::raft::rpc::server::Counts;
use domain::bootstrap::SEVERAL_CLUSTERS_REMEDY;
use util::connection_limit::Slot;

/// The maximum number of peers' connections. Each peer opens one.
const MAX_CONNECTIONS: usize = 64;

/// The time for the greeting, which follows the handshake at once.
const HELLO_LIMIT: Duration = Duration::from_secs(2);

/// An idle connection is closed after this time. A member sends a packet every few seconds.
const IDLE_LIMIT: Duration = Duration::from_secs(120);

pub(super) struct Inbound {
    peer_listener: PeerListener,
    me: Hello,
    events: mpsc::Sender<Event>,
    meter: Arc<dyn GossipMeter>,
    counts: Arc<Counts>,
    stop: CancellationToken,
}

/// Why a connection was closed.
#[derive(Debug, thiserror::Error)]
enum ConnectionError {
    #[error(transparent)]
    Frame(#[from] FrameError),
    #[error(transparent)]
    Protocol(#[from] ProtocolError),
}

impl Inbound {
    pub(super) fn new(options: &Options, me: Hello, events: mpsc::Sender<Event>, stop: CancellationToken) -> Arc<Self> {
        let peer_listener = PeerListener::new("gossip", options.network.clone(), MAX_CONNECTIONS);
        let (meter, counts) = (options.meter.clone(), options.counts.clone());
        Arc::new(Self { peer_listener, me, events, meter, counts, stop })
    }

    /// Serves the connections of `acceptor` until `stop`, then releases the port.
    pub(super) async fn run(self: Arc<Self>, mut acceptor: Box<dyn Acceptor>) {
        loop {
            let (incoming, slot) = tokio::select! {
                biased;
                () = self.stop.cancelled() => return,
                accepted = self.peer_listener.accept(&mut *acceptor) => accepted,
            };

            let inbound = self.clone();
            tokio::spawn(async move {
                tokio::select! {
                    biased;
                    () = inbound.stop.cancelled() => {}
                    () = inbound.serve(incoming, slot) => {}
                }
            });
        }
    }

    async fn serve(&self, incoming: Incoming, slot: Slot) {
        let from = incoming.from;
        let (mut connection, slot) = match self.peer_listener.admit(incoming, slot).await {
            Ok(admitted) => admitted,
            // This replica also connects to Raft's port, where it is counted.
            Err(AdmissionError::AnotherSecret) => return,
            Err(refused) => return self.counts.refuse(from, &refused),
        };

        let result = tokio::select! {
            result = self.receive_packets(&mut connection) => result,
            () = slot.evicted() => {
                self.counts.refuse(from, &self.peer_listener.crowded_out(from));
                return;
            }
        };

        match result {
            Ok(())
            | Err(
                ConnectionError::Frame(FrameError::Closed | FrameError::Io(_))
                | ConnectionError::Protocol(ProtocolError::SameNode),
            ) => {}
            Err(ConnectionError::Frame(error)) => {
                self.counts.bad_frames.fetch_add(1, Ordering::Relaxed);
                self.peer_listener.log_refusal(from, error.label(), &error.to_string());
            }
            Err(ConnectionError::Protocol(why @ ProtocolError::OtherCluster(other))) => {
                let own = self.me.cluster_ref.cluster;
                let what = format!(
                    "several Raft groups are behind this service, that peer is in {other} and this replica in {own}; \
                     {SEVERAL_CLUSTERS_REMEDY}"
                );
                self.peer_listener.log_refusal(from, why.label(), &what);
            }
            Err(ConnectionError::Protocol(why @ ProtocolError::OtherEpoch)) => {
                self.meter.met_another_epoch();
                self.peer_listener.log_refusal(from, why.label(), &why.to_string());
            }
            Err(ConnectionError::Protocol(why)) => {
                let is_undecodable = why == ProtocolError::Undecodable;
                let counter = if is_undecodable { &self.counts.bad_frames } else { &self.counts.misdirected };
                counter.fetch_add(1, Ordering::Relaxed);
                self.peer_listener.log_refusal(from, why.label(), &why.to_string());
            }
        }
    }

    async fn receive_packets(&self, connection: &mut Connection) -> Result<(), ConnectionError> {
        let greeting = timeout(HELLO_LIMIT, frame::read_within(connection, MAX_FRAME)).await;
        let hello: Hello = greeting.map_err(|_| FrameError::Closed)??;
        let count_other_cluster = |why: &ProtocolError| {
            if matches!(why, ProtocolError::OtherCluster(_)) {
                self.meter.met_another_cluster(hello.identity.address);
            }
        };

        self.me.check_hello(&hello).inspect_err(count_other_cluster)?;
        self.meter.met_member(hello.identity.address);
        frame::write(connection, &self.me).await?;

        loop {
            let Ok(read) = timeout(IDLE_LIMIT, frame::read_within(connection, MAX_FRAME)).await else { return Ok(()) };
            let packet: Packet = read?;
            self.me.check_packet(&hello, &packet).inspect_err(count_other_cluster)?;
            // If the channel is full, the packet is dropped: SWIM tolerates that.
            let _ = self.events.try_send(Event::Received(packet.payload));
        }
    }
}
