//! What a replica knows about its peers: the list of peers, and their answers to its probes. `bootstrap`, `membership`
//! and `quorum` decide with it.
//!
//! Lists hold pod uids, because node ids change when storage is lost, and addresses are reused. Nothing here is secret.

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::ids::{BootId, ClusterId, Epoch, NodeId, PodUid, Term};

/// One replica in the endpoints of the controller's service, or in `raft.peers`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Listed {
    /// With `raft.peers`, the address as written.
    pub uid: PodUid,
    /// The pod's name, for messages.
    pub name: Arc<str>,
    pub address: IpAddr,
}

impl fmt::Display for Listed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.name, self.address)
    }
}

/// The position of an entry in the Raft log, ordered by term, then by index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct LogId {
    pub term: Term,
    pub index: u64,
}

impl fmt::Display for LogId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "term {} index {}", self.term.0, self.index)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogState {
    pub last: LogId,
    /// The last entry with a membership configuration, committed or not.
    pub configuration: LogId,
}

/// The relation of a node to a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NodeState {
    /// Its storage has never seen a cluster.
    Uninitialised,
    /// It is initialising a cluster, and its own membership is not committed yet.
    Initialising,
    /// Its storage has a cluster id, but it is not a member, or not any more.
    Remembers {
        cluster: ClusterId,
        epoch: Epoch,
        /// It is or was a voter, so its log may have entries that no other log has.
        ever_voter: bool,
    },
    /// Its own membership is committed.
    Member {
        cluster: ClusterId,
        epoch: Epoch,
        ever_voter: bool,
        /// It follows a leader, or is the leader.
        leader: bool,
    },
}

impl NodeState {
    pub fn cluster(&self) -> Option<(ClusterId, Epoch)> {
        match self {
            Self::Uninitialised | Self::Initialising => None,
            Self::Remembers { cluster, epoch, .. } | Self::Member { cluster, epoch, .. } => Some((*cluster, *epoch)),
        }
    }

    pub fn ever_voter(&self) -> bool {
        matches!(self, Self::Remembers { ever_voter: true, .. } | Self::Member { ever_voter: true, .. })
    }

    pub fn knows_leader(&self) -> bool {
        matches!(self, Self::Member { leader: true, .. })
    }

    /// Corrects an answer whose leader turned out to have no quorum.
    pub fn forget_leader(&mut self) {
        if let Self::Member { leader, .. } = self {
            *leader = false;
        }
    }

    /// Whether a node in this state proves that a voter of `cluster` still has its storage.
    pub fn proves_voter(&self, cluster: ClusterId) -> bool {
        self.cluster().is_some_and(|(its, _)| its == cluster) && (self.ever_voter() || self.knows_leader())
    }
}

/// A node's request to a listed peer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Probe {
    /// The sender, as its own list shows it.
    pub from: Listed,
    pub node: NodeId,
    pub boot: BootId,
}

/// The answer to a [`Probe`]. From an uninitialised node with a list it is also a promise: see `bootstrap`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answer {
    /// The pod that answers. If its address was reused, this is not the listed pod.
    pub uid: PodUid,
    pub node: NodeId,
    pub boot: BootId,
    /// Its storage is deleted with its pod.
    pub bound_to_pod: bool,
    pub node_state: NodeState,
    /// The sorted list of peers that it compares; `None` if its own reads do not list it.
    pub list: Option<Vec<PodUid>>,
    /// It is bound by a promise to a node outside of its list, so no other node may rely on the list yet.
    pub held: bool,
    pub log: Option<LogState>,
}

/// Why a probe failed.
#[derive(Clone, Debug, PartialEq, Eq, Hash, thiserror::Error)]
pub enum ProbeError {
    #[error("the connection is refused")]
    Refused,
    #[error("no answer in time")]
    TimedOut,
    #[error("it cannot be reached: {0}")]
    Unreachable(Arc<str>),
    /// Another CA has signed its certificate.
    #[error(
        "its certificate is from another secret: both replicas need the same raft.secrets, vault.token or raft.tls CA"
    )]
    OtherSecret,
    /// The peer could not renew its certificate, for example because its Vault token has expired.
    #[error("its certificate has expired, or is not valid yet")]
    CertificateExpired,
    #[error("the TLS handshake failed: {0}")]
    HandshakeFailed(Arc<str>),
    #[error("it runs the Go version: migrate from the Go version with the Recreate strategy")]
    GoVersion,
    /// The address was reused, and the list lags behind.
    #[error("another pod answers at its address")]
    OtherPod,
    /// This node has no certificate for its peers.
    #[error(
        "this node has no identity for peers: set raft.secrets, or raft.tls (raft.tls.vaultCertBackend or raft.tls.certFile), on all replicas"
    )]
    NoIdentity,
    #[error("its answer cannot be read: {0}")]
    InvalidAnswer(Arc<str>),
}

/// The pod of a peer that does not answer, by a fresh read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum PodState {
    /// The controller's container is running.
    Running,
    /// The controller's container has not started, has ended, or is in a crash loop.
    NotRunning,
    /// The API server has no pod with this UID that can run again.
    Gone,
    /// The read failed, or the peers come from `raft.peers`.
    Unknown,
}

impl fmt::Display for PodState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Running => "its container is running",
            Self::NotRunning => "its container is not running",
            Self::Gone => "its pod is gone",
            Self::Unknown => "its pod cannot be read",
        })
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProbeResult {
    Answer(Answer),
    NoAnswer(ProbeError, PodState),
}

impl ProbeResult {
    /// Rejects the answer of another pod than `uid`.
    pub fn of(self, uid: &PodUid, pod: PodState) -> Self {
        match self {
            Self::Answer(answer) if answer.uid != *uid => Self::NoAnswer(ProbeError::OtherPod, pod),
            result => result,
        }
    }
}

/// Sorted and without duplicates.
pub fn uids(listed: &[Listed]) -> Vec<PodUid> {
    let mut uids: Vec<PodUid> = listed.iter().map(|listed| listed.uid.clone()).collect();
    uids.sort();
    uids.dedup();
    uids
}
