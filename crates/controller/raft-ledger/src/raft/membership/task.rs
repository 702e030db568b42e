//! Keeps this node a member: it presents itself to the leader, and probes its peers if there is no leader.
//!
//! This one serial task runs all probe rounds while Raft runs. `domain::bootstrap` and `domain::quorum` decide.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};

use super::recover_request::{PendingRecovery, RecoverError, RecoverRequest};
use super::rounds::{PeriodicLog, RoundResult, Rounds};
use crate::raft::ports::{Directory, unlisted_members};
use crate::raft::rpc::message::{MemberRequest, MemberResponse};
use crate::raft::running::{Identity, Running};
use domain::bootstrap::Decision;
use domain::ids::{Epoch, NodeId, PodUid};
use domain::membership::{Member, Progress};
use domain::peers::{Answer, Listed, ProbeResult};
use domain::quorum::{self, Recovery, Verdict};

/// How often a member presents itself to the leader: a third of the time for which the leader remembers it.
const PRESENT_EVERY: Duration = Duration::from_secs(10);

/// The same for a node that is not a member yet, or whose address the leader may not know.
const PRESENT_EVERY_URGENT: Duration = Duration::from_millis(500);

/// An election takes half a second. Without a leader for longer, a node probes its peers.
const LOST_AFTER: Duration = Duration::from_secs(2);

/// The interval of probe rounds while there is no leader.
const ROUND_EVERY: Duration = Duration::from_secs(1);

/// Logged when a node of an old epoch starts over.
const NEW_EPOCH: &str = "the Raft group was formed again without this node: joining it as a new node";

/// Why a node stops taking part in its cluster.
pub(crate) enum ExitReason {
    /// The remembered cluster no longer exists: this node starts over as a new one.
    StartOver,
    /// This node is the survivor that forms the cluster again. Set if an operator waits for it.
    Reform(Option<PendingRecovery>),
}

pub(crate) struct MembershipTask {
    pub(crate) running: Arc<Running>,
    pub(crate) rounds: Rounds,
    pub(crate) directory: Arc<dyn Directory>,
    pub(crate) uid: PodUid,
    pub(crate) bound_to_pod: bool,
    /// This node as a member, from the newest list of peers.
    pub(crate) myself: Option<Member>,
    /// What is missing for this cluster to recover from a lost quorum.
    pub(crate) missing: PeriodicLog,
}

impl MembershipTask {
    /// Runs until this node has to leave its cluster.
    pub(crate) async fn run(mut self, recoveries: &mut mpsc::Receiver<RecoverRequest>) -> ExitReason {
        let mut changed = self.directory.changed();
        let mut metrics = self.running.raft.server_metrics();

        let mut leaderless_since: Option<Instant> = None;
        let mut leader_seen = None;
        let stopping = self.running.stops.clone();

        loop {
            let stops = stopping.is_cancelled();
            if self.myself.is_none() || changed.has_changed().unwrap_or(false) {
                changed.mark_unchanged();
                self.update_own_address().await;
            }

            let leader = self.running.leader().map(|(node, _)| node);
            let mut wait = PRESENT_EVERY_URGENT;
            if leader.is_some() {
                if leaderless_since.take().is_some() {
                    self.directory.urgent(false);
                }
                if self.present_to_leader().await && self.is_configured() {
                    wait = PRESENT_EVERY;
                }
                if self.leads_old_epoch().await {
                    return ExitReason::StartOver;
                }
            } else if leaderless_since.get_or_insert_with(Instant::now).elapsed() >= LOST_AFTER
                || self.address_changed()
            {
                if let Some(end) = self.probe_peers().await {
                    return end;
                }
                wait = ROUND_EVERY;
            }

            leader_seen = leader.or(leader_seen);
            let until = Instant::now() + wait;
            loop {
                tokio::select! {
                    // The metrics do not change when the leader loses its quorum.
                    () = sleep_until(until.min(Instant::now() + ROUND_EVERY)) => {
                        if Instant::now() >= until || self.running.leader().is_none() { break; }
                    }
                    Ok(()) = changed.changed() => { changed.mark_changed(); break; }
                    () = stopping.cancelled(), if !stops => break,
                    // The metrics also change for other reasons. Only a new leader matters here.
                    seen = metrics.changed() => {
                        let leader = self.running.leader().map(|(node, _)| node);
                        let has_new_leader = leader.is_some() && leader != leader_seen;
                        if has_new_leader || seen.is_err() { break; }
                    }
                    Some(request) = recoveries.recv() => {
                        if let Some(end) = self.recover(request).await { return end; }
                        break;
                    }
                }
            }
        }
    }

    /// Updates this node's own address from a new list of peers.
    async fn update_own_address(&mut self) {
        if let Ok(listed) = self.directory.listed().await {
            self.set_own_address(&listed);
        }
    }

