//! The client of a peer's port, with one request at a time on a connection, and Raft's network on top of it.
//!
//! After a timeout the answer may still arrive, so that connection is never used again.

use std::collections::{BTreeMap, HashMap};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable};
use openraft::network::{Backoff, RPCOption, RPCTypes, RaftNetworkFactory, v2::RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse, VoteRequest,
    VoteResponse,
};
use openraft::{AnyError, OptionalSend};
use parking_lot::Mutex;
use tokio::time::{Instant, timeout};
use tokio_util::task::AbortOnDropHandle;

use super::frame::{self, FrameError};
use super::message::{Address, RaftRequest, RaftResponse, Request, Response};
use super::network::{Connection, Network};
use crate::raft::settings::SNAPSHOT_LIMIT;
use crate::raft::types::{Snapshot, TypeConfig, Vote};
use domain::ids::{ClusterId, Epoch, NodeId};
use domain::membership::Member;
use util::causes::with_causes;

/// The size of a snapshot piece in a frame.
pub(super) const PIECE_BYTES: usize = 1 << 20;

/// For a connection and its handshake, which take milliseconds on an idle network.
const DIAL_LIMIT: Duration = Duration::from_secs(1);

/// The peer syncs entries before it acknowledges them, and a slow disk does not mean that it is dead.
const APPEND_LIMIT: Duration = Duration::from_secs(1);

/// The wait before an unreachable peer is tried again. Short, so that a restarted peer soon hears its leader.
const RETRY: Duration = Duration::from_millis(100);

/// The peer closes a connection that was idle for longer.
const IDLE: Duration = Duration::from_secs(90);

/// Why a request has no answer.
#[derive(Debug, thiserror::Error)]
pub enum CallError {
    /// The connection or its handshake failed.
    #[error("{0} cannot be reached")]
    Connect(SocketAddr, #[source] io::Error),
    /// The connection broke, or the answer is not a valid frame.
    #[error("{0} gave no answer")]
    Frame(SocketAddr, #[source] FrameError),
    #[error("{0} did not answer in time")]
    Late(SocketAddr),
}

/// A connection to one address, opened when needed.
pub struct Link {
    network: Arc<dyn Network>,
    address: SocketAddr,
    connection: Option<Connection>,
    /// The time of the last answer, or of the connection.
    used: Instant,
    /// A pending connection. It continues after its request has timed out: on a busy machine a handshake can take
    /// longer than a heartbeat may, and would never complete.
    dialling: Option<AbortOnDropHandle<io::Result<Connection>>>,
}

impl Link {
    pub fn new(network: Arc<dyn Network>, address: SocketAddr) -> Self {
        Self { network, address, connection: None, used: Instant::now(), dialling: None }
    }

    /// Sends `request` and waits at most `limit` for the answer. After an error the peer may still have handled it.
    pub async fn call(&mut self, request: &Request, limit: Duration) -> Result<Response, CallError> {
        let address = self.address;
        timeout(limit, self.exchange(request, &[])).await.unwrap_or(Err(CallError::Late(address)))
    }

    /// Puts the connection back only after a complete answer, so a cancelled call leaves none.
    async fn exchange(&mut self, request: &Request, pieces: &[u8]) -> Result<Response, CallError> {
        let fresh = self.connection.is_none();
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => self.dial().await?,
        };

        let mut answered = ask(&mut connection, request, pieces).await;
        // The peer may have closed an idle connection because it restarted. Try a new one.
        if matches!(answered, Err(FrameError::Closed | FrameError::Truncated | FrameError::Io(_))) && !fresh {
            connection = self.dial().await?;
            answered = ask(&mut connection, request, pieces).await;
        }

        let response = answered.map_err(|error| CallError::Frame(self.address, error))?;
        if !matches!(response, Response::Misdirected { .. } | Response::NotMember { .. }) {
            self.connection = Some(connection);
            self.used = Instant::now();
        }

        Ok(response)
    }

    /// Connects, unless there is a usable connection. A later request reports errors.
    async fn prepare(&mut self) {
        if self.connection.is_none() || self.used.elapsed() >= IDLE {
            self.connection = self.dial().await.ok();
            self.used = Instant::now();
        }
    }

    async fn dial(&mut self) -> Result<Connection, CallError> {
        let (network, address) = (self.network.clone(), self.address);
        let dialling = self.dialling.get_or_insert_with(|| {
            AbortOnDropHandle::new(tokio::spawn(async move {
                let late = || io::Error::from(io::ErrorKind::TimedOut);
                timeout(DIAL_LIMIT, network.connect(address)).await.unwrap_or_else(|_| Err(late()))
            }))
        });
        let dialled = dialling.await;

        self.dialling = None;
        dialled.map_err(io::Error::other).flatten().map_err(|error| CallError::Connect(address, error))
    }
}

async fn ask(connection: &mut Connection, request: &Request, pieces: &[u8]) -> Result<Response, FrameError> {
    frame::write(connection, request).await?;
    for piece in pieces.chunks(PIECE_BYTES) {
        frame::write_bytes(connection, piece).await?;
    }

    frame::read(connection).await
}

/// Creates Raft's links to members.
#[derive(Clone)]
pub struct Links {
    pub network: Arc<dyn Network>,
    pub node: NodeId,
    pub cluster: ClusterId,
    /// How many times the cluster was formed again.
    pub epoch: Epoch,
    /// All members listen on the same port.
    pub port: u16,
    /// openraft allows a heartbeat only its interval, and the round trip to a distant node may take longer.
    pub heartbeat_limit: Duration,
    pub addresses: MemberAddresses,
    /// One link to each member, for votes and transfers of the leadership.
    pub election_links: ElectionLinks,
}

/// The members' current addresses, which are looked up before each request: openraft keeps its client of a member even
/// if the address changes.
///
/// The configuration is not enough. With persistent storage a member can come back in another pod at another address.
/// If a majority has moved, no leader could be elected to commit the new addresses.
#[derive(Clone, Default)]
pub struct MemberAddresses(Arc<Mutex<BTreeMap<NodeId, MemberAddress>>>);

#[derive(Clone, Copy)]
struct MemberAddress {
    configured: IpAddr,
    /// The address where the node answered last, if it differs.
    current: IpAddr,
}

impl MemberAddresses {
    /// Sets the address of `node` in the configuration.
    pub fn set_configured(&self, node: NodeId, address: IpAddr) {
        let mut addresses = self.0.lock();
        if addresses.get(&node).is_none_or(|entry| entry.configured != address) {
            addresses.insert(node, MemberAddress { configured: address, current: address });
        }
    }

