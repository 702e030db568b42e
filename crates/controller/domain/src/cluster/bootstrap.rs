//! How replicas without a fixed cluster size form one cluster, or join the existing one.
//!
//! - A node joins the cluster of any member that answers. If members of several clusters answer, it reports a conflict.
//! - If no member answers, the node with the smallest pod uid initialises a cluster, once all listed peers answer with
//!   the same list. Two nodes must never initialise.
//! - A peer that does not answer, and that the API server reports as not running, is absent: it is left out of the
//!   list. A peer that has probed this node before is absent only once its pod is gone, because a container's status
//!   lags behind.
//! - A learner whose cluster has no voter left starts over as a new node.
//! - A replica that is missing from the list may be a member. So before a node initialises or starts over, it probes the
//!   unlisted pods of its StatefulSet or Deployment too, and waits for those that may be running.
//!
//! The caller keeps one [`Bootstrap`] behind a lock, because the node answers probes during its own rounds, and already
//! before the first one. A round has these steps:
//!
//! 1. read a fresh list of peers, and call [`Bootstrap::begin`];
//! 2. probe each peer that it returns;
//! 3. read the pods of the peers that do not answer;
//! 4. call [`Bootstrap::decide`];
//! 5. on [`Decision::ReadAgain`], read a second fresh list, probe the unlisted replicas, and call `decide` again.
//!
//! # Why at most one node initialises
//!
//! One list has one smallest pod uid, even if a node loses its storage and with it its node id. A node's list is fixed
//! from the first probe of a round to the decision; if absent peers change the list, the round decides nothing. Assume
//! that node a initialises with list A, and node b with another list B:
//! - Each list contains the other node. Then b has answered a with A, and a has answered b with B. The later of the two
//!   answers came from a node in its deciding round, but with another list than the one of that round: impossible.
//! - Only B contains a. Then a has promised B to b, and cannot initialise with A before b answers with another list.
//!   After that, b needs a new round.
//! - A third node has answered both. Then it reports itself to b as `held` until its promise to a has ended.
//!
//! Only an uninitialised receiver can end a promise, and only with its answer to a probe that was sent after the
//! promise was made. A delayed message, an answer from before a restart, or the receiver's own initialisation cannot.
//! So a node probes all receivers of its promises, even those that a later list omits.
//!
//! # Limits
//!
//! No rule within a single node can prevent these cases:
//! - Promises are kept in memory, so a node that restarts before it has joined forgets them. Two clusters then also
//!   need a list that omits a live pod, or a list from before the restart. Fresh reads avoid old lists.
//! - Against such a list only a promise helps. If two reads omit a voter that holds no promise, an uninitialised node
//!   overlooks it, and so does a learner that starts over.
//! - The API server decides which peers are absent. If a peer has initialised a cluster, has kept its storage and is in
//!   a crash loop while all other listed peers are new, these form a second cluster. Once the peer is back, the nodes
//!   report the conflict. Waiting instead would block every rollout that replaces a broken pod. The same can happen to
//!   a live peer that is unreachable and still reported as not running, if it has never probed this node.
//! - If all storage is lost, a new cluster begins with an empty ledger. What then prevents a second delivery is that
//!   the leader connects before it asks Vault, and that an init container accepts one push only.
//! - An unlisted peer does not exist for a new node if it has another owner, or if pods cannot be listed.
//! - Only a node whose storage is deleted with its pod starts over. On persistent storage, an unlisted voter may be a
//!   pod that moves to another Kubernetes node, and would return to a second cluster. `recover` handles that case.
//!
//! # Without a certificate for peers
//!
//! The node can probe no peer, so nothing above applies. Only the pod with the smallest uid of all existing pods may
//! initialise, and only while no other runs. It overlooks a pod that already is a cluster and restarts at this moment.

mod promises;
mod reason;
mod round;

use std::collections::{BTreeMap, BTreeSet};

use super::peers::{Answer, Listed, LogState, NodeState, PodState, Probe, ProbeError, ProbeResult, uids};
use crate::ids::{ClusterId, Epoch, PodUid};
use promises::Promises;
pub use reason::Reason;
pub use round::{Decision, LOG_EVERY, LocalNode, READY_WITHOUT_IDENTITY_AFTER, Round, RoundDecision};

pub const SEVERAL_CLUSTERS_REMEDY: &str = "they never merge: choose the one to keep, then delete all pods of the others \
                                           at once, with the volumes of their raftDir if they have any";

/// The pods that this node remembers because they have probed it. A further pod gets no list, and so no promise.
pub const MAX_ASKED: usize = 256;

