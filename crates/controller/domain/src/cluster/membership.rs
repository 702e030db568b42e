//! How the leader adapts the Raft membership to the running replicas: one change at a time.
//!
//! After each change, a majority of the old and of the new voters must be alive. A failed or empty read of the peers
//! never removes a member.
//!
//! - **The number of voters grows to odd numbers.** Two replicas are one voter and one learner: two voters would stop
//!   whenever one of them stops. Live voters are never demoted to reach an odd number. If two are left after a
//!   departure, they keep two copies of the ledger, and the next learner that has caught up makes them three.
//! - **A swap keeps the number**, odd or not: a learner that has caught up replaces a dead or leaving voter.
//! - **A silent voter whose pod is gone** is replaced at once by a learner that has caught up. This is safe in Raft even
//!   if the old voter still runs. Without such a learner it keeps its vote for the grace period: two voters could not
//!   lose one.
//! - A pod is gone only if the API server says so. A silent member that is only missing from the list stays for the
//!   grace period.
//! - A pod on persistent storage that shows another node id does not prove that the old node is dead, because another
//!   volume may be mounted. But the old node then counts as absent, as no listed pod shows its id.
//! - A learner whose storage was deleted with its pod is removed at once: it has no vote and cannot return.
//! - A leaving voter is demoted and then removed. If it stayed a learner, the next leader would promote it, as it does
//!   not know that the node is leaving.
//! - A node that has acknowledged a message within [`alive_within`] is alive, whatever the API server reports.
//! - A new node is added even while the list cannot be read: its certificate proves that it is a replica.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::peers::Listed;
use crate::ids::{NodeId, PodUid};

/// Five voters tolerate two failures. More voters would slow down each commit.
pub const MAX_VOTERS: usize = 5;

/// Learners beyond the voters are replicas in reserve. A replica that lost its storage counts twice until the old node
/// is removed.
pub const MAX_MEMBERS: usize = 32;

/// A busy machine may not answer for a while either.
const MIN_ALIVE_WITHIN: Duration = Duration::from_secs(1);

/// One heartbeat may get lost, and the next ones may be late.
const ALIVE_WITHIN_HEARTBEATS: u32 = 4;

/// A node that has acknowledged a message within this time is alive. `heartbeat`: the leader's interval.
pub fn alive_within(heartbeat: Duration) -> Duration {
    MIN_ALIVE_WITHIN.max(heartbeat * ALIVE_WITHIN_HEARTBEATS)
}

/// A node in a Raft configuration, as it is stored in the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    pub address: IpAddr,
    pub pod: PodUid,
    /// Its storage is deleted with that pod.
    pub bound_to_pod: bool,
}

/// For openraft's test suite, which creates members by default.
impl Default for Member {
    fn default() -> Self {
        Self { address: [127, 0, 0, 1].into(), pod: PodUid::from("pod"), bound_to_pod: true }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Configuration {
    pub members: BTreeMap<NodeId, Member>,
    /// In a joint configuration, the new voters.
    pub voters: BTreeSet<NodeId>,
    /// In a joint configuration, the old voters.
    pub outgoing: Option<BTreeSet<NodeId>>,
}

impl Configuration {
    /// Whether `node` has a vote in either half.
    pub fn is_voter(&self, node: NodeId) -> bool {
        self.voters.contains(&node) || self.outgoing.as_ref().is_some_and(|outgoing| outgoing.contains(&node))
    }

    /// Whether `node` has a vote now and after a change of voters that is under way.
    pub fn is_full_voter(&self, node: NodeId) -> bool {
        self.voters.contains(&node) && self.outgoing.as_ref().is_none_or(|outgoing| outgoing.contains(&node))
    }

    /// Whether `holds` is true for a majority, in both halves of a joint configuration.
    pub fn is_quorum(&self, holds: impl Fn(NodeId) -> bool) -> bool {
        std::iter::once(&self.voters).chain(&self.outgoing).all(|voters| is_majority(voters, &holds))
    }
}

pub fn is_majority(voters: &BTreeSet<NodeId>, holds: impl Fn(NodeId) -> bool) -> bool {
    voters.iter().filter(|node| holds(**node)).count() * 2 > voters.len()
}

/// The node that runs in a pod, by its last answer to a probe or its last request to join.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunningNode {
    pub node: NodeId,
    pub address: IpAddr,
    /// Its storage is deleted with its pod.
    pub bound_to_pod: bool,
}

/// How far a member's replication is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// It has all committed entries, or nearly all.
    pub caught_up: bool,
    /// Since its last acknowledgement; without any, since this leader was elected.
    pub silent_for: Duration,
}