    fn set_own_address(&mut self, listed: &[Listed]) {
        if let Some(mine) = listed.iter().find(|peer| peer.uid == self.uid) {
            let (address, pod) = (mine.address, mine.uid.clone());
            self.myself = Some(Member { address, pod, bound_to_pod: self.bound_to_pod });
        }
    }

    /// Whether the committed configuration has this node at its present address.
    fn is_configured(&self) -> bool {
        let metrics = self.running.metrics();
        let known = metrics.committed_membership_config.membership().get_node(&self.running.identity.node).cloned();
        known.is_some() && known == self.myself
    }

    /// Whether the configuration has this node at an old address. The leader cannot reach it there.
    fn address_changed(&self) -> bool {
        let known = self.running.configuration().members.remove(&self.running.identity.node);
        known.zip(self.myself.as_ref()).is_some_and(|(known, own)| known.address != own.address)
    }

    /// Tells the leader this node's address, or that it is stopping. Returns whether the leader knows.
    async fn present_to_leader(&self) -> bool {
        let stops = self.running.stops.is_cancelled();
        let Some(member) = self.myself.clone() else { return false };
        if self.running.is_leader() {
            if !stops {
                self.running.add_presented(self.running.identity.node, member);
            }
            return true;
        }

        let request = if stops { MemberRequest::Stops } else { MemberRequest::Present(member) };
        self.running.ask_leader(request).await.is_ok_and(|response| matches!(response, MemberResponse::Done))
    }

    /// Runs one probe round. Notes the addresses where members answer: all pods may have been replaced.
    async fn round(&mut self) -> Option<RoundResult> {
        let found = self.rounds.run_round().await?;
        let mine = Some((self.running.identity.cluster, self.running.identity.epoch));
        for peer in &found.listed {
            if let Some(ProbeResult::Answer(answer)) = found.heard.get(&peer.uid)
                && answer.node_state.cluster() == mine
            {
                self.running.links.addresses.set_current(answer.node, peer.address);
            }
        }

        Some(found)
    }

    /// Whether this node leads a majority of an old epoch, because the cluster was formed again without it.
    ///
    /// The survivor of the new epoch is still a member here and does not answer, so a round is needed only if a member
    /// is silent. After this node has gone, the others find out in the same way.
    async fn leads_old_epoch(&mut self) -> bool {
        let Identity { node, cluster, epoch } = self.running.identity;
        let alive_within = self.running.alive_within;
        let is_silent = |(member, seen): (&NodeId, &Progress)| *member != node && seen.silent_for >= alive_within;
        if !self.running.progress().iter().any(is_silent) {
            return false;
        }

        let is_old =
            self.round().await.is_some_and(|found| quorum::has_leader_in_later_epoch(cluster, epoch, &found.heard));
        if is_old {
            tracing::warn!("{NEW_EPOCH}");
        }

        is_old
    }

    /// Probes the peers because there is no leader.
    async fn probe_peers(&mut self) -> Option<ExitReason> {
        self.directory.urgent(true);
        let mut found = self.round().await?;
        self.set_own_address(&found.listed);

        match &found.ruling.decision {
            Decision::StartOver { cluster } if !self.has_unlisted_voter(&found).await => {
                tracing::warn!(%cluster, "no voter of the remembered Raft group is left: starting over as a new node");
                return Some(ExitReason::StartOver);
            }
            Decision::Join { epoch, .. } if *epoch > self.running.identity.epoch => {
                tracing::warn!("{NEW_EPOCH}");
                return Some(ExitReason::StartOver);
            }
            _ => {}
        }

        if self.present_to_members(&mut found).await {
            return None;
        }

        match self.verdict(found).await? {
            Verdict::Reform(Epoch(epoch)) => {
                tracing::warn!(epoch, "all other voters have lost their storage: forming the Raft group again");
                Some(ExitReason::Reform(None))
            }
            Verdict::Blocked(missing) => {
                let missing: Vec<String> = missing.iter().map(ToString::to_string).collect();
                self.missing
                    .log("a majority of voters is lost, and this Raft group cannot recover by itself yet", &missing);
                None
            }
            Verdict::Follow { node, .. } => {
                self.yield_to(node).await;
                None
            }
            Verdict::Alive => None,
        }
    }

    /// Presents this node to the leader that members know: the leader may have removed it from the configuration.
    /// Returns whether a leader has taken note.
    ///
    /// A leader that has lost its quorum still sends heartbeats, so its followers report a leader. Their answers are
    /// corrected in `found`.
    async fn present_to_members(&self, found: &mut RoundResult) -> bool {
        if self.running.stops.is_cancelled() {
            return false;
        }

        let Some(member) = &self.myself else { return false };
        let without_quorum = self.nodes_without_leader(found);
        for (uid, heard) in &mut found.heard {
            let ProbeResult::Answer(answer) = heard else { continue };
            let Some(peer) = found.listed.iter().find(|peer| peer.uid == *uid) else { continue };

            if !answer.node_state.knows_leader() || !self.is_same_cluster(answer) {
                continue;
            }

            let request = MemberRequest::Present(member.clone());
            let links = &self.running.links;
            let mut shown = links.ask_once((answer.node, peer.address), request.clone()).await;
            if let Ok(MemberResponse::NotLeader(Some(leader))) = shown {
                if without_quorum.contains(&leader.0) {
                    answer.node_state.forget_leader();
                    continue;
                }
                shown = links.ask_once(leader, request).await;
            }

            if matches!(shown, Ok(MemberResponse::Done)) {
                return true;
            }
        }

        false
    }

