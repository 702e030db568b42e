//! An operator's request to recover the cluster, and why it can fail. [`super::task`] handles it.

use std::collections::BTreeSet;

use tokio::sync::oneshot;

use domain::ids::NodeId;
use domain::quorum::Recovery;

#[derive(Debug, thiserror::Error)]
pub enum RecoverError {
    #[error("this node is not in a Raft group")]
    NoCluster,
    #[error("this node has no log")]
    NoLog,
    #[error("the peers cannot be listed")]
    NoPeers,
    /// The error itself ends the service, so this is its text.
    #[error("{0}")]
    Storage(String),
    /// The recovery may still succeed later.
    #[error("it timed out: check with `status` whether there is a leader before you try again")]
    Late,
}

/// A request of `kubernetes-vault recover`.
pub(crate) struct RecoverRequest {
    /// Recover the cluster; otherwise only check whether that is possible.
    pub(crate) act: bool,
    /// Voters that the operator declares permanently lost.
    pub(crate) lost: BTreeSet<NodeId>,
    pub(crate) answer: oneshot::Sender<Result<Recovery, RecoverError>>,
}

/// An operator who waits for a recovery that is possible.
pub(crate) struct PendingRecovery {
    pub(crate) answer: oneshot::Sender<Result<Recovery, RecoverError>>,
    pub(crate) recovery: Recovery,
}
