//! A cluster that has lost its quorum: whether a survivor may re-form it, and with which epoch.
//!
//! Two survivors must never re-form the cluster, and none may while a quorum could still exist. So [`decide`], which
//! runs without an operator, needs a proof for each voter that does not take part: the API server reports that the pod
//! with its UID is gone, or another node answers in that pod. A missing answer is no proof. Neither is a missing
//! endpoint: one changed label can hide a running pod from the service and close its ports.
//!
//! A survivor is a **voter** of the last configuration that answers. If no voter answers and none can return, other
//! members that answer are survivors too: a replica that was stopped in order has given up its vote, but may have the
//! most up-to-date log that is left. Without a quorum no log grows, so all survivors compare the same positions and
//! agree on the most up-to-date log. As in Raft, a configuration counts as soon as it is in a log, and both halves of a
//! joint configuration count.
//!
//! In two cases only an operator can decide, with [`recover`]: a configuration that is only in the less up-to-date log
//! of a survivor may or may not have been committed; and a voter whose storage outlives its pod may return.

mod recovery;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use super::membership::{Configuration, Member};
use super::peers::{Answer, Listed, LogId, LogState, PodState, ProbeError, ProbeResult};
use crate::ids::{ClusterId, Epoch, NodeId, PodUid};
pub use recovery::{AnsweringPeer, RecoverError, Recovery, recover};

/// What a survivor without a leader has found by probing all peers.
#[derive(Clone, Debug)]
pub struct Round<'a> {
    pub node: NodeId,
    pub uid: &'a PodUid,
    pub cluster: ClusterId,
    pub epoch: Epoch,
    pub log: LogState,
    /// It knows a leader by now.
    pub leader: bool,
    /// The last configuration in its log.
    pub configuration: &'a Configuration,
    /// A fresh list of peers; `None` if the read failed.
    pub listed: Option<&'a [Listed]>,
    /// For each other listed peer.
    pub heard: &'a BTreeMap<PodUid, ProbeResult>,
    /// The pods of the members that are not listed, by a fresh read. A pod that is missing here is unknown.
    pub unlisted: &'a BTreeMap<PodUid, PodState>,
    /// Voters that the operator has named as permanently lost. Only [`recover`] uses them, and only for voters whose
    /// state is unknown otherwise.
    pub lost: &'a BTreeSet<NodeId>,
}

impl Round<'_> {
    /// `None` if the pod of `member` is listed.
    fn unlisted_pod(&self, member: &Member) -> Option<PodState> {
        if self.listed.unwrap_or_default().iter().any(|listed| listed.uid == member.pod) {
            return None;
        }
        Some(self.unlisted.get(&member.pod).copied().unwrap_or(PodState::Unknown))
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// There is a leader, or an election can find one.
    Alive,
    /// Re-form the cluster with this epoch: this node becomes its only member, and keeps the ledger.
    Reform(Epoch),
    /// Another survivor has a more up-to-date log, so it re-forms the cluster, and this node joins it.
    Follow { node: NodeId, last: LogId },
    /// Only an operator can re-form the cluster, or it is too early.
    Blocked(Vec<Missing>),
}

/// Why the cluster cannot be re-formed without an operator. Shown in the log and by `kubernetes-vault recover`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Missing {
    /// There is no fresh list with this node in it.
    NoList,
    /// This node is not a voter of the last configuration, so its log may lack committed entries.
    NotAVoter,
    NoAnswer {
        peer: Listed,
        error: ProbeError,
        pod: PodState,
    },
    KnowsLeader(Listed),
    LaterConfiguration(Listed, LogId),
    /// The cluster was already re-formed.
    LaterEpoch(Listed, Epoch),
    OtherCluster(Listed, ClusterId),
    /// A peer of this cluster does not report its last log entry.
    NoLog(Listed),
    /// A voter does not answer, and its pod is not proven gone.
    Unaccounted(NodeId, Member),
    /// Explains an unaccounted voter whose pod is not listed.
    Unlisted(NodeId, PodUid, PodState),
    /// The pod of a voter is gone, but its storage may return.
    StorageMayExist(NodeId, Member),
}