    /// Sets the address where `node` has answered, or that it has sent.
    pub fn set_current(&self, node: NodeId, address: IpAddr) {
        if let Some(entry) = self.0.lock().get_mut(&node) {
            entry.current = address;
        }
    }

    /// Removes nodes that are no longer members.
    pub fn keep(&self, is_member: impl Fn(NodeId) -> bool) {
        self.0.lock().retain(|node, _| is_member(*node));
    }

    /// The current address of `node`, if it is a member.
    pub fn of(&self, node: NodeId) -> Option<IpAddr> {
        self.0.lock().get(&node).map(|entry| entry.current)
    }
}

/// The links that elections use. openraft creates a new client for each vote. With its own connection, each election
/// would start with handshakes, which on a busy machine take longer than a vote may: no leader would ever be elected.
#[derive(Clone, Default)]
pub struct ElectionLinks(Arc<Mutex<HashMap<SocketAddr, SharedLink>>>);

type SharedLink = Arc<tokio::sync::Mutex<Link>>;

impl ElectionLinks {
    fn link(&self, network: &Arc<dyn Network>, address: SocketAddr) -> SharedLink {
        let mut links = self.0.lock();
        let new = || Arc::new(tokio::sync::Mutex::new(Link::new(network.clone(), address)));
        links.entry(address).or_insert_with(new).clone()
    }

    /// Keeps only the links to `addresses`, and connects them.
    pub async fn keep(&self, network: &Arc<dyn Network>, addresses: &[SocketAddr]) {
        self.0.lock().retain(|address, _| addresses.contains(address));
        let links = addresses.iter().map(|address| self.link(network, *address));
        let dialled = links.map(|link| async move {
            // A locked link is in use, so it is connected or connecting.
            if let Ok(mut link) = link.try_lock() {
                link.prepare().await;
            }
        });
        futures::future::join_all(dialled).await;
    }
}

impl RaftNetworkFactory<TypeConfig> for Links {
    type Network = MemberLink;

    async fn new_client(&mut self, target: NodeId, member: &Member) -> MemberLink {
        self.addresses.set_configured(target, member.address);
        let address = SocketAddr::new(member.address, self.port);
        MemberLink {
            links: self.clone(),
            link: Link::new(self.network.clone(), address),
            address: Address { cluster: self.cluster, epoch: self.epoch, source: self.node, target },
        }
    }
}

/// Raft's link to one member.
pub struct MemberLink {
    links: Links,
    link: Link,
    address: Address,
}

impl MemberLink {
    async fn call(&mut self, request: RaftRequest, kind: RPCTypes, ttl: Duration) -> Result<RaftResponse, RpcError> {
        self.update_address();
        let request = Request::Raft(self.address, request);
        let answer = self.link.call(&request, ttl).await;
        self.decode(answer, kind, ttl)
    }

