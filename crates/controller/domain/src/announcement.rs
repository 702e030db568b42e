//! The Events on pods: their reasons and notes. They name an attempt's id and a cause, never a secret.

use std::time::Duration;

use wire::refused_value::RefusedValue;
use wire::report::Failure;
use wire::warning::Warning;

use super::ids::{AttemptId, RoleName};
use super::label::{ACCOUNT_ROLE_LABEL, ROLE_LABEL};
use super::limits::Limit;
use super::pod::{Oversight, PodError};
use super::problem::Problem;
use super::restart::{Obstacle, Owner};
use super::vault_error::VaultError;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Announcement {
    Delivered {
        attempt: AttemptId,
        /// Since the start of the init container.
        after: Duration,
    },
    /// The init container answered that it already has a `secret_id`.
    DeliveredEarlier,
    /// The pod cannot be served until it is changed.
    PodRefused(PodError),
    /// Vault issues nothing for this role: the role does not exist, or the controller's policy does not cover it.
    RoleRefused(RoleName, Problem),
    /// Vault issues nothing for any role.
    VaultUnavailable(Problem),
    /// The controller cannot connect to the init container.
    Unreachable(String),
    /// The init container does not accept the controller's certificate.
    ControllerRejected(Problem),
    /// The init container has shown no valid token.
    NotProven(Problem),
    /// A call with the pod's token gets no `secret_id`.
    CallRefused(Problem),
    /// The same for a temporary cause. It has another reason, so that it does not hold the Event of a lasting one back.
    CallDelayed(Problem),
    ReportRefused(Problem),
    /// Another pod answers at the pod's address. Only the log names it, because it may be another team's.
    Impostor,
    /// The init container refused the push and accepts no other.
    PushRefused(Problem),
    /// The task for this pod panicked. The controller does not serve the pod again.
    GivenUp,
    /// An attempt failed; the next one follows.
    Retrying(Problem),
    /// The wrapping token was already used when the init container unwrapped it: another client may have the
    /// `secret_id`.
    TokenUsedByAnother(AttemptId),
    /// The init container accepted a `secret_id` but still runs, so it gets another one.
    Reopened,
    /// On a pod whose init container has not started.
    CaConfigMapNotWritten(Problem),
    /// The pod has the label `vault-approle`, but was created without its admission policies.
    NotInjected,
    /// The same for the label `vault-role`.
    LoginNotInjected,
    Oversight(Oversight),
    /// The text names the place, such as an object with a key and a line.
    FromPod(Warning, String),
    /// The init container has failed. The text is the start of its own message.
    StartFailed(String),
    /// A copy of a Secret or ConfigMap keeps its last text.
    EditRefused,
    /// Vault has returned an older version of a KV secret than the pod had.
    RolledBack,
    RefreshFailed(Failure),
    /// The refresh fails, because no variable can hold a new value.
    ValueRefused(RefusedValue),
    RefreshRecovered,
    /// The token or a secret in the volumes expires after this time.
    SecretExpiring(Duration),
    /// The application holds replaced credentials, which expire after this time.
    ReplacedSecretExpiring(Duration),
    /// The pod has no `keep`, and a secret that expires after this time.
    SecretNotRenewed(Duration),
    /// The same for a pod that runs to completion, and so cannot be restarted.
    SecretOutlivesJob(Duration),
    /// With the time until the application's credentials expire, if they do.
    Restarted(Owner, Option<Duration>),
    /// The restart of this Rollout may leave one version of its canary without a pod.
    RestartMayDropRequests(Owner),
    RestartBlocked(Obstacle),
    HostNetwork,
    MirrorPod,
    /// Two live pods have the same address.
    AddressShared(String),
    LedgerFull,
    /// A limit has delayed the pod for some seconds.
    Limited(Limit),
    /// On the controller's own pod: there is another replica, but no certificate to authenticate to it.
    NoPeerIdentity(String),
}