impl fmt::Display for Missing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoList => f.write_str("no fresh list of peers names this node"),
            Self::NotAVoter => f.write_str("this node is not a voter of the last configuration"),
            Self::NoAnswer { peer, error, pod } => write!(f, "peer {peer} does not answer: {error}; {pod}"),
            Self::KnowsLeader(peer) => write!(f, "peer {peer} knows a leader"),
            Self::LaterConfiguration(peer, at) => write!(f, "peer {peer} has a later configuration ({at})"),
            Self::LaterEpoch(peer, epoch) => write!(f, "peer {peer} knows a later epoch ({})", epoch.0),
            Self::OtherCluster(peer, cluster) => write!(f, "peer {peer} belongs to another Raft group ({cluster})"),
            Self::NoLog(peer) => write!(f, "peer {peer} does not report its last log entry"),
            Self::Unaccounted(node, member) => {
                write!(f, "voter {node}, last at {}, does not answer, and its pod is not proven gone", member.address)
            }
            Self::Unlisted(node, uid, PodState::Unknown) => write!(
                f,
                "voter {node} is not among the peers, and its pod (UID {uid}) cannot be read: grant list on pods in this \
                 namespace, or run `kubernetes-vault recover` if the voter is lost"
            ),
            Self::Unlisted(node, uid, pod) => write!(
                f,
                "voter {node} is not among the endpoints of the service, but its pod (UID {uid}) exists and {pod}: \
                 correct the pod's labels or the service's selector, or delete the pod"
            ),
            Self::StorageMayExist(node, member) => write!(
                f,
                "voter {node}, last at {}, is gone, but its storage outlives its pod and may return",
                member.address
            ),
        }
    }
}

/// Without an operator: re-forms the cluster only if each voter answers or is proven gone, every listed peer answers,
/// and none of them knows a leader, a later configuration or a later epoch.
pub fn decide(round: &Round<'_>) -> Verdict {
    if round.leader {
        return Verdict::Alive;
    }

    let mut missing = obstacles(round);
    if !missing.is_empty() {
        return Verdict::Blocked(missing);
    }

    let survivors = survivors(round);
    if round.configuration.is_quorum(|node| survivors.contains_key(&node)) {
        return Verdict::Alive;
    }

    missing.extend(unaccounted_voters(round, &survivors));
    if !missing.is_empty() {
        return Verdict::Blocked(missing);
    }

    most_up_to_date(round, &survivors)
}

/// Whether a voter that is not listed may still have its storage. A learner must not start over then.
pub fn has_unlisted_voter(round: &Round<'_>) -> bool {
    unaccounted_voters(round, &BTreeMap::new()).iter().any(|missing| matches!(missing, Missing::Unlisted(..)))
}

/// Whether a peer knows a leader of `cluster` in a later epoch. Then the cluster was re-formed without this node. If
/// voters of the old epoch come back together, they can still elect a leader, but the later epoch counts.
pub fn has_leader_in_later_epoch(cluster: ClusterId, epoch: Epoch, heard: &BTreeMap<PodUid, ProbeResult>) -> bool {
    heard.values().any(|heard| match heard {
        ProbeResult::Answer(Answer { node_state, .. }) => {
            node_state.knows_leader()
                && node_state.cluster().is_some_and(|(its, later)| its == cluster && later > epoch)
        }
        ProbeResult::NoAnswer(..) => false,
    })
}

/// What prevents a re-formed cluster, apart from [`unaccounted_voters`].
fn obstacles(round: &Round<'_>) -> Vec<Missing> {
    let listed = round.listed.unwrap_or_default();
    if !listed.iter().any(|listed| listed.uid == *round.uid) {
        return vec![Missing::NoList];
    }

    let mut missing = Vec::new();
    if !survivors(round).contains_key(&round.node) {
        missing.push(Missing::NotAVoter);
    }

    for peer in listed.iter().filter(|listed| listed.uid != *round.uid) {
        match round.heard.get(&peer.uid) {
            Some(ProbeResult::Answer(answer)) if answer.uid == peer.uid => {
                missing.extend(objection(round, peer, answer));
            }
            Some(ProbeResult::NoAnswer(error, pod)) => {
                missing.push(Missing::NoAnswer { peer: peer.clone(), error: error.clone(), pod: *pod });
            }
            _ => {
                let error = ProbeError::OtherPod;
                let pod = PodState::Unknown;
                missing.push(Missing::NoAnswer { peer: peer.clone(), error, pod });
            }
        }
    }

    missing
}