/// The input of [`decide`].
#[derive(Clone, Debug)]
pub struct Situation<'a> {
    pub me: NodeId,
    /// The effective configuration. The caller does not call [`decide`] while a change is in progress.
    pub configuration: &'a Configuration,
    /// A fresh list of peers; `None` if the read failed.
    pub listed: Option<&'a [Listed]>,
    /// The members' pods that the API server reports as gone.
    pub gone: &'a BTreeSet<PodUid>,
    /// The node in each pod.
    pub running: &'a BTreeMap<PodUid, RunningNode>,
    pub progress: &'a BTreeMap<NodeId, Progress>,
    /// The nodes that have asked to leave, after SIGTERM.
    pub leaving: &'a BTreeSet<NodeId>,
    pub alive_within: Duration,
    /// `raft.deadServerGrace`.
    pub grace: Duration,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// Finishes the joint configuration of a leader that crashed.
    FinishJoint(BTreeSet<NodeId>),
    /// One change to these voters. A former voter stays a learner.
    SetVoters(BTreeSet<NodeId>),
    AddLearner(NodeId, Member),
    /// The node has another address, or runs in another pod.
    UpdateMember(NodeId, Member),
    RemoveLearner(NodeId),
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = |voters: &BTreeSet<NodeId>| voters.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
        match self {
            Self::FinishJoint(voters) => write!(f, "finish the change to the voters {}", names(voters)),
            Self::SetVoters(voters) => write!(f, "set the voters to {}", names(voters)),
            Self::AddLearner(node, Member { address, pod, .. }) => {
                write!(f, "add learner {node} at {address}, in pod {pod}")
            }
            Self::UpdateMember(node, Member { address, pod, .. }) => {
                write!(f, "move member {node} to {address}, in pod {pod}")
            }
            Self::RemoveLearner(node) => write!(f, "remove learner {node}"),
        }
    }
}

/// The next change, if one is needed. After it is committed, the caller decides again.
pub fn decide(situation: &Situation<'_>) -> Option<Change> {
    let s = situation;
    if s.configuration.outgoing.is_some() {
        return Some(Change::FinishJoint(s.configuration.voters.clone()));
    }

    // Voters come first, because a leaving one has only seconds. Addresses follow, because a node cannot be reached
    // until its new address is known.
    set_voters(s)
        .or_else(|| updated_member(s))
        .or_else(|| removable_learner(s).map(Change::RemoveLearner))
        .or_else(|| new_learner(s))
}

impl Situation<'_> {
    fn silent_for(&self, node: NodeId) -> Duration {
        match self.progress.get(&node) {
            _ if node == self.me => Duration::ZERO,
            Some(progress) => progress.silent_for,
            // There is no replication to it, so it counts neither as alive nor as silent for long.
            None => self.alive_within,
        }
    }

    fn is_alive(&self, node: NodeId) -> bool {
        self.silent_for(node) < self.alive_within
    }

    /// The list, if it can prove that a peer is absent.
    fn list(&self) -> Option<&[Listed]> {
        self.listed.filter(|listed| !listed.is_empty())
    }

    fn is_listed(&self, pod: &PodUid) -> Option<bool> {
        Some(self.list()?.iter().any(|listed| listed.uid == *pod))
    }

    /// The pods that show this id. There are two if a volume was copied.
    fn pods_of(&self, node: NodeId) -> impl Iterator<Item = (&PodUid, &RunningNode)> {
        self.running.iter().filter(move |(_, shown)| shown.node == node)
    }

    fn shows_another(&self, member: &Member, node: NodeId) -> bool {
        self.running.get(&member.pod).is_some_and(|shown| shown.node != node)
    }

    /// Its pod shows another id, so its storage, which was bound to the pod, is gone.
    fn is_proven_dead(&self, node: NodeId) -> bool {
        let Some(member) = self.configuration.members.get(&node) else { return false };
        member.bound_to_pod
            && self.shows_another(member, node)
            && self.pods_of(node).next().is_none()
            && !self.is_alive(node)
    }

    fn runs_elsewhere(&self, node: NodeId) -> bool {
        self.pods_of(node).any(|(pod, _)| self.is_listed(pod) == Some(true))
    }

    /// By a fresh list, no listed pod runs this node.
    fn is_absent(&self, node: NodeId) -> bool {
        let Some(member) = self.configuration.members.get(&node) else { return false };
        let Some(listed) = self.is_listed(&member.pod) else { return false };
        !self.runs_elsewhere(node) && (!listed || self.shows_another(member, node))
    }

    /// Silent, and its pod is gone.
    fn is_pod_gone(&self, node: NodeId) -> bool {
        let Some(member) = self.configuration.members.get(&node) else { return false };
        !self.is_alive(node) && self.gone.contains(&member.pod) && self.is_absent(node)
    }

    /// Absent, and silent for the whole grace period.
    fn is_given_up(&self, node: NodeId) -> bool {
        !self.is_alive(node) && self.silent_for(node) >= self.grace && self.is_absent(node)
    }
}

