//! One round of bootstrapping: its input and its result.

use std::collections::BTreeMap;
use std::time::Duration;

use super::reason::Reason;
use crate::ids::{BootId, ClusterId, Epoch, NodeId, PodUid};
use crate::peers::{Listed, ProbeError, ProbeResult};

/// How often a waiting node logs its reasons.
pub const LOG_EVERY: Duration = Duration::from_secs(10);

/// After this time, a node that only lacks the peers' new secret reports ready, so that the rollout of that secret
/// continues.
pub const READY_WITHOUT_IDENTITY_AFTER: Duration = Duration::from_secs(60);

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LocalNode {
    pub uid: PodUid,
    pub node: NodeId,
    pub boot: BootId,
    /// Its storage is deleted with its pod.
    pub bound_to_pod: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Round {
    /// The fresh list that was passed to [`begin`](super::Bootstrap::begin).
    pub listed: Vec<Listed>,
    /// For each peer that `begin` returned, and each of `unlisted`.
    pub heard: BTreeMap<PodUid, ProbeResult>,
    /// The second fresh list, after [`Decision::ReadAgain`].
    pub second: Option<Vec<Listed>>,
    /// The replicas that exist but are not listed. Read with the second list.
    pub unlisted: Vec<Listed>,
    /// This node has a certificate for its peers.
    pub identity: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decision {
    /// The node is a member: nothing to do.
    Stay,
    /// Start another round soon. The reasons say why.
    Wait,
    /// Read a second fresh list, probe the unlisted replicas, then decide again.
    ReadAgain,
    /// Draw a cluster id and initialise a cluster with this node alone. From now on its answers report this.
    Initialise,
    /// Ask this member to join. Once it agrees, store the cluster's id.
    Join { at: Listed, node: NodeId, cluster: ClusterId, epoch: Epoch },
    /// There are several clusters behind one service: join none, and report them.
    Conflict { clusters: Vec<ClusterId> },
    /// The cluster in this node's storage no longer exists: wipe the storage, draw a new node id, and begin again.
    StartOver { cluster: ClusterId },
    /// There is a peer, but this node has no certificate for it: exit with code 2 and name the configuration keys.
    NeedIdentity,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RoundDecision {
    pub decision: Decision,
    pub reasons: Vec<Reason>,
}

impl RoundDecision {
    /// Whether the node waits only because each peer without an answer has another secret or an expired certificate.
    pub fn fails_on_identity_alone(&self) -> bool {
        let mut errors = self.reasons.iter().filter_map(|reason| match reason {
            Reason::NoAnswer { error, .. } => Some(error),
            _ => None,
        });
        let identity = |error: &ProbeError| matches!(error, ProbeError::OtherSecret | ProbeError::CertificateExpired);
        self.decision == Decision::Wait && errors.next().is_some_and(identity) && errors.all(identity)
    }
}
