//! The server of the peers' port. It limits the number of peers and their time; [`PeerListener`] handles other clients.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use parking_lot::Mutex;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::client::PIECE_BYTES;
use super::frame::{self, FrameError};
use super::message::{Address, RaftRequest, Request, Response};
use super::network::{Acceptor, Connection, Incoming, Network};
use super::peer_listener::{AdmissionError, PeerListener};
use crate::raft::format::{SnapshotMeta, Vote};
use crate::raft::peer_labels::PeerLabels;
use crate::raft::storage::snapshot;
use domain::ids::NodeId;
use util::connection_limit::Slot;

/// The maximum number of peers' connections: five voters and a few learners have three or four each.
const MAX_CONNECTIONS: usize = 128;

/// The time for the next piece of a snapshot.
const PIECE_LIMIT: Duration = Duration::from_secs(10);

/// An idle connection is closed after this time. Heartbeats come many times a second, but followers rarely use their
/// links to each other.
const IDLE_LIMIT: Duration = Duration::from_secs(120);

#[async_trait]
pub trait Handler: Send + Sync + 'static {
    async fn answer(&self, request: Request) -> Response;

    async fn install(&self, address: Address, vote: Vote, meta: SnapshotMeta, data: Vec<u8>) -> Response;

    /// A connection on which `source` sent Raft requests was closed.
    fn connection_closed(&self, source: NodeId);
}

/// Counters of refused connections and frames.
#[derive(Debug, Default)]
pub struct Counts {
    pub strangers: AtomicU64,
    /// Failed handshakes of replicas with another secret or other certificates.
    pub other_secrets: AtomicU64,
    /// `other_secrets` for each peer, by its metric label.
    by_peer: Mutex<(PeerLabels, BTreeMap<String, u64>)>,
    pub crowded_out: AtomicU64,
    /// Invalid frames.
    pub bad_frames: AtomicU64,
    /// Frames for another cluster, epoch or node.
    pub misdirected: AtomicU64,
    /// Frames of nodes that are not members.
    pub not_members: AtomicU64,
}

impl Counts {
    pub fn refuse(&self, from: IpAddr, refused: &AdmissionError) {
        let counter = match refused {
            AdmissionError::Stranger => &self.strangers,
            AdmissionError::AnotherSecret => &self.other_secrets,
            AdmissionError::CrowdedOut => &self.crowded_out,
        };
        counter.fetch_add(1, Ordering::Relaxed);

        if matches!(refused, AdmissionError::AnotherSecret) {
            let (labels, counted) = &mut *self.by_peer.lock();
            *counted.entry(labels.of(from)).or_default() += 1;
        }
    }

    /// All counters with their metric labels.
    pub fn by_cause(&self) -> [(&'static str, u64); 6] {
        [
            ("stranger", &self.strangers),
            ("another_secret", &self.other_secrets),
            ("crowded_out", &self.crowded_out),
            ("bad_frame", &self.bad_frames),
            ("misdirected", &self.misdirected),
            ("not_member", &self.not_members),
        ]
        .map(|(cause, count)| (cause, count.load(Ordering::Relaxed)))
    }

    pub fn other_secrets_by_peer(&self) -> BTreeMap<String, u64> {
        self.by_peer.lock().1.clone()
    }
}

pub struct Server {
    peer_listener: PeerListener,
    handler: Arc<dyn Handler>,
    counts: Arc<Counts>,
    stop: CancellationToken,
}

impl Server {
    pub fn new(
        network: Arc<dyn Network>,
        handler: Arc<dyn Handler>,
        counts: Arc<Counts>,
        stop: CancellationToken,
    ) -> Arc<Self> {
        let peer_listener = PeerListener::new("peers'", network, MAX_CONNECTIONS);
        Arc::new(Self { peer_listener, handler, counts, stop })
    }

    /// Serves the connections of `acceptor` until `stop`.
    pub async fn run(self: Arc<Self>, mut acceptor: Box<dyn Acceptor>) {
        loop {
            let (incoming, slot) = tokio::select! {
                () = self.stop.cancelled() => return,
                accepted = self.peer_listener.accept(&mut *acceptor) => accepted,
            };

            let server = self.clone();
            tokio::spawn(async move {
                tokio::select! {
                    () = server.stop.cancelled() => {}
                    () = server.serve(incoming, slot) => {}
                }
            });
        }
    }

    async fn serve(&self, incoming: Incoming, slot: Slot) {
        let from = incoming.from;
        let (mut connection, slot) = match self.peer_listener.admit(incoming, slot).await {
            Ok(admitted) => admitted,
            Err(refused) => return self.counts.refuse(from, &refused),
        };

        let mut raft_source = None;
        let result = tokio::select! {
            result = self.answer_requests(from, &mut connection, &mut raft_source) => result,
            () = slot.evicted() => {
                self.counts.refuse(from, &self.peer_listener.crowded_out(from));
                Ok(())
            }
        };

        if let Err(error) = result
            && !matches!(error, FrameError::Closed | FrameError::Io(_))
        {
            self.counts.bad_frames.fetch_add(1, Ordering::Relaxed);
            self.peer_listener.log_refusal(from, error.label(), &error.to_string());
        }

        drop(connection);
        if let Some(source) = raft_source {
            self.handler.connection_closed(source);
        }
    }

    async fn answer_requests(
        &self,
        from: IpAddr,
        connection: &mut Connection,
        raft_source: &mut Option<NodeId>,
    ) -> Result<(), FrameError> {
        loop {
            let Ok(request) = timeout(IDLE_LIMIT, frame::read(connection)).await else { return Ok(()) };
            let request: Request = request?;
            if let Request::Raft(address, _) = &request {
                *raft_source = Some(address.source);
            }

            let response = match request {
                Request::Raft(address, RaftRequest::Snapshot { vote, meta, bytes }) => {
                    let data = read_pieces(connection, bytes).await?;
                    self.handler.install(address, vote, meta, data).await
                }
                request => self.handler.answer(request).await,
            };
            frame::write(connection, &response).await?;

            match response {
                Response::Misdirected { .. } => {
                    self.counts.misdirected.fetch_add(1, Ordering::Relaxed);
                    self.peer_listener.log_refusal(
                        from,
                        "misdirected",
                        "a frame for another Raft group, epoch or node",
                    );
                    return Ok(());
                }
                Response::NotMember { .. } => {
                    self.counts.not_members.fetch_add(1, Ordering::Relaxed);
                    self.peer_listener.log_refusal(
                        from,
                        "not_member",
                        "a frame of a node that is not a member of this Raft group",
                    );

                    return Ok(());
                }
                _ => {}
            }
        }
    }
}

async fn read_pieces(connection: &mut Connection, bytes: u64) -> Result<Vec<u8>, FrameError> {
    let total = usize::try_from(bytes).ok().filter(|total| *total <= snapshot::MAX_BYTES);
    let total = total.ok_or(FrameError::Oversized(usize::try_from(bytes).unwrap_or(usize::MAX)))?;

    // Memory grows with the received data, not with the announced size.
    let mut data = Vec::new();
    while data.len() < total {
        let piece = timeout(PIECE_LIMIT, frame::read_bytes(connection)).await.map_err(|_| FrameError::Closed)??;
        if piece.is_empty() || piece.len() > PIECE_BYTES || data.len() + piece.len() > total {
            return Err(FrameError::Oversized(piece.len()));
        }
        data.extend(piece);
    }

    Ok(data)
}