/// Learners that may become voters. Those in the pod of a dead voter come first.
fn candidates(s: &Situation<'_>) -> Vec<NodeId> {
    let dead: BTreeSet<&PodUid> = (s.configuration.voters.iter())
        .filter(|voter| s.is_proven_dead(**voter))
        .filter_map(|voter| s.configuration.members.get(voter).map(|member| &member.pod))
        .collect();
    let mut found: Vec<(bool, NodeId)> = (s.configuration.members.iter())
        .filter(|(node, _)| !s.configuration.voters.contains(node) && !s.leaving.contains(node))
        .filter(|(node, _)| s.progress.get(node).is_some_and(|progress| progress.caught_up) && s.is_alive(**node))
        // A pod that is not listed any more is about to stop.
        .filter(|(_, member)| s.is_listed(&member.pod) != Some(false))
        .map(|(node, member)| (!dead.contains(&member.pod), *node))
        .collect();
    found.sort_unstable();
    found.into_iter().map(|(_, node)| node).collect()
}

/// The next set of voters: departures, swaps and growth in one change. If that would cost the quorum, without
/// departures.
fn set_voters(s: &Situation<'_>) -> Option<Change> {
    let old = &s.configuration.voters;
    [true, false].into_iter().find_map(|with_departures| {
        let new = wanted_voters(s, with_departures);
        let lasts =
            !new.is_empty() && is_majority(old, |node| s.is_alive(node)) && is_majority(&new, |node| s.is_alive(node));
        (new != *old && lasts).then_some(Change::SetVoters(new))
    })
}

fn wanted_voters(s: &Situation<'_>, with_departures: bool) -> BTreeSet<NodeId> {
    let old = &s.configuration.voters;
    let mut candidates = candidates(s).into_iter();
    let mut new = old.clone();

    // A dead voter stays until a learner can replace it. A new node will follow, in its pod or in the next one.
    for dead in old.iter().filter(|node| s.is_proven_dead(**node) || s.is_pod_gone(**node)) {
        let Some(successor) = candidates.next() else { break };
        new.remove(dead);
        new.insert(successor);
    }

    if with_departures {
        let departs = |node: &NodeId| s.leaving.contains(node) || s.is_given_up(*node);
        let mut departing: Vec<NodeId> = new.iter().copied().filter(departs).collect();
        // If all leave, the leader stays, because only it can add new nodes.
        departing.sort_by_key(|node| *node == s.me);

        for node in departing {
            // The last voter stays until a learner has caught up.
            let successor = candidates.next();
            if new.len() > 1 || successor.is_some() {
                new.remove(&node);
                new.extend(successor);
            }
        }
    }

    let spare: Vec<NodeId> = candidates.collect();
    let possible = (new.len() + spare.len()).min(MAX_VOTERS);
    let odd = if possible.is_multiple_of(2) { possible.saturating_sub(1) } else { possible };
    let room = odd.saturating_sub(new.len());
    new.extend(spare.into_iter().take(room));
    new
}

fn updated_member(s: &Situation<'_>) -> Option<Change> {
    s.configuration.members.iter().find_map(|(node, member)| {
        // If two pods show one id, the known pod counts.
        let mut pods: Vec<_> = s.pods_of(*node).collect();
        if let Some(known) = pods.iter().find(|(pod, _)| **pod == member.pod) {
            pods = vec![*known];
        }

        let [(pod, shown)] = pods.as_slice() else { return None };
        let fresh = Member { address: shown.address, pod: (*pod).clone(), bound_to_pod: shown.bound_to_pod };
        (fresh != *member).then_some(Change::UpdateMember(*node, fresh))
    })
}

fn removable_learner(s: &Situation<'_>) -> Option<NodeId> {
    let removable = |node: NodeId, member: &Member| {
        let gone_with_pod = member.bound_to_pod && s.is_pod_gone(node);
        s.leaving.contains(&node) || s.is_proven_dead(node) || gone_with_pod || s.is_given_up(node)
    };
    let mut learners = s.configuration.members.iter().filter(|(node, _)| !s.configuration.is_voter(**node));
    learners.find(|(node, member)| **node != s.me && removable(**node, member)).map(|(node, _)| *node)
}

fn new_learner(s: &Situation<'_>) -> Option<Change> {
    if s.configuration.members.len() >= MAX_MEMBERS {
        return None;
    }

    s.running.iter().find_map(|(pod, shown)| {
        let known = s.configuration.members.contains_key(&shown.node);
        if known || s.leaving.contains(&shown.node) || s.is_listed(pod) == Some(false) {
            return None;
        }
        let member = Member { address: shown.address, pod: pod.clone(), bound_to_pod: shown.bound_to_pod };
        Some(Change::AddLearner(shown.node, member))
    })
}

#[cfg(test)]
mod tests;
