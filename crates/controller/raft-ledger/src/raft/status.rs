//! The status of a node for the `status` command, readiness and metrics.

use std::time::Duration;

use openraft::ServerState;

use super::running::{Running, acknowledged};
use super::settings::CAUGHT_UP;
use super::types::LogId;
use domain::format::Format;
use domain::ids::{ClusterId, Epoch, NodeId, Term};
use domain::membership::Member;

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotReady {
    #[error("this replica is not in a Raft group yet: {}", .0.join("; "))]
    NoCluster(Vec<String>),
    #[error("this replica has not caught up with its Raft group yet")]
    Behind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Leader,
    Follower,
    Candidate,
    Learner,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberStatus {
    pub node: NodeId,
    pub member: Member,
    pub voter: bool,
    /// The number of entries that it lacks. Only the leader knows it.
    pub lag: Option<u64>,
    /// The time since it last acknowledged a message. Only the leader knows it.
    pub silent_for: Option<Duration>,
}

/// The status of a node that is in a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeStatus {
    pub node: NodeId,
    pub cluster: ClusterId,
    /// How many times the cluster was formed again.
    pub epoch: Epoch,
    pub role: Role,
    pub term: Term,
    /// The leader that this node knows.
    pub leader: Option<NodeId>,
    /// The last entry that is known to be committed.
    pub committed: Option<u64>,
    pub applied: Option<u64>,
    pub last: Option<u64>,
    /// The last entry in this node's snapshot.
    pub snapshot: Option<u64>,
    pub members: Vec<MemberStatus>,
    /// A member that has been silent for longer is unreachable.
    pub alive_within: Duration,
    pub entries: usize,
    pub tombstones: usize,
    pub format: Format,
}

impl NodeStatus {
    /// Whether `member` is reachable. `None` if this node does not lead: followers know it only of themselves.
    pub fn reaches(&self, member: &MemberStatus) -> Option<bool> {
        if member.node == self.node {
            return Some(true);
        }
        (self.role == Role::Leader).then(|| member.silent_for.is_some_and(|silent| silent < self.alive_within))
    }

    /// A node is ready if it is a voter or has caught up.
    pub fn ready(&self) -> Result<(), NotReady> {
        let voter = self.members.iter().any(|member| member.node == self.node && member.voter);
        let lag = self.committed.zip(self.applied).map(|(committed, applied)| committed.saturating_sub(applied));
        match (voter, lag) {
            (true, _) => Ok(()),
            (false, Some(lag)) if lag < CAUGHT_UP => Ok(()),
            _ => Err(NotReady::Behind),
        }
    }
}

impl Running {
    pub(super) fn status(&self) -> NodeStatus {
        let metrics = self.metrics();
        let index = |log_id: &Option<LogId>| log_id.as_ref().map(LogId::index);
        let configuration = self.configuration();
        let last = metrics.last_log_index;
        let members = configuration.members.iter().map(|(node, member)| {
            let lag = metrics.replication.as_ref().and_then(|all| all.get(node)).map(|matched| {
                let matched = matched.as_ref().map_or(0, LogId::index);
                last.unwrap_or(0).saturating_sub(matched)
            });

            MemberStatus {
                node: *node,
                member: member.clone(),
                // Until a change is complete, the loss of an old voter may stop the cluster.
                voter: configuration.is_full_voter(*node),
                lag,
                silent_for: acknowledged(&metrics, *node),
            }
        });

        let (entries, tombstones) = self.ledger.read(|applied| (applied.ledger.len(), applied.ledger.tombstones()));
        NodeStatus {
            node: self.identity.node,
            cluster: self.identity.cluster,
            epoch: self.identity.epoch,
            role: match metrics.state {
                ServerState::Leader => Role::Leader,
                ServerState::Candidate => Role::Candidate,
                ServerState::Follower => Role::Follower,
                _ => Role::Learner,
            },
            term: Term(metrics.current_term),
            leader: self.leader().map(|(leader, _)| leader),
            committed: index(&metrics.cluster_committed),
            applied: index(&metrics.last_applied),
            last,
            snapshot: index(&metrics.snapshot),
            members: members.collect(),
            alive_within: self.alive_within,
            entries,
            tombstones,
            format: self.format(),
        }
    }
}
