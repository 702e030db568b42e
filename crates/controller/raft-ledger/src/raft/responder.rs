//! Answers the requests of peers: probes at any time, Raft and member requests only for this node's cluster.
//!
//! A Raft message for another cluster, epoch or node never reaches openraft, and neither does any message before this
//! node is in a cluster: an openraft node without a cluster votes for every candidate.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use openraft::async_runtime::WatchReceiver as _;
use parking_lot::Mutex;
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::format::{LogId, SnapshotMeta, Vote, to_log_id};
use super::ledger::RaftLedger;
use super::queries::Queries;
use super::rpc::message::{Address, MemberRequest, MemberResponse, RaftRequest, RaftResponse, Request, Response};
use super::rpc::server::{Counts, Handler};
use super::running::{Identity, Intent, Running, RunningNode, was_voter};
use super::types::Snapshot;
use crate::store::Store;
use crate::store::marker::Marker;
use domain::bootstrap::{Bootstrap, LocalNode};
use domain::ids::{ClusterId, Epoch, NodeId};
use domain::ledger::Command;
use domain::membership::Member;
use domain::peers::NodeState;

/// The maximum number of remembered nodes: five voters, a few learners, and the nodes that replaced them.
const MAX_PRESENTED: usize = 64;

/// A follower syncs entries before it answers. After this time the leader has given up.
const RAFT_LIMIT: Duration = Duration::from_secs(5);

/// Only the newest lost connection to a leader matters.
pub(super) const MAX_CLOSED_CONNECTIONS: usize = 1;

pub(super) struct Responder {
    /// The node id in the marker, and this node's standing and promises: see [`Bootstrap`].
    state: Mutex<(NodeId, Bootstrap)>,
    ledger: RaftLedger,
    closed_connections: mpsc::Sender<NodeId>,
    pub(super) counts: Arc<Counts>,
    pub(super) queries: Queries,
}

impl Responder {
    pub(super) fn new(
        ledger: RaftLedger,
        closed_connections: mpsc::Sender<NodeId>,
        me: LocalNode,
        standing: NodeState,
    ) -> Arc<Self> {
        let state = (me.node, Bootstrap::new(me, standing, None));
        let (counts, queries) = Default::default();
        Arc::new(Self { state: Mutex::new(state), ledger, closed_connections, counts, queries })
    }

    /// Starts over as `me`.
    pub(super) fn reset(&self, me: LocalNode, standing: NodeState) {
        *self.state.lock() = (me.node, Bootstrap::new(me, standing, None));
    }

    /// Updates this node's standing, then calls `f` with it.
    pub(super) fn with<R>(&self, f: impl FnOnce(&mut Bootstrap) -> R) -> R {
        let mut state = self.state.lock();
        if let Some(running) = self.ledger.running() {
            let (standing, log) = running.standing();
            state.1.set_node_state(standing, log);
        }
        f(&mut state.1)
    }

    /// The running node, if `address` names it; otherwise this node's identity.
    fn find_target(&self, address: &Address) -> Result<Arc<Running>, Misdirected> {
        match self.ledger.running() {
            Some(running) if running.is_target(address) => Ok(running),
            Some(running) => {
                let Identity { node, cluster, epoch } = running.identity;
                Err(Misdirected { node, cluster: Some((cluster, epoch)) })
            }
            None => {
                let (node, bootstrap) = &*self.state.lock();
                Err(Misdirected { node: *node, cluster: bootstrap.node_state().cluster() })
            }
        }
    }

    async fn raft(running: &Running, source: NodeId, request: RaftRequest) -> Response {
        if let RaftRequest::Vote(asked) | RaftRequest::PreVote(asked) = &request
            && let Some(rejection) = running.reject_non_member(source, asked.last_log_id)
        {
            return rejection;
        }
        if matches!(request, RaftRequest::Append(_) | RaftRequest::Transfer(_)) {
            running.note_leader_contact(source);
        }

        respond(Self::pass_to_raft(running, request).await)
    }

    async fn pass_to_raft(running: &Running, request: RaftRequest) -> Result<RaftResponse, RaftFailure> {
        let raft = &running.raft;

        match request {
            RaftRequest::Append(request) => {
                Ok(RaftResponse::Append(raft.append_entries(request.try_into()?).await?.into()))
            }
            RaftRequest::Vote(request) => Ok(RaftResponse::Vote(raft.vote(request.into()).await?.into())),
            RaftRequest::PreVote(request) => Ok(RaftResponse::Vote(raft.pre_vote(request.into()).await?.into())),
            // Other nodes get this message, too: it tells them that the leader gives up its lease.
            RaftRequest::Transfer(request)
                if running.stops.is_cancelled() && request.successor == running.identity.node =>
            {
                Ok(RaftResponse::Transfer(Err("it is about to stop".to_owned())))
            }
            RaftRequest::Transfer(request) => {
                let taken = raft.handle_transfer_leader(request.into()).await?;
                Ok(RaftResponse::Transfer(taken.map_err(|error| error.to_string())))
            }
            RaftRequest::Snapshot { .. } => Err("a snapshot without its bytes".into()),
        }
    }

    async fn install_snapshot(
        running: &Running,
        vote: Vote,
        meta: SnapshotMeta,
        data: Vec<u8>,
    ) -> Result<RaftResponse, RaftFailure> {
        let snapshot = Snapshot { meta: meta.try_into()?, snapshot: data };
        let response = running.raft.install_full_snapshot(vote.into(), snapshot).await?;

        Ok(RaftResponse::Snapshot(response.vote.into()))
    }