impl Announcement {
    /// `reason` of the Event. Alerts match it, so it never changes.
    pub fn reason(&self) -> &'static str {
        match self {
            Self::Delivered { .. } => "SecretIdDelivered",
            Self::DeliveredEarlier => "SecretIdDeliveredEarlier",
            Self::PodRefused(PodError::NotBound(..)) => "AppRoleNotAllowed",
            Self::PodRefused(_) | Self::GivenUp => "SecretIdNotDelivered",
            Self::RoleRefused(..) => "AppRoleRefused",
            Self::VaultUnavailable(_) => "VaultUnavailable",
            Self::Unreachable(_) | Self::ControllerRejected(_) => "InitContainerUnreachable",
            Self::NotProven(_) => "PodNotProven",
            Self::CallRefused(_) => "CallRefused",
            Self::ReportRefused(_) => "ReportRefused",
            Self::Impostor => "PodImpostor",
            Self::PushRefused(_) => "PushRefused",
            Self::Retrying(_) => "SecretIdRetrying",
            Self::TokenUsedByAnother(_) => "WrappingTokenUsedByAnother",
            Self::Reopened => "SecretIdDeliveredAgain",
            Self::CaConfigMapNotWritten(_) => "CAConfigMapNotWritten",
            Self::NotInjected
            | Self::LoginNotInjected
            | Self::Oversight(Oversight::NoLabel | Oversight::ReferenceWithoutLabel(_)) => "PodNotInjected",
            Self::FromPod(Warning::CertificateExpired, _) => "CertificateExpired",
            Self::FromPod(Warning::NoTokenFile, _) => "TokenFileNotWritten",
            Self::FromPod(Warning::PathConflict, _) => "SecretsPathConflict",
            Self::EditRefused | Self::FromPod(Warning::EditNotApplied, _) => "EditNotApplied",
            Self::Oversight(Oversight::ReferenceInArguments(_)) | Self::FromPod(Warning::Ciphertext, _) => {
                "ReferenceNotResolved"
            }
            Self::StartFailed(_) => "SecretsNotWritten",
            Self::Oversight(Oversight::NoRoleId(_)) => "RoleIdMissing",
            Self::RolledBack => "SecretRolledBack",
            Self::RefreshFailed(_) | Self::ValueRefused(_) => "SecretRefreshFailed",
            Self::RefreshRecovered => "SecretRefreshRecovered",
            Self::SecretExpiring(_) | Self::ReplacedSecretExpiring(_) => "SecretExpiring",
            Self::SecretNotRenewed(_) | Self::SecretOutlivesJob(_) => "SecretNotRenewed",
            Self::Restarted(..) => "WorkloadRestarted",
            Self::RestartMayDropRequests(_) => "RestartMayDropRequests",
            Self::RestartBlocked(_) => "RestartBlocked",
            Self::HostNetwork => "HostNetworkPod",
            Self::MirrorPod => "MirrorPod",
            Self::AddressShared(_) => "PodAddressShared",
            Self::LedgerFull => "LedgerFull",
            Self::Limited(_) | Self::CallDelayed(_) => "SecretIdDelayed",
            Self::NoPeerIdentity(_) => "NoPeerIdentity",
        }
    }

    pub fn is_refused_request(&self) -> bool {
        matches!(self, Self::CallRefused(_) | Self::CallDelayed(_) | Self::ReportRefused(_))
    }

    /// Whether the Event has the type `Warning`.
    pub fn is_warning(&self) -> bool {
        !matches!(self, Self::Delivered { .. } | Self::DeliveredEarlier | Self::RefreshRecovered | Self::Restarted(..))
    }

    /// `note` of the Event.
    pub fn note(&self) -> String {
        match self {
            Self::Delivered { attempt, after } => {
                format!("The init container took its secret_id after {} ms (attempt {attempt}).", after.as_millis())
            }
            Self::DeliveredEarlier => "The init container already has a secret_id, so the controller does not send another one.".into(),
            Self::PodRefused(refusal) => format!("No secret_id is delivered: {refusal}."),
            Self::RoleRefused(role, cause) => format!("Vault issues no secret_id for this pod's AppRole {role}: {} The controller retries with backoff.", ended(&cause.to_string())),
            Self::VaultUnavailable(cause) => format!("Vault cannot issue a secret_id now: {} The controller tries again.", ended(&cause.to_string())),
            Self::Unreachable(cause) => format!(
                "The init container does not answer on port 50000: {cause}. Nor has a call from it succeeded on port 45680 of the controller, which needs calls.enabled. Its log says why if it has tried. Check that NetworkPolicies and a service mesh allow one of these ports, and that the annotation names the kubernetes-vault init container. The controller tries again."
            ),
            Self::NotProven(cause) => format!("The pod has not proven its identity: {} The controller sends nothing, and tries again.", sentences(cause)),
            Self::CallRefused(cause) => format!("A call for a new secret_id was refused: {}", sentences(cause)),
            Self::CallDelayed(cause) => format!("A call for a new secret_id cannot be served now: {} The pod calls again.", sentences(cause)),
            Self::ReportRefused(cause) => format!("A report of vault-keep was refused: {} Until one is accepted, the controller may not learn of a changed secret or a failure, so a rolling restart may not start.", sentences(cause)),
            Self::Impostor => "SECURITY: the process at this pod's address presents the token of another pod. The controller sends nothing, and tries again. Its log names the other pod.".into(),
            Self::ControllerRejected(cause) => format!("The init container does not trust the controller: {} The controller tries again.", sentences(cause)),
            Self::PushRefused(cause) => format!("The init container refused the push: {} The controller does not push to it again.", sentences(cause)),
            Self::GivenUp => "No secret_id is delivered, because of a bug in the controller; its log has the details. Delete the pod, so that its replacement is served.".into(),
            Self::Retrying(cause) => format!("The push failed: {} The controller tries again with a new secret_id.", sentences(cause)),
            Self::TokenUsedByAnother(attempt) => format!(
                "SECURITY: Vault did not know the wrapping token of attempt {attempt} when the init container used it. Another client may have unwrapped the secret_id. First check that VAULT_ADDR in the pod leads to the same Vault as the controller's vault.addr, and that no standby of Vault lags behind. Then look at Vault's audit log."
            ),
            Self::Reopened => "The init container accepted a secret_id but still runs. The controller delivers another one.".into(),
            Self::CaConfigMapNotWritten(cause) => format!("A pod that authenticates needs the controller's CA, but {} The controller tries again.", sentences(cause)),
            Self::NotInjected => not_injected(ROLE_LABEL, "injection.enabled"),
            Self::LoginNotInjected => not_injected(ACCOUNT_ROLE_LABEL, "serviceAccountLogin.enabled"),
            Self::Oversight(Oversight::NoLabel) => "This pod has annotations of kubernetes-vault, but not the label pod.boostport.com/vault-approle or vault-role. It gets no secrets, and each vault: reference stays text. Add the label to its pod template. If the application has stored that text as its password, change the password.".into(),
            Self::Oversight(Oversight::ReferenceWithoutLabel(container)) => format!("The container {container} has a vault: reference in a variable, but this pod lacks the label pod.boostport.com/vault-approle or vault-role. So the reference stays text. Add the label to its pod template. If the application has stored that text as its password, change the password. If another program resolves the reference, add the annotation pod.boostport.com/vault-unresolved-references: ignore."),
            Self::Oversight(Oversight::ReferenceInArguments(container)) => format!("The container {container} has a vault: reference in its command or args, where it stays text. Put the reference into an environment variable, and write $(NAME) in its place."),
            Self::FromPod(warning, place) => warning.text(place),
            Self::StartFailed(cause) => format!("The init container has failed, and kubectl describe pod shows its whole message: {cause}"),
            Self::Oversight(Oversight::NoRoleId(role)) => format!("This namespace has no role_id for the AppRole {role}, so the init container cannot start. Correct the name in the label pod.boostport.com/vault-approle. If it is right, add the application to installation.applications, and run kubernetes-vault apply."),
            Self::EditRefused => "A Secret or ConfigMap of this pod was edited, but the pod keeps its last text: the edit has a new or invalid reference, or cannot be written. The log of vault-keep has the cause. Restart the pod to get the edit.".into(),
            Self::RolledBack => "Vault has an older version of a KV secret than this pod had, as after a restored snapshot. The pod follows Vault, and the log of vault-keep names the secret. If that value is outdated, write the current one again: see docs/recovery.md.".into(),
            Self::RefreshFailed(failure) => format!("vault-keep cannot refresh this pod's secrets: {}", sentences(&refresh_problem(*failure))),
            Self::ValueRefused(refused) => format!("vault-keep cannot refresh this pod's secrets: a new value cannot be written. {}", refused.text()),
            Self::RefreshRecovered => "vault-keep refreshes this pod's secrets again.".into(),
            Self::SecretExpiring(left) => format!("The token or a secret of this pod expires {}, and vault-keep has no new one. The log of vault-keep has the cause.", time_left(*left)),
            Self::ReplacedSecretExpiring(left) => format!("The application still has credentials that expire {}. vault-keep has new ones, but they reach it only in a restart or a reload. Delete the pod if neither comes in time, and see docs/rotation.md.", time_left(*left)),
            Self::SecretNotRenewed(left) => format!("A secret of this pod expires {}, and nothing renews it. If the pod runs that long, add the annotation pod.boostport.com/vault-on-change: restart, or vault-keep (docs/rotation.md).", time_left(*left)),
            Self::SecretOutlivesJob(left) => format!("A secret of this pod expires {}. Nothing renews it, and nothing revokes its lease when the pod finishes. The sidecar does both: add the annotation pod.boostport.com/vault-keep: \"true\" (docs/sidecar.md).", time_left(*left)),
            Self::Restarted(workload, None) => format!("The controller has restarted the {workload}, because a secret has changed."),
            Self::Restarted(workload, Some(left)) => format!("The controller has restarted the {workload}, because its credentials expire {}.", time_left(*left)),
            Self::RestartMayDropRequests(workload) => format!(
                "The {workload} routes requests to a version with so few pods that Argo Rollouts may evict them all at \
                 once for this restart. Set maxUnavailable: 1 in its canary strategy, or give it a PodDisruptionBudget \
                 with maxUnavailable: 1 (docs/rotation.md)."
            ),
            Self::RestartBlocked(obstacle) => format!("This pod has outdated secrets, and is not restarted: {}", sentences(&obstacle.problem())),
            Self::HostNetwork => {
                "This pod uses hostNetwork: any process on the node can listen on port 50000 and get its secret_id, and two such pods on one node conflict.".into()
            }
            Self::MirrorPod => {
                "This is the mirror pod of a static pod, without a service account. Anyone with its node's credentials can create one in any namespace, and so get a secret_id of any AppRole. Check that this one is meant to exist.".into()
            }
            Self::AddressShared(address) => format!("Another live pod has the same address, {address}. The controller sends nothing until one of the two pods is gone."),
            Self::LedgerFull => "The ledger of deliveries is full. Nothing is delivered until earlier deliveries are settled.".into(),
            Self::Limited(limit) => format!("This pod waits for its turn: {}. It will be served automatically.", limit.reason()),
            Self::NoPeerIdentity(cause) => format!("This replica cannot connect to the other replicas: {cause}."),
        }
    }

    /// For a request for a `secret_id` of `role` that failed with `error`.
    pub fn of_vault_error(role: &RoleName, error: &VaultError) -> Self {
        let cause = error.problem();
        if error.concerns_all_requests() {
            Self::VaultUnavailable(cause)
        } else {
            Self::RoleRefused(role.clone(), cause)
        }
    }
}

