//! The interfaces to Kubernetes, Vault and the ledger, as traits that tests can replace.
//!
//! Types that carry a secret have no `Debug` and are zeroed on drop.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures::stream::BoxStream;
use secrecy::SecretString;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use domain::announcement::Announcement;
use domain::binding::{Rules, Terms};
use domain::delivery::Answer;
use domain::ids::{AttemptId, InstanceKey, PodRef, RoleName, Term, Timestamp};
use domain::ledger::{Accessors, Command, Entry, Proposer, Reply};
use domain::limits::Limit;
use domain::pod::Pod;
use domain::problem::Problem;
use domain::proof::{Proof, ProvenPod, TokenError};
use domain::report::Summary;
use domain::restart::{Obstacle, Origin, Owner, Workload};
use domain::vault_error::VaultError;

/// The rules in force. They change when the files of the bindings do.
pub type RulesReceiver = watch::Receiver<Arc<Rules>>;

/// A change of a pod that is starting ([`domain::pod::is_starting`]).
#[derive(Clone, Debug)]
pub enum PodEvent {
    /// A new complete list begins. Pods that are not in it before [`PodEvent::Synced`] were removed.
    Restarted,
    Applied(Arc<Pod>),
    /// The pod was deleted or is no longer starting. There may have been no [`PodEvent::Applied`] for it.
    Removed(Arc<Pod>),
    /// The list is complete.
    Synced,
}

#[async_trait]
pub trait PodFeed: Send + Sync {
    /// Reconnects by itself, with back-off, and never ends.
    fn events(&self) -> BoxStream<'static, PodEvent>;

    /// Reads one pod with a fresh `list` and a field selector: the Go version's permissions have no `get`.
    async fn read(&self, namespace: &str, name: &str) -> Result<Option<Pod>, ReadError>;
}

#[derive(Debug, thiserror::Error)]
#[error("the pod could not be read: {0}")]
pub struct ReadError(pub String);

/// The Deployments, StatefulSets and DaemonSets. Each request has a time limit.
#[async_trait]
pub trait Workloads: Send + Sync {
    /// `None` if the pod is gone, or is being deleted.
    async fn origin(&self, pod: &PodRef) -> Result<Option<(Pod, Origin)>, Problem>;

    async fn read(&self, owner: &Owner) -> Result<Workload, Obstacle>;

    /// Sets the timestamp in the pod template. `None` if the workload has changed since it was read.
    async fn restart(&self, workload: &Workload, now: Timestamp) -> Result<Option<Workload>, Obstacle>;
}

#[derive(Clone, Debug)]
pub struct SecretIdRequest {
    /// The binding that allows it, and the limits that it sets.
    pub terms: Terms,
    pub role: RoleName,
    /// Goes into the `secret_id`'s metadata, and so into Vault's audit log.
    pub pod: PodRef,
    /// `spec.serviceAccountName`.
    pub service_account: Arc<str>,
    /// `spec.nodeName`.
    pub node: Arc<str>,
    pub attempt: AttemptId,
}

/// No `Debug`: the token is a secret.
pub struct WrappedSecretId {
    pub token: SecretString,
    /// `wrap_info.creation_time`.
    pub creation_time: jiff::Timestamp,
    /// `wrap_info.ttl`, whole seconds.
    pub ttl_seconds: u32,
    pub accessors: Accessors,
    /// `X-Vault-Index`, if Vault sent one: the write that created the token.
    pub index: Option<String>,
}

pub use wire::proof::VAULT_FILE;

/// How the init container reaches Vault.
#[derive(Clone, Debug)]
pub struct VaultAddress {
    /// `vault.addr`, byte for byte as configured.
    pub address: String,
    /// Vault's CA certificates as a PEM bundle, if configured.
    pub ca_bundle: Option<String>,
    /// `vault.namespace`, if configured.
    pub namespace: Option<String>,
    /// `vault.tls.serverName`, if configured.
    pub server_name: Option<String>,
    /// `VAULT_TLS_KEY_EXCHANGE`, unless it is the default.
    pub key_exchange: Option<&'static str>,
}

/// How an unused `secret_id` was revoked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Revocation {
    Destroyed,
    /// The wrapping token was unwrapped and the result dropped.
    Unwrapped,
    /// Nothing was possible: the wrapping token expires.
    LeftToExpire,
}

#[async_trait]
pub trait SecretIssuer: Send + Sync {
    /// Completes once the controller is logged in and its token has passed the checks. Nothing is claimed before.
    async fn usable(&self);

    /// Why [`SecretIssuer::usable`] has not completed yet. Shown on the pods that wait.
    fn login_problem(&self) -> Problem;

    /// Asks whether Vault serves requests now. No other request may have shown an outage yet.
    async fn probe(&self) -> Result<(), Problem>;

    /// Sends one request. The caller retries with back-off.
    async fn wrap(&self, request: &SecretIdRequest) -> Result<WrappedSecretId, VaultError>;

    /// Revokes a `secret_id` that was refused or never sent. Destroys it by accessor, or else unwraps its wrapping
    /// token, if given, and drops the result. Must not be called while it is unknown whether the init container used
    /// it.
    async fn revoke(&self, role: &RoleName, accessors: &Accessors, token: Option<SecretString>) -> Revocation;

    fn address(&self) -> Arc<VaultAddress>;
}

/// No `Debug`: it carries the wrapping token.
pub struct PushRequest {
    pub attempt: AttemptId,
    pub pod: PodRef,
    pub secret: WrappedSecretId,
    pub vault: Arc<VaultAddress>,
    /// The pod's token works only from certain addresses. Vault does not check them at the login, so the pod must.
    pub verify_token: bool,
}

