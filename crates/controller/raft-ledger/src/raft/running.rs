//! A node that takes part in a cluster: openraft on a store. Never start two on one store.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use openraft::async_runtime::{Instant as _, WatchReceiver};
use openraft::{Raft, ServerState};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::format::from_log_id;
use super::proposals::{self, Proposals, ProposeError};
use super::rpc::client::Links;
use super::rpc::members::AskError;
use super::rpc::message::{MemberRequest, MemberResponse};
use super::settings::{CAUGHT_UP, Timings, config};
use super::storage::applied::SharedLedger;
use super::storage::log_store::LogStore;
use super::storage::snapshot::SnapshotStore;
use super::storage::state_machine::Machine;
use super::types::{LogId, RaftMetrics, Runtime, StoredMembership, TypeConfig, term_of};
use crate::store::{Batch, Family, Store, StoreError};
use domain::format::Format;
use domain::ids::{ClusterId, Epoch, NodeId, Term};
use domain::ledger::{Command, Reply};
use domain::membership::{Configuration, Member, Progress, alive_within};
use domain::peers::{LogState, NodeState};

/// The key of the record that this node is or was a voter.
const VOTER: &[u8] = b"voter";

/// A leader that was silent for this many leases no longer counts as the leader, even if no other was elected.
/// Heartbeats come several times in each lease.
const SILENT_LEASES: u32 = 4;

/// After this time without a leader, a replica that was a voter reports ready. An election takes less than a second.
const READY_WITHOUT_A_LEADER_AFTER: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Identity {
    pub(super) node: NodeId,
    pub(super) cluster: ClusterId,
    /// How many times the cluster was formed again.
    pub(super) epoch: Epoch,
}

pub(super) struct Running {
    pub(super) raft: Raft<TypeConfig, Machine>,
    pub(super) ledger: SharedLedger,
    pub(super) identity: Identity,
    pub(super) links: Links,
    /// Nodes that have presented themselves. The leader compares them with the configuration.
    pub(super) presented: Mutex<HashMap<NodeId, RunningNode>>,
    /// Notified when the members may have to change.
    pub(super) wake: Notify,
    /// Whether the marker names this cluster. Until then no other node may use this node's configuration.
    pub(super) marked: AtomicBool,
    /// Whether this node is or was a voter: its log may have entries that no other log has.
    pub(super) ever_voter: AtomicBool,
    /// Cancelled when this node is about to stop. It then accepts no leadership, and is not added as a member again.
    pub(super) stops: CancellationToken,
    /// A member that acknowledged something within this time is alive.
    pub(super) alive_within: Duration,
    pub(super) snapshots: SnapshotStore,
    started_at: Instant,
    /// The node that last sent a message as the leader, and when.
    leader_contact: Mutex<Option<(NodeId, Instant)>>,
    /// The last term in which this node led, and since when.
    leads_since: Mutex<Option<(u64, Instant)>>,
    /// The last term in which this node handed over its leadership. No leader has term 0.
    handed_over: AtomicU64,
    proposals: Proposals,
    lease: Duration,
}

#[derive(Clone, Debug)]
pub(super) struct RunningNode {
    pub(super) member: Member,
    pub(super) at: Instant,
    pub(super) intent: Intent,
}

/// What a node is about to do. Each intent includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Intent {
    Stays,
    /// It accepts no leadership. It may come back.
    Stops,
    Leaves,
}

impl Running {
    pub(super) async fn start(
        store: Store,
        links: Links,
        timings: Timings,
        marked: bool,
        stops: CancellationToken,
    ) -> io::Result<Arc<Self>> {
        let ever_voter = was_voter(&store).map_err(io::Error::other)?;
        let identity = Identity { node: links.node, cluster: links.cluster, epoch: links.epoch };
        let config = config(identity.cluster, timings).validate().map_err(io::Error::other)?;
        let (machine, ledger) = Machine::load(store.clone())?;
        let snapshots = machine.snapshots.clone();
        let log = LogStore::new(store);
        log.drop_after_gap().await?;

        let raft = Raft::new(identity.node, Arc::new(config), links.clone(), log, machine);
        let raft = raft.await.map_err(io::Error::other)?;

        Ok(Arc::new(Self {
            raft,
            ledger,
            identity,
            links,
            presented: Mutex::default(),
            wake: Notify::new(),
            marked: AtomicBool::new(marked),
            ever_voter: AtomicBool::new(ever_voter),
            stops,
            alive_within: alive_within(timings.heartbeat),
            snapshots,
            started_at: Instant::now(),
            leader_contact: Mutex::default(),
            leads_since: Mutex::default(),
            handed_over: AtomicU64::new(0),
            proposals: Proposals::new(),
            // Shorter than the time for which followers wait, because clocks differ between machines.
            lease: timings.election_max * 9 / 10,
        }))
    }

    pub(super) fn metrics(&self) -> RaftMetrics {
        self.raft.metrics().borrow_watched().clone()
    }