/// The controller does not know the chart's values, so it cannot say that `value` is off.
fn not_injected(label: &str, value: &str) -> String {
    format!(
        "This pod has the label {label}, but no admission policy has added the init container. It gets no secrets, and a \
         vault: reference in a variable stays text. This label needs {value}=true in the chart. Run kubernetes-vault \
         check --injection, and then create the pod again. If the application has stored that text as its password, \
         change the password."
    )
}

pub fn refresh_problem(failure: Failure) -> Problem {
    let (cause, remedy) = match failure {
        Failure::VaultUnavailable => ("Vault does not answer, is sealed, or is not trusted", "check Vault"),
        Failure::NotWritten => (
            "a new value cannot be written",
            "check its key and its value, because new pods may not start either, and the volume's size",
        ),
        Failure::NoToken => ("the token has expired or was revoked, and there is no new one", "check the pod's role"),
        Failure::Reload => {
            ("the application does not accept the request to reload", "check the URL in vault-on-change")
        }
        Failure::NotRestarted => (
            "the kubelet has not restarted the containers",
            "delete the pod, and run it on a node with Kubernetes 1.36 or later",
        ),
        // `Refused`. The enum is open only for programs outside of this workspace.
        _ => ("Vault refuses a secret, or has none at its path", "check the secret and the policy"),
    };
    Problem::new(cause, format!("{remedy}; the log of vault-keep has the details"))
}