/// Why the answer of `peer` prevents a re-formed cluster.
fn objection(round: &Round<'_>, peer: &Listed, answer: &Answer) -> Option<Missing> {
    let peer = peer.clone();
    if answer.node_state.knows_leader() {
        return Some(Missing::KnowsLeader(peer));
    }

    let (cluster, epoch) = answer.node_state.cluster()?;
    if cluster != round.cluster {
        return Some(Missing::OtherCluster(peer, cluster));
    }
    if epoch > round.epoch {
        return Some(Missing::LaterEpoch(peer, epoch));
    }

    match answer.log {
        Some(log) if log.configuration > round.log.configuration => {
            Some(Missing::LaterConfiguration(peer, log.configuration))
        }
        None if round.configuration.is_voter(answer.node) => Some(Missing::NoLog(peer)),
        _ => None,
    }
}

fn voters(round: &Round<'_>) -> BTreeSet<NodeId> {
    let configuration = round.configuration;
    configuration.voters.iter().chain(configuration.outgoing.iter().flatten()).copied().collect()
}

/// Ignores an answer that came from another pod than the probed one.
fn answers<'a>(round: &'a Round<'_>) -> impl Iterator<Item = &'a Answer> {
    round.heard.iter().filter_map(|(uid, heard)| match heard {
        ProbeResult::Answer(answer) if answer.uid == *uid => Some(answer),
        _ => None,
    })
}

/// The nodes that may re-form the cluster, this one included, and their last log entries.
fn survivors(round: &Round<'_>) -> BTreeMap<NodeId, LogId> {
    let members = &round.configuration.members;
    let same_cluster = |answer: &&Answer| answer.node_state.cluster() == Some((round.cluster, round.epoch));
    let others = answers(round).filter(same_cluster).filter_map(|answer| Some((answer.node, answer.log?.last)));
    let all = others.chain(std::iter::once((round.node, round.log.last)));
    let answering: BTreeMap<NodeId, LogId> = all.filter(|(node, _)| members.contains_key(node)).collect();

    let may_return = |node: &NodeId| members.get(node).is_none_or(|member| !member.bound_to_pod);
    if !voters(round).iter().any(|node| answering.contains_key(node) || may_return(node)) {
        return answering;
    }

    answering.into_iter().filter(|(node, _)| round.configuration.is_voter(*node)).collect()
}

/// Why voters may still vote, although they are no survivors.
fn unaccounted_voters(round: &Round<'_>, survivors: &BTreeMap<NodeId, LogId>) -> Vec<Missing> {
    let mut missing = Vec::new();
    for node in voters(round).into_iter().filter(|node| !survivors.contains_key(node)) {
        // openraft never has a configuration with a voter that is not a member.
        let Some(member) = round.configuration.members.get(&node) else { continue };
        let unlisted = round.unlisted_pod(member);
        let replaced = answers(round).any(|answer| answer.uid == member.pod && answer.node != node);
        if !replaced && unlisted != Some(PodState::Gone) {
            missing.push(Missing::Unaccounted(node, member.clone()));
            missing.extend(unlisted.map(|pod| Missing::Unlisted(node, member.pod.clone(), pod)));
        } else if answers(round).any(|answer| answer.node == node) {
            // It answers, but in an earlier epoch or without a cluster, so its storage has outlived its pod.
            missing.push(Missing::Unaccounted(node, member.clone()));
        } else if !member.bound_to_pod {
            missing.push(Missing::StorageMayExist(node, member.clone()));
        }
    }

    missing
}

/// Re-forms the cluster if this node has the most up-to-date log. Among equal logs, the greatest node id wins.
fn most_up_to_date(round: &Round<'_>, survivors: &BTreeMap<NodeId, LogId>) -> Verdict {
    match survivors.iter().max_by_key(|(node, last)| (**last, **node)) {
        Some((node, last)) if *node != round.node => Verdict::Follow { node: *node, last: *last },
        _ => Verdict::Reform(next(round.epoch)),
    }
}

fn next(epoch: Epoch) -> Epoch {
    Epoch(epoch.0.saturating_add(1))
}

#[cfg(test)]
mod tests;