/// Rounds in which a node without a certificate waits for a pod with a smaller uid: some three seconds. A pod that is
/// being replaced is gone by then, and for any other pod waiting does not help.
const MAX_YIELDS: u32 = 10;

#[derive(Clone, Debug)]
pub struct Bootstrap {
    me: LocalNode,
    node_state: NodeState,
    log: Option<LogState>,
    /// The sorted list that this node compares and promises. `None` while no fresh list contains this node.
    list: Option<Vec<PodUid>>,
    /// The peers that were absent in the last decision.
    absent: BTreeMap<PodUid, PodState>,
    /// The peers that have probed this node.
    asked: BTreeSet<PodUid>,
    promises: Promises,
    /// The rounds in which this node has waited for lack of a certificate.
    yielded: u32,
}

impl Bootstrap {
    /// For a process that has just started. `node_state` and `log` come from its storage.
    pub fn new(me: LocalNode, node_state: NodeState, log: Option<LogState>) -> Self {
        let absent = BTreeMap::new();
        let asked = BTreeSet::new();
        Self { me, node_state, log, list: None, absent, asked, promises: Promises::default(), yielded: 0 }
    }

    pub fn node_state(&self) -> NodeState {
        self.node_state
    }

    pub fn set_node_state(&mut self, node_state: NodeState, log: Option<LogState>) {
        self.node_state = node_state;
        self.log = log;
    }

    /// Begins a round with a fresh list. Returns the peers to probe: all listed ones, and all receivers of promises.
    /// Returns none if the list does not contain this node.
    pub fn begin(&mut self, listed: &[Listed]) -> Vec<Listed> {
        self.promises.begin_round();
        self.absent.retain(|uid, pod| *pod == PodState::Gone || !self.asked.contains(uid));
        self.list = self.compared(listed, &self.absent);

        if self.list.is_none() {
            return Vec::new();
        }

        let known = uids(listed);
        let unlisted = self.promises.receivers().filter(|receiver| known.binary_search(&receiver.uid).is_err());
        let mut peers: Vec<Listed> = listed.iter().cloned().chain(unlisted.cloned()).collect();
        peers.retain(|peer| peer.uid != self.me.uid);
        peers.sort();
        peers.dedup_by(|a, b| a.uid == b.uid);
        peers
    }

    /// The probe for the peers of this round. `None` while this node is not listed, because no peer could probe it in
    /// return.
    pub fn probe(&self, listed: &[Listed]) -> Option<Probe> {
        let from = listed.iter().find(|listed| listed.uid == self.me.uid)?.clone();
        Some(Probe { from, node: self.me.node, boot: self.me.boot })
    }

    /// Answers a peer. If this node is uninitialised, it thereby promises not to initialise with another list.
    pub fn answer(&mut self, probe: &Probe) -> Answer {
        let remembered = self.asked.contains(&probe.from.uid) || self.asked.len() < MAX_ASKED;
        if remembered {
            self.asked.insert(probe.from.uid.clone());
        }

        let mut list = self.list.clone().filter(|_| remembered && self.node_state == NodeState::Uninitialised);
        let held = self.list.as_ref().is_some_and(|list| self.promises.held(list, &probe.from.uid));

        if let Some(promised) = &list
            && !self.promises.make(&probe.from, probe.boot, promised)
        {
            list = None;
        }

        let LocalNode { uid, node, boot, bound_to_pod } = self.me.clone();
        Answer { uid, node, boot, bound_to_pod, node_state: self.node_state, list, held, log: self.log }
    }

    /// The caller holds the lock that also guards `answer`, because `Initialise` takes effect here.
    pub fn decide(&mut self, round: &Round) -> RoundDecision {
        self.promises.end(round);
        let mut reasons = Vec::new();
        self.absent = self.find_absent(round, &mut reasons);

        let listed = round.listed.iter().any(|listed| listed.uid == self.me.uid);
        let decision = match self.node_state {
            NodeState::Initialising => Decision::Stay,
            NodeState::Member { leader: true, .. } => Decision::Stay,
            _ if !listed => {
                reasons.push(Reason::NotListed);
                Decision::Wait
            }
            NodeState::Uninitialised => self.decide_uninitialised(round, &mut reasons),
            NodeState::Remembers { cluster, epoch, .. } | NodeState::Member { cluster, epoch, .. } => {
                self.decide_with_cluster(round, (cluster, epoch), &mut reasons)
            }
        };

        if decision == Decision::Initialise {
            self.node_state = NodeState::Initialising;
        }

        RoundDecision { decision, reasons }
    }