/// For example "in 25 min".
pub fn time_left(left: Duration) -> String {
    match left.as_secs() {
        0 => "now".to_owned(),
        seconds @ ..120 => format!("in {seconds} s"),
        seconds @ ..7_200 => format!("in {} min", seconds / 60),
        seconds => format!("in {} h", seconds / 3_600),
    }
}

pub fn without_period(cause: &str) -> &str {
    cause.trim_end().trim_end_matches('.')
}

/// The cause and the remedy, each as a sentence.
fn sentences(problem: &Problem) -> String {
    let remedy = problem.remedy().map(|remedy| format!(" {}", sentence(remedy)));
    format!("{}.{}", without_period(problem.cause()), remedy.unwrap_or_default())
}

pub fn sentence(remedy: &str) -> String {
    let mut chars = remedy.chars();
    let first = chars.next().into_iter().flat_map(char::to_uppercase);
    ended(&first.chain(chars).collect::<String>())
}

/// With a period, unless it ends a sentence already.
fn ended(text: &str) -> String {
    format!("{text}{}", if text.ends_with(['.', '?']) { "" } else { "." })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sentence_in_a_note_ends_once() {
        for what in [Announcement::PushRefused, Announcement::Retrying] {
            let note = what("it answered 412: Vault does not know VAULT_ROLE_ID.".into()).note();
            assert!(note.contains("VAULT_ROLE_ID. ") && !note.contains(".."), "{note}");
            let note = what(Problem::new("it answered 503: a; b", "look at c")).note();
            assert!(note.contains("503: a; b. Look at c. "), "{note}");
        }
    }
}
