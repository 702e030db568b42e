//! Whether an operator may re-form the cluster with `kubernetes-vault recover`. It is refused while a quorum could answer.

use std::collections::BTreeMap;

use super::{
    Missing, Round, Verdict, answers, most_up_to_date, next, obstacles, survivors, unaccounted_voters, voters,
};
use crate::ids::{Epoch, NodeId};
use crate::peers::{Listed, LogId, PodState, ProbeResult};

/// The result of `kubernetes-vault recover`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recovery {
    /// This node, which would re-form the cluster.
    pub node: NodeId,
    /// This node and each listed peer that answers, the most up-to-date log first.
    pub answers: Vec<AnsweringPeer>,
    /// Why [`super::decide`] would not do it: the risks that the operator accepts.
    pub missing: Vec<Missing>,
    /// The new epoch.
    pub outcome: Result<Epoch, RecoverError>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AnsweringPeer {
    pub peer: Listed,
    pub node: NodeId,
    /// `None` without a cluster.
    pub epoch: Option<Epoch>,
    pub last: Option<LogId>,
}

/// Why `recover` does nothing.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecoverError {
    #[error("the Raft group has a leader; there is nothing to recover")]
    Leader,
    #[error("no fresh list of peers names this node; read the peers first")]
    NoList,
    /// A peer has a later configuration or epoch, or has just started and may have a more up-to-date log.
    #[error("{0}: run recover on that peer, or wait for it")]
    Outdated(String),
    #[error(
        "this node is not a voter of the last configuration; run recover on a voter. If no voter is left, empty the raftDir \
         of all replicas at once"
    )]
    NotAVoter,
    /// The voters that answer or are reported running are a quorum.
    #[error(
        "a quorum could answer: {0}. If their nodes are lost, delete their pods first (kubectl delete pod --force)"
    )]
    QuorumPossible(String),
    /// The voters that may be running are a quorum without this node.
    #[error(
        "this node may be cut off from a working Raft group: the voters that do not answer could be a quorum, and it is unknown \
         whether they run. If they are permanently lost, name them: recover --yes {0}"
    )]
    CutOff(String),
    #[error("voter {node} has a more up-to-date log ({last}); run recover there")]
    GreaterLog { node: NodeId, last: LogId },
}

/// For an operator's request. The caller has probed all listed peers.
pub fn recover(round: &Round<'_>) -> Recovery {
    let survivors = survivors(round);
    let mut missing = obstacles(round);
    missing.extend(unaccounted_voters(round, &survivors));

    let outcome = check_recover(round, &survivors, &missing).and_then(|()| match most_up_to_date(round, &survivors) {
        Verdict::Follow { node, last } => Err(RecoverError::GreaterLog { node, last }),
        _ => Ok(next(round.epoch)),
    });
    Recovery { node: round.node, answers: answering_peers(round), missing, outcome }
}

fn answering_peers(round: &Round<'_>) -> Vec<AnsweringPeer> {
    let listed = round.listed.unwrap_or_default().iter();
    let found = listed.filter_map(|peer| {
        let (node, epoch, last) = if peer.uid == *round.uid {
            (round.node, Some(round.epoch), Some(round.log.last))
        } else {
            let answer = answers(round).find(|answer| answer.uid == peer.uid)?;
            (answer.node, answer.node_state.cluster().map(|(_, epoch)| epoch), answer.log.map(|log| log.last))
        };
        Some(AnsweringPeer { peer: peer.clone(), node, epoch, last })
    });

    let mut found: Vec<AnsweringPeer> = found.collect();
    found.sort_by_key(|one| std::cmp::Reverse((one.last, one.node)));
    found
}

fn check_recover(
    round: &Round<'_>,
    survivors: &BTreeMap<NodeId, LogId>,
    missing: &[Missing],
) -> Result<(), RecoverError> {
    if round.leader {
        return Err(RecoverError::Leader);
    }

    for obstacle in missing {
        match obstacle {
            Missing::KnowsLeader(_) => return Err(RecoverError::Leader),
            Missing::NoList => return Err(RecoverError::NoList),
            Missing::NotAVoter => return Err(RecoverError::NotAVoter),
            // The leader that wrote this node's last entry did not have that configuration. It may have been committed
            // later, but all survivors agree on the most up-to-date log, so recovery can continue with it. `decide`
            // must not: with two configurations, two nodes could each decide to re-form, and no operator would choose
            // one.
            Missing::LaterConfiguration(peer, _) if ends_earlier(round, peer) => {}
            Missing::LaterConfiguration(..)
            | Missing::LaterEpoch(..)
            | Missing::OtherCluster(..)
            | Missing::NoLog(_) => return Err(RecoverError::Outdated(obstacle.to_string())),
            _ => {}
        }
    }

    let able = |node: NodeId| survivors.contains_key(&node) || is_reported_running(round, node);
    if round.configuration.is_quorum(able) {
        let named: Vec<String> = voters(round).into_iter().filter(|node| able(*node)).map(|n| n.to_string()).collect();
        return Err(RecoverError::QuorumPossible(format!(
            "voters {} answer or are reported running",
            named.join(", ")
        )));
    }

    // The peers that answer know no leader, so only the other voters can be a quorum with a leader.
    let may_run = |node: NodeId| is_reported_running(round, node) || is_unknown(round, node);
    if round.configuration.is_quorum(|node| !survivors.contains_key(&node) && may_run(node)) {
        let unknown = voters(round).into_iter().filter(|node| is_unknown(round, *node));
        let named: Vec<String> = unknown.map(|node| format!("--lost {node}")).collect();
        return Err(RecoverError::CutOff(named.join(" ")));
    }

    Ok(())
}

/// Whether the log of `peer` ends before this node's.
fn ends_earlier(round: &Round<'_>, peer: &Listed) -> bool {
    answers(round).any(|answer| answer.uid == peer.uid && answer.log.is_some_and(|log| log.last < round.log.last))
}

/// The voter does not answer, but the API server reports that its container runs.
fn is_reported_running(round: &Round<'_>, node: NodeId) -> bool {
    pod_without_answer(round, node) == Some(PodState::Running)
}

/// The voter does not answer, and neither the API server nor the operator knows its state.
fn is_unknown(round: &Round<'_>, node: NodeId) -> bool {
    pod_without_answer(round, node) == Some(PodState::Unknown) && !round.lost.contains(&node)
}

/// The pod of a voter that does not answer.
fn pod_without_answer(round: &Round<'_>, node: NodeId) -> Option<PodState> {
    let members = &round.configuration.members;
    let member = members.get(&node)?;

    if node == round.node || answers(round).any(|answer| answer.node == node) {
        return None;
    }

    match (round.heard.get(&member.pod), round.unlisted_pod(member)) {
        (Some(ProbeResult::Answer(_)), _) => return None,
        (_, Some(PodState::Gone)) if !member.bound_to_pod => {}
        (_, Some(pod)) => return Some(pod),
        (Some(ProbeResult::NoAnswer(_, pod)), None) => return Some(*pod),
        (None, None) => return Some(PodState::Unknown),
    }

    // Its storage may have moved to a later pod, which a node that is cut off cannot know.
    let later_pods = round.heard.iter().filter(|(uid, _)| members.values().all(|member| member.pod != **uid));
    let without_answer = later_pods.filter_map(|(_, heard)| match heard {
        ProbeResult::NoAnswer(_, pod @ (PodState::Running | PodState::Unknown)) => Some(*pod),
        _ => None,
    });
    without_answer.min_by_key(|pod| *pod != PodState::Running)
}
