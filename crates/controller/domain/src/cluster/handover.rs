//! How a replica stops: whether it leaves the cluster, which voter takes over, and when followers campaign.
//!
//! Two rules: a replica whose storage outlives its pod does not leave unless the configuration demands it, because it
//! comes back as a voter. And two followers that lose the leader at the same moment do not campaign at the same moment.

use std::time::Duration;

use crate::ids::NodeId;

/// How long the leader waits for one successor before it asks the next.
pub const TRANSFER_WAIT: Duration = Duration::from_millis(250);

/// `raft.leaveOnTerminate`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LeaveOnTerminate {
    /// Leave if the storage is deleted with the pod.
    #[default]
    Auto,
    /// Needed to scale from three replicas to one on persistent storage.
    Always,
    Never,
}

impl LeaveOnTerminate {
    /// Whether a replica leaves the cluster on SIGTERM.
    pub fn leaves(self, bound_to_pod: bool) -> bool {
        match self {
            Self::Auto => bound_to_pod,
            Self::Always => true,
            Self::Never => false,
        }
    }
}

/// A voter that may take over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Successor {
    pub node: NodeId,
    /// The last log index that the leader knows it to have.
    pub matched: u64,
    pub silent_for: Duration,
    pub leaving: bool,
}

/// The voters to ask, the one with the longest log first. Voters that are stopping or have been silent for
/// `alive_within` are left out: after a transfer the old leader commits nothing, even if the successor does not take
/// over.
pub fn successors(mut voters: Vec<Successor>, alive_within: Duration) -> Vec<NodeId> {
    voters.retain(|voter| !voter.leaving && voter.silent_for < alive_within);
    voters.sort_by_key(|voter| (std::cmp::Reverse(voter.matched), voter.node));
    voters.into_iter().map(|voter| voter.node).collect()
}

/// When a follower campaigns after its connection to the leader was reset and the next one was refused: at the end of
/// the lease, plus one `step` for each voter before it. `None` for the leader and for a node without a vote.
///
/// `voters` are in ascending order.
pub fn campaign_after(
    voters: impl IntoIterator<Item = NodeId>,
    me: NodeId,
    leader: NodeId,
    lease_left: Duration,
    step: Duration,
) -> Option<Duration> {
    let rank = voters.into_iter().filter(|node| *node != leader).position(|node| node == me)?;
    let rank = u32::try_from(rank).unwrap_or(u32::MAX);
    Some(lease_left.saturating_add(step.saturating_mul(rank)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leaving_on_sigterm_depends_on_policy_and_storage() {
        use LeaveOnTerminate::{Always, Auto, Never};

        for (policy, bound_to_pod, leaves) in [
            (Auto, true, true),
            (Auto, false, false),
            (Always, true, true),
            (Always, false, true),
            (Never, true, false),
            (Never, false, false),
        ] {
            assert_eq!(policy.leaves(bound_to_pod), leaves, "{policy:?} {bound_to_pod}");
        }
    }

    #[test]
    fn the_live_voter_with_the_longest_log_is_asked_first() {
        let voter = |node, matched, silent, leaving| Successor {
            node: NodeId(node),
            matched,
            silent_for: Duration::from_secs(silent),
            leaving,
        };

        let voters = vec![
            voter(1, 9, 0, true),
            voter(2, 8, 5, false),
            voter(3, 5, 0, false),
            voter(4, 7, 0, false),
            voter(5, 7, 0, false),
        ];
        let asked = successors(voters, Duration::from_secs(1));
        assert_eq!(asked, [4, 5, 3].map(NodeId));
    }

    #[test]
    fn followers_campaign_at_different_times() {
        let voters = [1, 2, 3, 4, 5].map(NodeId);
        let ms = Duration::from_millis;
        let after = |me| campaign_after(voters, NodeId(me), NodeId(3), ms(100), ms(20));
        assert_eq!([after(1), after(2), after(4), after(5)].map(|d| d.unwrap().as_millis()), [100, 120, 140, 160]);
        assert_eq!((after(3), after(9)), (None, None));
    }
}