    async fn member(&self, running: &Running, source: NodeId, request: MemberRequest) -> MemberResponse {
        if !running.is_leader() {
            return MemberResponse::NotLeader(running.leader());
        }

        match request {
            MemberRequest::Present(member) => {
                running.add_presented(source, member);
                MemberResponse::Done
            }
            MemberRequest::Leave => match running.may_leave(source) {
                true => MemberResponse::Done,
                false => MemberResponse::Later,
            },
            MemberRequest::Stops => {
                running.note_intent(source, Intent::Stops);
                MemberResponse::Done
            }
            // Every member may forward a fact. All other commands must come from the leader itself.
            MemberRequest::Forward(command @ Command::Outcome(_)) => match running.propose(command).await {
                Ok(reply) => MemberResponse::Applied(reply),
                Err(_) => MemberResponse::NotLeader(running.leader()),
            },
            MemberRequest::Forward(_) => MemberResponse::NotLeader(None),
            MemberRequest::Query(text) => MemberResponse::Answer(self.queries.answer(text).await.map_err(Into::into)),
        }
    }
}

/// The sender only gets its text.
type RaftFailure = Box<dyn std::error::Error + Send + Sync>;

fn respond(result: Result<RaftResponse, RaftFailure>) -> Response {
    match result {
        Ok(response) => Response::Raft(Box::new(response)),
        Err(error) => Response::Unable(error.to_string()),
    }
}

/// A frame was for another node. Names this one.
struct Misdirected {
    node: NodeId,
    cluster: Option<(ClusterId, Epoch)>,
}

impl From<Misdirected> for Response {
    fn from(Misdirected { node, cluster }: Misdirected) -> Self {
        Self::Misdirected { node, cluster }
    }
}

#[async_trait]
impl Handler for Responder {
    async fn answer(&self, request: Request) -> Response {
        match request {
            Request::Probe(probe) => Response::Probe(self.with(|bootstrap| bootstrap.answer(&probe))),
            Request::Raft(address, request) => match self.find_target(&address) {
                Ok(running) => {
                    let answered = Self::raft(&running, address.source, request);
                    let late = || Response::Unable("it took too long".into());
                    tokio::time::timeout(RAFT_LIMIT, answered).await.unwrap_or_else(|_| late())
                }
                Err(misdirected) => Response::from(misdirected),
            },
            Request::Member(address, request) => match self.find_target(&address) {
                Ok(running) => Response::Member(self.member(&running, address.source, request).await),
                Err(misdirected) => misdirected.into(),
            },
        }
    }

    async fn install(&self, address: Address, vote: Vote, meta: SnapshotMeta, data: Vec<u8>) -> Response {
        let running = match self.find_target(&address) {
            Ok(running) => running,
            Err(misdirected) => return misdirected.into(),
        };
        running.note_leader_contact(address.source);
        respond(Self::install_snapshot(&running, vote, meta, data).await)
    }

    fn connection_closed(&self, source: NodeId) {
        let leads = self.ledger.running().and_then(|running| running.leader()).is_some_and(|(node, _)| node == source);
        if leads {
            // A full channel means that another lost connection is being handled.
            let _ = self.closed_connections.try_send(source);
        }
    }
}

impl Running {
    fn is_target(&self, address: &Address) -> bool {
        let mine = self.identity;
        address.cluster == mine.cluster && address.epoch == mine.epoch && address.target == mine.node
    }

    /// Rejects a candidate that is not in this node's configuration. But a candidate with a longer log may know a newer
    /// configuration, and need this node's vote for a majority: then openraft decides.
    fn reject_non_member(&self, source: NodeId, last: Option<LogId>) -> Option<Response> {
        let metrics = self.metrics();
        let membership = metrics.membership_config.membership();
        let known = membership.nodes().next().is_none() || membership.get_node(&source).is_some();
        let has_longer_log = last.map(to_log_id) > self.raft.data_metrics().borrow_watched().last_log;
        (!known && !has_longer_log).then(|| Response::NotMember {
            cluster: self.identity.cluster,
            committed: metrics.cluster_committed.map_or(0, |log_id| log_id.index()),
        })
    }

    pub(super) fn add_presented(&self, node: NodeId, member: Member) {
        // Update the address at once: the majority that commits it may need this node.
        self.links.addresses.set_current(node, member.address);

        let mut presented = self.presented.lock();
        if presented.len() >= MAX_PRESENTED && !presented.contains_key(&node) {
            let oldest = presented.iter().min_by_key(|(_, presented)| presented.at).map(|(node, _)| *node);
            oldest.map(|node| presented.remove(&node));
        }

        presented.insert(node, RunningNode { member, at: Instant::now(), intent: Intent::Stays });
        drop(presented);
        self.wake.notify_one();
    }

    /// Records what `node` is about to do. Returns its previous intent, or `None` for an unknown node.
    pub(super) fn note_intent(&self, node: NodeId, intent: Intent) -> Option<Intent> {
        let member = self.metrics().membership_config.membership().get_node(&node).cloned();
        let mut presented = self.presented.lock();
        let at = Instant::now();
        if let Some(member) = member {
            presented.entry(node).or_insert(RunningNode { member, at, intent: Intent::Stays });
        }

        let known = presented.get_mut(&node)?;
        let before = known.intent;
        (known.at, known.intent) = (at, before.max(intent));
        drop(presented);
        self.wake.notify_one();
        Some(before)
    }
}

/// This node's standing according to its storage. Peers may probe it before Raft has read the log, and a voter must not
/// look like a node that never was one.
pub(super) fn stored_standing(marker: &Marker, store: &Store) -> NodeState {
    let Some((cluster, epoch)) = marker.cluster else { return NodeState::Uninitialised };
    // If this cannot be read, Raft cannot start either.
    let ever_voter = was_voter(store).unwrap_or(true);
    NodeState::Remembers { cluster, epoch, ever_voter }
}
