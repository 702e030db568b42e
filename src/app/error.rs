//! Why the controller exits.

use super::peers::OwnAddressError;
use config::BindingsError;
use kubernetes::client::ClientError;
use raft_ledger::raft::service as raft;
use raft_ledger::store::marker::MarkerError;
use raft_ledger::store::rocks::OpenError;

/// Why the controller exited without a signal.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("Kubernetes cannot be used")]
    Kubernetes(#[from] ClientError),
    /// Vault answered, and retrying does not help.
    #[error("Vault cannot be used")]
    Vault(#[from] vault::FatalError),
    #[error(transparent)]
    KeyExchange(#[from] tls::crypto::InvalidKeyExchange),
    #[error("TLS cannot be used")]
    Tls(#[from] rustls::Error),
    #[error("metrics cannot be registered")]
    Metrics(#[from] prometheus::Error),
    #[error("metrics cannot be served over TLS")]
    MetricsTls(#[source] tls::Error),
    #[error("this replica has no identity for its peers")]
    Identity(#[from] tls::Error),
    #[error(transparent)]
    Bindings(#[from] BindingsError),
    #[error("raft.peers cannot be used")]
    Peers(#[source] OwnAddressError),
    #[error("the replicated ledger cannot be stored in raftDir")]
    Storage(#[from] OpenError),
    /// The storage belongs to another replica or cluster.
    #[error("the replicated ledger cannot be stored in raftDir")]
    Marker(#[from] MarkerError),
    #[error("the replicated ledger has failed")]
    Raft(#[from] raft::Error),
    #[error("cannot listen on calls.address, which must be a free port of this pod")]
    Calls(#[source] std::io::Error),
    #[error("no threads can be started")]
    Threads(#[source] std::io::Error),
    #[error("the {0} stopped unexpectedly; this is a bug")]
    Ended(&'static str),
}

impl Error {
    /// Whether the configuration must be changed before a restart can help.
    pub fn is_misconfiguration(&self) -> bool {
        matches!(
            self,
            Self::Bindings(_)
                | Self::Identity(_)
                | Self::MetricsTls(_)
                | Self::Peers(_)
                | Self::Raft(raft::Error::NeedIdentity)
                | Self::Vault(vault::FatalError::NoFingerprint { .. })
        )
    }
}