    fn is_same_cluster(&self, answer: &Answer) -> bool {
        answer.node_state.cluster() == Some((self.running.identity.cluster, self.running.identity.epoch))
    }

    /// The members that know no leader, so none of them leads a quorum.
    fn nodes_without_leader(&self, found: &RoundResult) -> BTreeSet<NodeId> {
        let others = found.heard.values().filter_map(|heard| match heard {
            ProbeResult::Answer(answer) if self.is_same_cluster(answer) && !answer.node_state.knows_leader() => {
                Some(answer.node)
            }
            _ => None,
        });

        let own = self.running.leader().is_none().then_some(self.running.identity.node);
        others.chain(own).collect()
    }

    /// If this node leads without a quorum, stops its heartbeats, so that `survivor` notices that there is no leader.
    async fn yield_to(&self, survivor: NodeId) {
        let Some(term) = self.running.leads_in().filter(|term| !self.running.has_handed_over(*term)) else { return };
        tracing::info!(%survivor, "the quorum is lost, and another survivor forms the Raft group again: handing over");
        // FENCING: as in every transfer, the lease ends first.
        self.running.give_up_lease(term);
        // An error means that Raft has stopped, which `watch_raft` reports.
        let _ = self.running.raft.trigger().transfer_leader(survivor).await;
    }

    async fn verdict(&mut self, mut found: RoundResult) -> Option<Verdict> {
        let verdict = self.with_quorum_round(&found, &BTreeSet::new(), quorum::decide).await?;
        if !matches!(verdict, Verdict::Reform(_)) {
            return Some(verdict);
        }
        self.add_unlisted(&mut found).await?;
        self.with_quorum_round(&found, &BTreeSet::new(), quorum::decide).await
    }

    /// Treats unlisted replicas as peers: they may be voters of a configuration that this node has missed.
    async fn add_unlisted(&mut self, found: &mut RoundResult) -> Option<()> {
        let unlisted = self.rounds.probe_unlisted(&found.listed, &mut found.heard).await?;
        found.listed.extend(unlisted);
        Some(())
    }

    async fn has_unlisted_voter(&self, found: &RoundResult) -> bool {
        // A node without a log knows no voters.
        self.with_quorum_round(found, &BTreeSet::new(), quorum::has_unlisted_voter).await.unwrap_or(false)
    }

    async fn with_quorum_round<R>(
        &self,
        found: &RoundResult,
        lost: &BTreeSet<NodeId>,
        f: impl FnOnce(&quorum::Round<'_>) -> R,
    ) -> Option<R> {
        let unlisted = unlisted_members(&*self.directory, &self.running.configuration(), &found.listed).await;
        // Read afterwards: Raft continues during the request.
        let identity = self.running.identity;
        let (_, log) = self.running.standing();
        let configuration = self.running.configuration();

        Some(f(&quorum::Round {
            node: identity.node,
            uid: &self.uid,
            cluster: identity.cluster,
            epoch: identity.epoch,
            log: log?,
            leader: self
                .running
                .leader()
                .is_some_and(|(leader, _)| !self.nodes_without_leader(found).contains(&leader)),
            configuration: &configuration,
            listed: Some(&found.listed),
            heard: &found.heard,
            unlisted: &unlisted,
            lost,
        }))
    }

    async fn check_recovery(&mut self, lost: &BTreeSet<NodeId>) -> Result<Recovery, RecoverError> {
        let mut found = self.round().await.ok_or(RecoverError::NoPeers)?;
        self.add_unlisted(&mut found).await.ok_or(RecoverError::NoPeers)?;
        self.present_to_members(&mut found).await;
        self.with_quorum_round(&found, lost, quorum::recover).await.ok_or(RecoverError::NoLog)
    }

    /// Ends this task if the recovery was requested and is possible. Otherwise answers at once.
    async fn recover(&mut self, request: RecoverRequest) -> Option<ExitReason> {
        let RecoverRequest { act, lost, answer } = request;
        match self.check_recovery(&lost).await {
            Ok(recovery) if act && recovery.outcome.is_ok() => {
                Some(ExitReason::Reform(Some(PendingRecovery { answer, recovery })))
            }
            recovery => {
                // The operator may have stopped waiting.
                let _ = answer.send(recovery);
                None
            }
        }
    }
}