    /// The listed peers without the absent ones. `None` if this node is not listed.
    fn compared(&self, listed: &[Listed], absent: &BTreeMap<PodUid, PodState>) -> Option<Vec<PodUid>> {
        let list: Vec<PodUid> = uids(listed).into_iter().filter(|uid| !absent.contains_key(uid)).collect();
        list.contains(&self.me.uid).then_some(list)
    }

    /// The absent peers. Adds a reason for each peer that does not answer.
    fn find_absent(&self, round: &Round, reasons: &mut Vec<Reason>) -> BTreeMap<PodUid, PodState> {
        let mut absent = BTreeMap::new();
        for peer in self.others(round) {
            let Some(ProbeResult::NoAnswer(error, pod)) = round.heard.get(&peer.uid) else { continue };
            let peer = peer.clone();

            let error = error.clone();
            let pod = *pod;
            let asked = self.asked.contains(&peer.uid);
            if pod == PodState::Gone || (pod == PodState::NotRunning && !asked) {
                absent.insert(peer.uid.clone(), pod);
                reasons.push(Reason::Absent { peer, error, pod });
            } else {
                reasons.push(Reason::NoAnswer { peer, error, pod, asked });
            }
        }

        absent
    }

    fn others<'a>(&self, round: &'a Round) -> impl Iterator<Item = &'a Listed> {
        let me = self.me.uid.clone();
        round.listed.iter().filter(move |listed| listed.uid != me)
    }

    fn probed<'a>(&'a self, round: &'a Round) -> impl Iterator<Item = &'a Listed> {
        self.others(round).chain(self.promises.receivers()).chain(&round.unlisted)
    }

    fn decide_uninitialised(&mut self, round: &Round, reasons: &mut Vec<Reason>) -> Decision {
        let clusters = clusters_of_members(round);
        if clusters.len() > 1 {
            return Decision::Conflict { clusters: clusters.into_iter().collect() };
        }

        match clusters.first() {
            // While a member answers, this node never initialises, even if it cannot join.
            Some(cluster) => self.join(round, *cluster, Epoch(0)).unwrap_or(Decision::Wait),
            None => self.initialise(round, reasons),
        }
    }

    /// Initialises only if the list has not changed since before the first probe of this round.
    fn initialise(&mut self, round: &Round, reasons: &mut Vec<Reason>) -> Decision {
        let list = self.compared(&round.listed, &self.absent).unwrap_or_default();
        if self.list.as_ref() != Some(&list) {
            self.list = Some(list);
            reasons.push(Reason::ListChanged);
            return Decision::Wait;
        }

        if !round.identity
            && let Some(decision) = self.without_identity(round, &list, reasons)
        {
            return decision;
        }

        for peer in self.others(round).filter(|peer| list.contains(&peer.uid)) {
            if let Some(ProbeResult::Answer(answer)) = round.heard.get(&peer.uid) {
                reasons.extend(Reason::of_answer(peer, answer, &list));
            } else if !round.heard.contains_key(&peer.uid) {
                let error = ProbeError::TimedOut;
                let pod = PodState::Unknown;
                reasons.push(Reason::NoAnswer { peer: peer.clone(), error, pod, asked: false });
            }
        }

        for peer in self.promises.receivers().chain(&round.unlisted).filter(|peer| !list.contains(&peer.uid)) {
            // The list of an unlisted peer does not matter, but its cluster does.
            if let Some(ProbeResult::Answer(answer)) = round.heard.get(&peer.uid)
                && answer.node_state != NodeState::Uninitialised
            {
                reasons.extend(Reason::of_answer(peer, answer, &list));
            }
        }

        reasons.extend(silent_unlisted(round));
        reasons.extend(self.promises.against(&list).cloned().map(|to| Reason::Promised { to }));

        if reasons.iter().any(Reason::keeps_waiting) {
            return Decision::Wait;
        }

        if list.first() != Some(&self.me.uid) {
            let smallest = self.others(round).find(|peer| list.first() == Some(&peer.uid));
            reasons.extend(smallest.cloned().map(|peer| Reason::LeftToSmallest { peer }));
            return Decision::Wait;
        }

        confirmed(round, Decision::Initialise, reasons)
    }

    /// What prevents a node without a certificate from initialising.
    fn without_identity(&mut self, round: &Round, list: &[PodUid], reasons: &mut Vec<Reason>) -> Option<Decision> {
        if list.len() > 1 {
            return Some(Decision::NeedIdentity);
        }

        let is_gone =
            |peer: &Listed| matches!(round.heard.get(&peer.uid), Some(ProbeResult::NoAnswer(_, PodState::Gone)));
        let first = self.others(round).find(|peer| peer.uid < self.me.uid && !is_gone(peer))?.clone();
        self.yielded += 1;

        if self.yielded > MAX_YIELDS {
            return Some(Decision::NeedIdentity);
        }

        reasons.push(Reason::NoIdentity { first });
        Some(Decision::Wait)
    }

    /// For a node whose storage belongs to `cluster`.
    fn decide_with_cluster(
        &self,
        round: &Round,
        (cluster, epoch): (ClusterId, Epoch),
        reasons: &mut Vec<Reason>,
    ) -> Decision {
        let mut clusters = clusters_of_members(round);
        let member_answers = clusters.contains(&cluster);
        clusters.insert(cluster);

        if self.has_lost_all_voters(round, cluster) {
            if self.me.bound_to_pod {
                return confirmed(round, Decision::StartOver { cluster }, reasons);
            }
            reasons.push(Reason::VoterMayReturn { cluster });
        }

        if clusters.len() > 1 {
            return Decision::Conflict { clusters: clusters.into_iter().collect() };
        }

        // A member joins again only if its cluster was re-formed without it.
        let is_member = matches!(self.node_state, NodeState::Member { .. });
        let least = if is_member { Epoch(epoch.0.saturating_add(1)) } else { epoch };
        match self.join(round, cluster, least) {
            Some(join) => join,
            None if is_member => Decision::Stay,
            None => {
                if !member_answers {
                    reasons.push(Reason::NoMemberAnswers { cluster });
                }
                Decision::Wait
            }
        }
    }

    /// Whether `cluster` has no voter left: this node never was one, and every probed peer answers that it knows none.
    /// A peer that does not answer may be a voter.
    fn has_lost_all_voters(&self, round: &Round, cluster: ClusterId) -> bool {
        let knows_none = |peer: &Listed| match round.heard.get(&peer.uid) {
            Some(ProbeResult::Answer(answer)) => !answer.node_state.proves_voter(cluster),
            _ => false,
        };
        !self.node_state.ever_voter() && self.probed(round).all(knows_none)
    }

    /// Joins through the member with the latest epoch; then one that knows a leader, a voter, the smallest uid.
    fn join(&self, round: &Round, cluster: ClusterId, least: Epoch) -> Option<Decision> {
        let mut members: Vec<_> = members(round).collect();
        members.retain(|(_, its, epoch, _)| *its == cluster && *epoch >= least);
        members.sort_by_key(|(uid, _, epoch, answer)| {
            let node_state = answer.node_state;
            (std::cmp::Reverse((*epoch, node_state.knows_leader(), node_state.ever_voter())), (*uid).clone())
        });

        let (uid, _, epoch, answer) = members.into_iter().next()?;
        let listed = self.probed(round).find(|listed| listed.uid == *uid)?;
        Some(Decision::Join { at: listed.clone(), node: answer.node, cluster, epoch })
    }
}