#[async_trait]
pub trait PodClient: Send + Sync {
    /// Connects to the first of `addresses` that completes a TLS handshake. Tries them in order, one second each.
    async fn dial(&self, addresses: &[IpAddr]) -> Result<Box<dyn PodConnection>, DialError>;
}

/// Nothing was sent.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DialError {
    #[error("no TLS handshake with the init container: {0}")]
    Unreachable(String),
    #[error("the init container does not trust the controller: {0}")]
    Rejected(Problem),
}

#[async_trait]
pub trait TokenVerifier: Send + Sync {
    /// Verifies the service account token of a pod. Asks the API server only if the known keys cannot decide, and
    /// limits these requests for each address `from`.
    async fn verify(&self, token: &[u8], from: IpAddr) -> Result<ProvenPod, TokenError>;
}

#[async_trait]
pub trait PodConnection: Send {
    /// The address that completed the handshake.
    fn peer(&self) -> IpAddr;

    /// What the other side has shown on this connection.
    fn proof(&self) -> &Proof;

    /// Sends `request` and waits up to 30 s for the answer.
    async fn push(self: Box<Self>, request: &PushRequest) -> Answer;
}

#[async_trait]
pub trait LedgerPort: Send + Sync {
    /// Commits `command` and returns the result of [`domain::ledger::Ledger::apply`].
    ///
    /// # Errors
    ///
    /// The outcome is unknown: the command may still be committed later.
    async fn propose(&self, command: Command) -> Result<Reply, LedgerError>;

    /// Reads this replica's state, which has everything that this leader has committed.
    fn read(&self, key: &InstanceKey) -> Option<Entry>;

    /// The entries that are not settled.
    fn open(&self) -> Vec<(InstanceKey, Entry)>;

    /// Whether this replica leads in `term` and its lease is valid. Cheap: called just before each push.
    fn holds_lease(&self, term: Term) -> bool;

    /// Asks a majority whether this replica still leads in `term`.
    async fn confirm(&self, term: Term) -> Result<bool, LedgerError>;
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the ledger did not answer: {0}")]
pub struct LedgerError(pub String);

/// A leadership that has applied an entry of its own term.
#[derive(Clone, Debug)]
pub struct Leadership {
    /// The proposer of this leadership's commands.
    pub author: Proposer,
    pub ended: CancellationToken,
}

/// Tells a pod's author with a Kubernetes Event. Never blocks: announcements beyond its limit are dropped and
/// counted.
pub trait EventRecorder: Send + Sync {
    /// With an announcement that has a workload, `pod` may also name the workload.
    fn announce(&self, pod: &PodRef, what: Announcement);
}

/// The workflow's metrics. Implementations use a role as a label only after Vault has issued a `secret_id` for it:
/// otherwise a pod's author could create any number of labels.
pub trait DeliveryMetrics: Send + Sync {
    fn secret_id_requested(&self, role: &RoleName, error: Option<&VaultError>);
    fn pushed(&self, role: &RoleName, answer: &Answer);
    /// `after`: the time since the init container started.
    fn delivered(&self, after: Duration);
    fn record_incident(&self, what: Incident, times: u64);
    /// `result`: [`Proof::label`].
    fn proof_checked(&self, _result: &'static str) {}
    fn called(&self, _result: &'static str) {}
    /// `result`: "accepted" or "refused".
    fn reported(&self, _result: &'static str) {}
    /// The pods whose report holds, and the rollouts that have a place.
    fn reports_changed(&self, _pods: &Summary, _rollouts: usize) {}
    /// The workloads that are restarted so often that it may be a loop.
    fn often_restarted(&self, _workloads: usize) {}
    /// `result`: "restarted" or "failed".
    fn restart_tried(&self, _result: &'static str) {}
    fn revoked(&self, how: Revocation);
    /// Called once for each attempt that `limit` delays.
    fn limited(&self, limit: Limit);
    /// `queued`: pods that are due and wait for their turn.
    fn load(&self, queued: usize, in_flight: usize);
}

/// Events that are counted besides requests and pushes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Incident {
    Unreached,
    NeverSent,
    /// Vault may have issued a `secret_id`, but its answer was lost. The wrapping token expires.
    AnswerLost,
    /// A `secret_id` was kept because it is unknown whether it was used.
    FateUnknown,
    /// Another client used the wrapping token before the init container.
    TokenUsedByAnother,
    /// An init container that had accepted a push was served again.
    Reopened,
    LedgerFull,
    /// Too many pods are tracked.
    TooManyPods,
    /// No binding matches a pod.
    NotBound,
    /// Another pod keeps answering at a pod's address.
    PodImpostor,
}

impl Incident {
    /// Each is a label of one metric.
    pub const ALL: [Self; 10] = [
        Self::Unreached,
        Self::NeverSent,
        Self::AnswerLost,
        Self::FateUnknown,
        Self::TokenUsedByAnother,
        Self::Reopened,
        Self::LedgerFull,
        Self::TooManyPods,
        Self::NotBound,
        Self::PodImpostor,
    ];

    pub fn label(self) -> &'static str {
        match self {
            Self::Unreached => "unreached",
            Self::NeverSent => "never_sent",
            Self::AnswerLost => "answer_lost",
            Self::FateUnknown => "fate_unknown",
            Self::TokenUsedByAnother => "token_used_by_another",
            Self::Reopened => "reopened",
            Self::LedgerFull => "ledger_full",
            Self::TooManyPods => "too_many_pods",
            Self::NotBound => "not_bound",
            Self::PodImpostor => "pod_impostor",
        }
    }
}