    /// Uses the member's current address.
    fn update_address(&mut self) {
        let Some(ip) = self.links.addresses.of(self.address.target) else { return };
        let address = SocketAddr::new(ip, self.links.port);
        if address != self.link.address {
            self.link = Link::new(self.links.network.clone(), address);
        }
    }

    /// Like [`MemberLink::call`], over the election link, which outlives this client.
    async fn elect(&mut self, request: RaftRequest, kind: RPCTypes, ttl: Duration) -> Result<RaftResponse, RpcError> {
        self.update_address();
        let request = Request::Raft(self.address, request);
        let election = self.links.election_links.link(&self.links.network, self.link.address);
        let asked = async { election.lock().await.exchange(&request, &[]).await };
        let answer = timeout(ttl, asked).await.unwrap_or(Err(CallError::Late(self.link.address)));
        self.decode(answer, kind, ttl)
    }

    fn decode(
        &self,
        answer: Result<Response, CallError>,
        kind: RPCTypes,
        ttl: Duration,
    ) -> Result<RaftResponse, RpcError> {
        let text = |text: String| AnyError::error(text);
        match answer {
            Ok(Response::Raft(response)) => Ok(*response),
            Ok(Response::NotMember { .. }) => {
                Err(Unreachable::new(&text("this node is not a member for that peer".into())).into())
            }
            Ok(Response::Misdirected { node, .. }) => {
                Err(Unreachable::new(&text(format!("its address belongs to node {node}"))).into())
            }
            Ok(Response::Unable(why)) => Err(NetworkError::new(&text(why)).into()),
            Ok(_) => Err(unexpected().into()),
            Err(CallError::Late(_)) => {
                Err(Timeout { action: kind, id: self.address.source, target: self.address.target, timeout: ttl }.into())
            }
            Err(error @ CallError::Connect(..)) => Err(Unreachable::new(&text(with_causes(&error))).into()),
            Err(error) => Err(NetworkError::new(&text(with_causes(&error))).into()),
        }
    }
}

fn unexpected() -> NetworkError<TypeConfig> {
    NetworkError::new(&AnyError::error("the answer does not match the request"))
}

type RpcError = RPCError<TypeConfig>;

impl RaftNetworkV2<TypeConfig> for MemberLink {
    type SnapshotData = Vec<u8>;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, RpcError> {
        let limit = if rpc.entries.is_empty() { self.links.heartbeat_limit } else { APPEND_LIMIT };
        let previous = rpc.prev_log_id;
        let last = rpc.last_log_id();

        match self.call(RaftRequest::Append(rpc.into()), RPCTypes::AppendEntries, limit).await? {
            RaftResponse::Append(response) => response.into_result(previous, last).ok_or_else(|| unexpected().into()),
            _ => Err(unexpected().into()),
        }
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        match self.elect(RaftRequest::Vote(rpc.into()), RPCTypes::Vote, option.hard_ttl()).await? {
            RaftResponse::Vote(response) => Ok(response.into()),
            _ => Err(unexpected().into()),
        }
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        match self.elect(RaftRequest::PreVote(rpc.into()), RPCTypes::Vote, option.hard_ttl()).await? {
            RaftResponse::Vote(response) => Ok(response.into()),
            _ => Err(unexpected().into()),
        }
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        self.update_address();

        let bytes = snapshot.snapshot.len() as u64;
        let request = RaftRequest::Snapshot { vote: vote.into(), meta: (&snapshot.meta).into(), bytes };
        let request = Request::Raft(self.address, request);
        let address = self.link.address;
        let answer = tokio::select! {
            closed = cancel => return Err(closed.into()),
            answer = timeout(SNAPSHOT_LIMIT, self.link.exchange(&request, &snapshot.snapshot)) => answer,
        };

        let answer = answer.unwrap_or(Err(CallError::Late(address)));
        match self.decode(answer, RPCTypes::InstallSnapshot, SNAPSHOT_LIMIT) {
            Ok(RaftResponse::Snapshot(vote)) => Ok(SnapshotResponse::new(vote.into())),
            Ok(_) => Err(unexpected().into()),
            Err(RPCError::Timeout(late)) => Err(late.into()),
            Err(RPCError::Unreachable(error)) => Err(error.into()),
            Err(error) => Err(NetworkError::new(&AnyError::error(error)).into()),
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RpcError> {
        match self.elect(RaftRequest::Transfer(request.into()), RPCTypes::TransferLeader, option.hard_ttl()).await? {
            RaftResponse::Transfer(Ok(())) => Ok(Ok(())),
            RaftResponse::Transfer(Err(why)) => Err(NetworkError::new(&AnyError::error(why)).into()),
            _ => Err(unexpected().into()),
        }
    }

    fn backoff(&self) -> Option<Backoff> {
        Some(Backoff::new(std::iter::repeat(RETRY)))
    }
}