/// Allows `decision` only if a second fresh list equals the first.
fn confirmed(round: &Round, decision: Decision, reasons: &mut Vec<Reason>) -> Decision {
    let sorted = |listed: &[Listed]| {
        let mut listed = listed.to_vec();
        listed.sort();
        listed
    };

    match &round.second {
        None => Decision::ReadAgain,
        Some(second) if sorted(second) == sorted(&round.listed) => decision,
        Some(_) => {
            reasons.push(Reason::ListChanged);
            Decision::Wait
        }
    }
}

/// The unlisted replicas that do not answer, but may be running.
fn silent_unlisted(round: &Round) -> impl Iterator<Item = Reason> {
    round.unlisted.iter().filter_map(|peer| match round.heard.get(&peer.uid)? {
        ProbeResult::NoAnswer(error, pod @ (PodState::Running | PodState::Unknown)) => {
            Some(Reason::Unlisted { peer: peer.clone(), error: error.clone(), pod: *pod })
        }
        _ => None,
    })
}

/// The peers that answer as members of a cluster.
fn members(round: &Round) -> impl Iterator<Item = (&PodUid, ClusterId, Epoch, &Answer)> {
    round.heard.iter().filter_map(|(uid, heard)| match heard {
        ProbeResult::Answer(answer) => match answer.node_state {
            NodeState::Member { cluster, epoch, .. } => Some((uid, cluster, epoch, answer)),
            _ => None,
        },
        ProbeResult::NoAnswer(..) => None,
    })
}

fn clusters_of_members(round: &Round) -> BTreeSet<ClusterId> {
    members(round).map(|(_, cluster, ..)| cluster).collect()
}

#[cfg(test)]
mod tests;
