//! Why a node waits: one log line per peer.

use std::fmt;

use crate::ids::{ClusterId, PodUid};
use crate::peers::{Answer, Listed, NodeState, PodState, ProbeError};

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reason {
    /// No fresh list contains this node yet.
    NotListed,
    ListChanged,
    /// A peer does not answer, but may be running.
    NoAnswer {
        peer: Listed,
        error: ProbeError,
        pod: PodState,
        /// It has probed this node before, so it counts as running until its pod is gone.
        asked: bool,
    },
    /// A peer does not answer, and by the API server it is not running. This node ignores it.
    Absent {
        peer: Listed,
        error: ProbeError,
        pod: PodState,
    },
    /// A replica is not listed and does not answer, but may be running.
    Unlisted {
        peer: Listed,
        error: ProbeError,
        pod: PodState,
    },
    /// A peer compares another list.
    OtherList {
        peer: Listed,
        list: Option<Vec<PodUid>>,
        /// The length of this node's list.
        own_len: usize,
    },
    /// A peer is bound by a promise to a node outside of its list.
    Held {
        peer: Listed,
    },
    /// This node is bound by a promise with another list than the current one.
    Promised {
        to: Listed,
    },
    Initialising {
        peer: Listed,
    },
    /// A peer remembers a cluster without being a member of it.
    PeerRemembers {
        peer: Listed,
        cluster: ClusterId,
        /// It was a voter there, so it never starts over.
        ever_voter: bool,
    },
    /// Without a certificate for peers only one replica can run, and `first` has precedence.
    NoIdentity {
        first: Listed,
    },
    /// All peers agree, and this one has the smallest uid, so it initialises.
    LeftToSmallest {
        peer: Listed,
    },
    /// No member of the cluster in this node's storage answers.
    NoMemberAnswers {
        cluster: ClusterId,
    },
    /// No peer knows a voter of the cluster in this node's storage, but on persistent storage one may return.
    VoterMayReturn {
        cluster: ClusterId,
    },
}

impl Reason {
    /// Whether this node must not initialise a cluster because of it.
    pub fn keeps_waiting(&self) -> bool {
        !matches!(self, Self::Absent { .. })
    }

    /// Why `answer` does not yet allow this node to initialise with `list`.
    pub(super) fn of_answer(peer: &Listed, answer: &Answer, list: &[PodUid]) -> Option<Self> {
        let peer = peer.clone();
        match answer.node_state {
            NodeState::Initialising => Some(Self::Initialising { peer }),
            NodeState::Remembers { cluster, ever_voter, .. } | NodeState::Member { cluster, ever_voter, .. } => {
                Some(Self::PeerRemembers { peer, cluster, ever_voter })
            }
            NodeState::Uninitialised if answer.list.as_deref() != Some(list) => {
                Some(Self::OtherList { peer, list: answer.list.clone(), own_len: list.len() })
            }
            NodeState::Uninitialised if answer.held => Some(Self::Held { peer }),
            NodeState::Uninitialised => None,
        }
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotListed => f.write_str("this pod is not among the endpoints of the service yet (does the service of kubernetes.service select it?)"),
            Self::ListChanged => f.write_str("the list of peers has just changed"),
            Self::NoAnswer { peer, error, pod, asked } => {
                write!(f, "peer {peer} does not answer: {error}; {pod}")?;
                if *asked && *pod == PodState::NotRunning {
                    f.write_str(", but it has contacted this node, so it may run: waiting until it answers or its pod is gone")?;
                }
                Ok(())
            }
            Self::Absent { peer, error, pod } => {
                write!(f, "peer {peer} does not answer: {error}; {pod}, so it counts as absent")
            }
            Self::Unlisted { peer, error, pod } => write!(
                f,
                "replica {peer} is not among the endpoints of the service and does not answer: {error}; {pod}, so it may have a Raft group: correct its labels or the service's selector, or delete it"
            ),
            Self::OtherList { peer, list: Some(list), own_len } => {
                write!(f, "peer {peer} has a different list of peers ({} entries instead of {own_len})", list.len())
            }
            Self::OtherList { peer, list: None, .. } => write!(f, "peer {peer} is not in its own list of peers yet"),
            Self::Held { peer } => write!(f, "peer {peer} has made a promise to a node that is not in its list"),
            Self::Promised { to } => write!(f, "this node has made a promise to peer {to} with an earlier list"),
            Self::Initialising { peer } => write!(f, "peer {peer} is initialising a Raft group"),
            Self::PeerRemembers { peer, cluster, ever_voter: true } => write!(
                f,
                "peer {peer} was a voter of Raft group {cluster}, and no member of that Raft group answers: if its other voters are lost, run `kubernetes-vault recover` on this peer"
            ),
            Self::PeerRemembers { peer, cluster, ever_voter: false } => {
                write!(f, "peer {peer} remembers Raft group {cluster} and must start over first")
            }
            Self::NoIdentity { first } => write!(
                f,
                "without an identity for peers only one replica can run, and {first} has precedence over this one: set raft.secrets, or raft.tls, on all replicas"
            ),
            Self::LeftToSmallest { peer } => write!(f, "all peers agree; {peer} initialises the Raft group"),
            Self::NoMemberAnswers { cluster } => write!(f, "no member of Raft group {cluster} answers"),
            Self::VoterMayReturn { cluster } => write!(
                f,
                "no peer knows a voter of Raft group {cluster}, but a voter may return, because storage outlives the pods: if all voters are lost, empty this node's raftDir"
            ),
        }
    }
}