    /// The term in which this node leads.
    pub(super) fn leads_in(&self) -> Option<Term> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        (metrics.state == ServerState::Leader).then_some(Term(metrics.current_term))
    }

    pub(super) fn is_leader(&self) -> bool {
        self.leads_in().is_some()
    }

    /// From now on another node may be elected at any moment, even if the chosen successor does not take over. For the
    /// rest of `term` openraft accepts no proposals and sends no heartbeats.
    pub(super) fn give_up_lease(&self, term: Term) {
        self.handed_over.store(term.0, Ordering::Relaxed);
    }

    pub(super) fn has_handed_over(&self, term: Term) -> bool {
        self.handed_over.load(Ordering::Relaxed) == term.0
    }

    /// Whether this node leads in `term`, and no other node can have been elected since.
    pub(super) fn holds_lease(&self, term: Term) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        if metrics.state != ServerState::Leader || metrics.current_term != term.0 || self.has_handed_over(term) {
            return false;
        }

        self.is_only_voter(&metrics)
            || metrics.last_quorum_acked.is_some_and(|acked| acked.into_inner().elapsed() < self.lease)
    }

    /// During a change, the old voters count too.
    pub(super) fn is_only_voter(&self, metrics: &RaftMetrics) -> bool {
        metrics.membership_config.membership().voter_ids().all(|voter| voter == self.identity.node)
    }

    /// The leader and its address. Only a leader that was heard recently, or that a majority still answers, counts:
    /// openraft keeps naming a dead leader until another is elected.
    pub(super) fn leader(&self) -> Option<(NodeId, IpAddr)> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let leader = metrics.current_leader?;
        let membership = metrics.membership_config.membership();
        let member = membership.get_node(&leader)?;

        let is_recent = |since: Duration| since < self.lease * SILENT_LEASES;
        let leads = if leader == self.identity.node {
            self.is_only_voter(&metrics)
                || metrics.last_quorum_acked.is_some_and(|acked| is_recent(acked.into_inner().elapsed()))
        } else {
            self.last_contact_with(leader).is_some_and(|at| is_recent(at.elapsed()))
        };
        leads.then_some((leader, member.address))
    }

    /// Records that `source` sent a message that only a leader sends.
    pub(super) fn note_leader_contact(&self, source: NodeId) {
        *self.leader_contact.lock() = Some((source, Instant::now()));
    }

    /// When the leader that openraft names last sent a message.
    pub(super) fn last_leader_contact(&self) -> Option<Instant> {
        let leader = self.raft.metrics().borrow_watched().current_leader?;
        self.last_contact_with(leader)
    }

    /// When `leader` last sent a message, if no other leader has since.
    fn last_contact_with(&self, leader: NodeId) -> Option<Instant> {
        let contact = *self.leader_contact.lock();
        contact.filter(|(node, _)| *node == leader).map(|(_, at)| at)
    }

    /// Whether this node was a voter and has had no leader for a long time since its start.
    pub(super) fn is_waiting_for_voter(&self) -> bool {
        self.ever_voter.load(Ordering::Relaxed)
            && self.last_leader_contact().is_none()
            && self.started_at.elapsed() >= READY_WITHOUT_A_LEADER_AFTER
    }

    /// Commits `command` with this node as the leader.
    pub(super) async fn propose(&self, command: Command) -> Result<Reply, ProposeError> {
        self.proposals.propose(command).await
    }

    pub(super) async fn run_proposals(&self) -> ! {
        self.proposals.run(|batch| proposals::commit(&self.raft, batch)).await
    }

    /// Has the leader commit a fact.
    pub(super) async fn forward(&self, command: Command) -> Result<Reply, AskError> {
        match self.ask_leader(MemberRequest::Forward(command)).await? {
            MemberResponse::Applied(reply) => Ok(reply),
            _ => Err(AskError::Unexpected),
        }
    }

    pub(super) async fn ask_leader(&self, request: MemberRequest) -> Result<MemberResponse, AskError> {
        let leader = self.leader().ok_or(AskError::NoLeader)?;
        self.links.ask(leader, request).await
    }

    /// The cluster's format, as of the last applied entry.
    pub(super) fn format(&self) -> Format {
        self.ledger.read(|applied| applied.ledger.format())
    }

    /// The term of the last applied entry.
    pub(super) fn applied_term(&self) -> Option<Term> {
        self.ledger.read(|applied| applied.log_id.as_ref().map(term_of))
    }

    /// This node's standing in its cluster and the end of its log, for answers to probes.
    pub(super) fn standing(&self) -> (NodeState, Option<LogState>) {
        let Identity { node, cluster, epoch } = self.identity;
        let ever_voter = self.ever_voter.load(Ordering::Relaxed);
        let metrics = self.metrics();
        let last = self.raft.data_metrics().borrow_watched().last_log;
        let log = last.zip(*metrics.membership_config.log_id()).map(|(last, configuration)| LogState {
            last: from_log_id(last),
            configuration: from_log_id(configuration),
        });

        let committed = metrics.committed_membership_config.membership().get_node(&node).is_some();
        let standing = match (self.marked.load(Ordering::Relaxed), committed) {
            (false, _) => NodeState::Initialising,
            (true, true) => NodeState::Member { cluster, epoch, ever_voter, leader: self.leader().is_some() },
            (true, false) => NodeState::Remembers { cluster, epoch, ever_voter },
        };
        (standing, log)
    }

    /// The newest configuration in this node's log, committed or not.
    pub(super) fn configuration(&self) -> Configuration {
        let metrics = self.metrics();
        let membership = metrics.membership_config.membership();
        let halves = membership.get_joint_config();
        Configuration {
            members: membership.nodes().map(|(node, member)| (*node, member.clone())).collect(),
            voters: halves.last().cloned().unwrap_or_default(),
            outgoing: (halves.len() > 1).then(|| halves[0].clone()),
        }
    }

    /// The replication progress of the other members, as the leader knows it.
    pub(super) fn progress(&self) -> BTreeMap<NodeId, Progress> {
        let metrics = self.metrics();
        let Some(matched) = &metrics.replication else { return BTreeMap::new() };
        let last = metrics.last_log_index.unwrap_or(0);

        // No member has been silent for longer than this node leads. A member that never answered is not alive.
        let never = self.leading_for(metrics.current_term).max(self.alive_within);
        let progress = |(node, matched): (&NodeId, &Option<LogId>)| {
            let silent_for = acknowledged(&metrics, *node).unwrap_or(never);
            let caught_up = matched.as_ref().is_some_and(|matched| last.saturating_sub(matched.index()) < CAUGHT_UP);
            (*node, Progress { caught_up, silent_for })
        };
        matched.iter().map(progress).collect()
    }

    /// How long this node has led in `term`. Counted from the first call, which the reconciliation makes at once.
    fn leading_for(&self, term: u64) -> Duration {
        let mut since = self.leads_since.lock();
        let (_, began) = since.filter(|(then, _)| *then == term).unwrap_or_else(|| (term, Instant::now()));
        *since = Some((term, began));
        began.elapsed()
    }

    /// How long no majority has answered this leader. `None` if it is the only voter.
    pub(super) fn without_quorum_for(&self) -> Option<Duration> {
        let (acked, term) = {
            let metrics = self.raft.metrics();
            let metrics = metrics.borrow_watched();
            if self.is_only_voter(&metrics) {
                return None;
            }
            (metrics.last_quorum_acked.map(|acked| acked.into_inner().elapsed()), metrics.current_term)
        };
        Some(acked.unwrap_or_else(|| self.leading_for(term)))
    }

    pub(super) fn update_addresses(&self, configuration: &StoredMembership) {
        let membership = configuration.membership();
        self.links.addresses.keep(|node| membership.get_node(&node).is_some());
        membership.nodes().for_each(|(node, member)| self.links.addresses.set_configured(*node, member.address));
    }

    /// The nodes that have this intent, or a later one in the order of [`Intent`].
    pub(super) fn nodes_with_intent(&self, intent: Intent) -> BTreeSet<NodeId> {
        let presented = self.presented.lock();
        presented.iter().filter(|(_, presented)| presented.intent >= intent).map(|(node, _)| *node).collect()
    }

    /// Records in the store that this node is a voter, before its first vote can matter.
    pub(super) async fn mark_as_voter(&self, store: &Store) -> io::Result<()> {
        let mut batch = Batch::default();
        batch.put(Family::Meta, VOTER, Vec::new());
        store.commit(batch).await.map_err(io::Error::other)?;
        self.ever_voter.store(true, Ordering::Relaxed);
        Ok(())
    }

    /// Stops openraft. After this returns, nothing is written to the store.
    pub(super) async fn stop(&self) {
        self.proposals.close();
        if let Err(error) = self.raft.shutdown().await {
            tracing::warn!(%error, "Raft did not shut down cleanly");
        }
        // openraft does not wait for a snapshot that is being built.
        self.snapshots.close().await;
    }
}

/// Whether the node that owns `store` is or was a voter.
pub(super) fn was_voter(store: &Store) -> Result<bool, StoreError> {
    Ok(store.get(Family::Meta, VOTER)?.is_some())
}

/// The time since `node` last acknowledged a message of this leader.
pub(super) fn acknowledged(metrics: &RaftMetrics, node: NodeId) -> Option<Duration> {
    let at = metrics.heartbeat.as_ref()?.get(&node).copied()??;
    Some(at.into_inner().elapsed())
}

/// Runs `task` with random numbers from `seed`, which openraft uses for election timeouts. All code that starts
/// openraft tasks has to run inside.
pub(super) fn seeded<F: Future>(seed: u64, task: F) -> impl Future<Output = F::Output> {
    Runtime::scope(seed, task)
}
