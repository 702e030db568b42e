//! The texts of the conclusions: one sentence with the cause, and advice. Programs read `kind`, so it never changes.

use domain::announcement::{sentence, without_period};
use domain::label::ROLE_LABEL;
use domain::ledger::{AttemptState, MAX_ENTRIES, TOMBSTONE_AGE, Verdict};
use domain::pod::{CONTAINER_ANNOTATION, Phase, PodError, ROLE_ANNOTATION};
use domain::pod_name::PodName;
use domain::problem::Problem;

use super::Conclusion;

const FIND_OTHER_POD: &str =
    "Find the other pod with kubectl get pods -o wide. This pod is served once no other pod has its address.";

pub const ENABLE_CALLS: &str = "set calls.address, or calls.enabled=true in the chart: see docs/sidecar.md";

impl Conclusion {
    pub fn kind(&self) -> &'static str {
        match self {
            Self::NotFound => "notFound",
            Self::Deleted(_) => "deleted",
            Self::Unreadable(_) => "unreadable",
            Self::NotWatched => "namespaceNotWatched",
            Self::NotAnnotated => "notAnnotated",
            Self::Refused(PodError::NotBound(..)) => "notBound",
            Self::Refused(_) => "podRefused",
            Self::Deleting => "deleting",
            Self::Delivered(_) | Self::DeliveredWithoutCalls => "delivered",
            Self::KeepFails(..) => "keepFails",
            Self::CaConfigMapNotWritten(_) => "caConfigMapNotWritten",
            Self::Label(cause) => cause.kind(),
            Self::Login(state) => state.kind(),
            Self::Secrets(cause) => cause.kind(),
            Self::PodFailed(_) => "podFailed",
            Self::InitWaiting => "initContainerNotStarted",
            Self::InitFailed(_) => "initContainerFailed",
            Self::NoAddress => "noAddress",
            Self::NoContainerId => "noContainerId",
            Self::NoCluster(_) => "noCluster",
            Self::NoLeader => "noLeader",
            Self::NoQuorum => "noQuorum",
            Self::DeliveredStillRuns(_) => "deliveredStillRuns",
            Self::DoneEarlier => "doneEarlier",
            Self::Reopened => "servedAgain",
            Self::RefusedForGood(_) => "pushRefused",
            Self::RoleRefused(..) => "roleRefused",
            Self::VaultUnavailable(_) => "vaultUnavailable",
            Self::LedgerFull => "ledgerFull",
            Self::AddressShared(_) => "addressShared",
            Self::WrongPod => "wrongPod",
            Self::TokenUsedByAnother(_) => "tokenUsedByAnother",
            Self::HostNetworkClash => "hostNetworkClash",
            Self::NotProven(_) => "notProven",
            Self::Unreachable(_) | Self::ControllerRejected(_) => "unreachable",
            Self::Retrying(_) => "retrying",
            Self::CrashLoop(_) => "crashLoop",
            Self::Limited(_) => "limited",
            Self::Delivering => "delivering",
            Self::Queued => "queued",
            Self::NotSeen(_) => "notSeen",
            Self::AskTheLeader(..) => "askTheLeader",
        }
    }

    /// The cause, in one sentence.
    pub fn sentence(&self, name: &PodName) -> String {
        match self {
            Self::NotFound => format!("There is no pod {name}."),
            Self::Deleted(None) => format!("The pod {name} was deleted."),
            Self::Deleted(Some((attempt, state))) => {
                format!("The pod {name} was deleted; attempt {attempt} {}.", predicate(*state))
            }
            Self::Unreadable(cause) => {
                format!("The state of {name} is unknown, because it cannot be read: {}.", without_period(cause))
            }
            Self::NotWatched => format!(
                "{name} gets no token, because kubernetes.watchNamespace does not include the namespace {}.",
                name.namespace()
            ),
            Self::NotAnnotated => format!("{name} gets no token, because it has no kubernetes-vault annotations."),
            Self::Refused(refusal) => format!("{name} gets no token, because {refusal}."),
            Self::Deleting => format!("{name} gets no token, because it is being deleted."),
            Self::Delivered(Some(attempt)) => format!("{name} has its token, from attempt {attempt}."),
            Self::Delivered(None) => format!(
                "The init container of {name} has succeeded; the ledger, which keeps deliveries for {} minutes, has none \
                 for it.",
                TOMBSTONE_AGE.as_secs() / 60
            ),
            Self::DeliveredWithoutCalls => format!(
                "{name} got its first token, but its keep sidecar cannot replace it: the controller accepts no calls."
            ),
            Self::KeepFails(..) => {
                format!("{name} got its first token, but may have lost it, because its keep sidecar is not ready.")
            }
            Self::CaConfigMapNotWritten(cause) => {
                format!(
                    "{name} cannot start while the ConfigMap of its identity volume is missing: {}.",
                    cause_of(cause)
                )
            }
            Self::Label(cause) => cause.sentence(name),
            Self::Login(state) => state.sentence(name),
            Self::Secrets(cause) => cause.sentence(name),
            Self::PodFailed(Phase::Failed) => format!("{name} gets no token, because the pod has failed."),
            Self::PodFailed(_) => format!("{name} gets no token now, because its node does not report its state."),
            Self::InitWaiting => format!("{name} has no token yet, because its init container has not been started."),
            Self::InitFailed(code) => format!(
                "{name} has no token, because its init container failed with exit code {code}{}.",
                after_colon(meaning_of(*code))
            ),
            Self::NotProven(cause) => {
                format!("{name} waits, because it has not proven its identity: {}.", cause.cause())
            }
            Self::ControllerRejected(cause) => {
                format!("{name} waits, because its init container does not trust the controller: {}.", cause.cause())
            }
            Self::NoAddress => format!("{name} has no token yet, because its status has no pod IP."),
            Self::NoContainerId => {
                format!(
                    "{name} has no token yet, because its status has no containerID for the running init container."
                )
            }
            Self::NoCluster(reasons) => format!(
                "{name} waits, because this replica is in no Raft group yet{}.",
                after_colon(reasons.first().map(String::as_str))
            ),
            Self::NoLeader => format!("{name} waits, because the Raft group has no leader."),
            Self::NoQuorum => {
                format!("{name} waits, because the leader has lost its quorum: most voters do not answer it.")
            }
            Self::RoleRefused(role, cause) => {
                format!("{name} waits, because Vault issues no secret_id for its AppRole {role}: {}.", cause_of(cause))
            }
            Self::VaultUnavailable(cause) => {
                format!("{name} waits, because Vault is unavailable: {}.", cause_of(cause))
            }
            Self::LedgerFull => {
                format!("{name} waits, because the ledger is full: {MAX_ENTRIES} deliveries are unsettled.")
            }
            Self::DeliveredStillRuns(attempt) => {
                format!("{name} has its secret_id, from attempt {attempt}, but its init container has not exited yet.")
            }
            Self::DoneEarlier => {
                format!("{name} gets no further push, because its init container already has a secret_id.")
            }
            Self::Reopened => {
                format!("{name} is served again, because its init container accepted a secret_id but still runs.")
            }
            Self::RefusedForGood(Some(cause)) => {
                format!("{name} gets no token, because its init container refused the push: {}.", cause_of(cause))
            }
            // This replica knows only that the ledger's entry is closed, which both causes explain.
            Self::RefusedForGood(None) => format!(
                "{name} gets no further push, because its init container refused the last one, or already has a \
                 secret_id."
            ),
            Self::AddressShared(address) => {
                format!("{name} waits, because another live pod has the same address, {address}.")
            }
            Self::WrongPod => {
                format!(
                    "{name} waits, because the init container at its address belongs to another pod, or has the POD_NAME, \
                     POD_NAMESPACE or POD_UID of another pod."
                )
            }
            Self::TokenUsedByAnother(attempt) => format!(
                "{name} has no token, because Vault did not know the wrapping token of attempt {attempt}: another client may \
                 have used it."
            ),
            Self::HostNetworkClash => format!(
                "{name} waits, because it does not answer on port 50000 of its node, which it shares with all other \
                 processes there (hostNetwork)."
            ),
            Self::Unreachable(cause) => {
                let cause = cause.as_deref();
                // The TLS library's message for an answer without TLS.
                let is_plain = cause.is_some_and(|cause| cause.contains("corrupt message"));
                format!(
                    "{name} waits, because its init container does not answer on port 50000{}{}.",
                    after_colon(cause),
                    if is_plain { ", because the answer is not TLS" } else { "" }
                )
            }
            Self::Retrying(cause) => {
                format!(
                    "{name} has no token yet, because the last push failed{}.",
                    after_colon(cause.as_ref().map(Problem::cause))
                )
            }
            Self::CrashLoop(crashes) => format!(
                "{name} waits, because {crashes} starts of its init container in a row have failed, so \
                 the controller delays the next one."
            ),
            Self::Limited(limit) => format!("{name} waits for its turn: {}.", limit.reason()),
            Self::Delivering => format!("{name} is being served now."),
            Self::NotSeen(cause) => {
                format!("{name} waits, because the leader has not seen it running{}.", after_colon(cause.as_deref()))
            }
            Self::AskTheLeader(leader, state) => format!(
                "{name} waits for the leader, {leader}{}.",
                state.map_or_else(String::new, |state| format!("; its last attempt {}", predicate(state)))
            ),
            Self::Queued => format!("{name} has no token yet; it is in the queue, and its turn comes soon."),
        }
    }

    /// Empty if the delivery continues without help.
    pub fn advice(&self, name: &PodName) -> Vec<String> {
        let say = |texts: &[&str]| texts.iter().map(|text| (*text).to_owned()).collect();
        match self {
            Self::NotFound => say(&["Look for it: kubectl get pods --all-namespaces."]),
            Self::NotWatched => say(&[
                "Add the namespace to kubernetes.watchNamespace, or create the pod in a served namespace. For several \
                 namespaces, use \"~\" and a regular expression.",
            ]),
            Self::NotAnnotated => vec![format!(
                "Give the pod template the label {ROLE_LABEL} (docs/annotations.md). Or add the init container, and annotate \
                 the pod with {ROLE_ANNOTATION} and {CONTAINER_ANNOTATION}."
            )],
            Self::Label(cause) => cause.advice(name),
            Self::Login(state) => state.advice(name),
            Self::Secrets(cause) => cause.advice(name),
            Self::DeliveredWithoutCalls => {
                vec![
                    "The pod loses access to Vault if its token reaches the maximum TTL, or is revoked.".to_owned(),
                    sentence(ENABLE_CALLS),
                ]
            }
            Self::KeepFails(container, accepts_calls) => {
                let log = format!("Its log says why: {}.", logs_command(name, container));
                let calls = (!accepts_calls).then(|| format!("The controller accepts no calls: {ENABLE_CALLS}."));
                std::iter::once(log).chain(calls).collect()
            }
            Self::NotProven(cause) | Self::ControllerRejected(cause) | Self::CaConfigMapNotWritten(cause) => {
                remedy_of(Some(cause)).into_iter().collect()
            }
            Self::Refused(PodError::NotBound(..)) => {
                say(&["Add a binding (docs/bindings.md), or correct the pod's annotation or label."])
            }
            Self::Refused(_) => say(&["Correct the pod or its template, and create the pod again."]),
            Self::PodFailed(_) => {
                say(&["kubectl describe pod shows why. A Deployment, for example, replaces the pod."])
            }
            Self::InitWaiting => say(&[
                "kubectl describe pod shows what it waits for: a node, an image, a volume, or an earlier init container.",
            ]),
            Self::InitFailed(code) => say(&[exit_code_advice(*code)]),
            Self::NoCluster(reasons) => {
                let mut all: Vec<String> = reasons.iter().skip(1).cloned().collect();
                all.push("See kubernetes-vault status, and docs/operations.md#while-the-group-forms.".to_owned());
                all
            }
            Self::NoLeader | Self::NoQuorum => say(&[
                "Bring the other replicas back. If most are lost permanently, see docs/operations.md#lost-quorum.",
            ]),
            Self::RefusedForGood(cause) => remedy_of(cause.as_ref())
                .into_iter()
                .chain(say(&[
                    "Fix the error in the init container's log, and delete the pod: the controller does not push to \
                     this start again.",
                ]))
                .collect(),
            Self::RoleRefused(_, cause) | Self::VaultUnavailable(cause) => remedy_of(Some(cause))
                .into_iter()
                .chain(["kubernetes-vault check tests Vault, the token and the roles.".to_owned()])
                .collect(),
            Self::LedgerFull => {
                say(&["Look at kubernetes-vault status for a lost quorum, and for deliveries that are never settled."])
            }
            Self::AddressShared(_) => say(&[FIND_OTHER_POD]),
            Self::WrongPod => say(&[
                FIND_OTHER_POD,
                "Set POD_NAME, POD_NAMESPACE and POD_UID of the init container from metadata (fieldRef). With constants, \
                 it refuses the pushes for its own pod.",
                "In a virtual cluster, the pod's UID differs from the one in its mounts: set POD_UID in the init \
                 container from metadata.uid.",
            ]),
            Self::TokenUsedByAnother(_) => say(&[
                "First check that VAULT_ADDR in the pod points to the same Vault as the controller's vault.addr, and \
                 that no standby of Vault lags behind.",
                "Otherwise it may be an attack: look in Vault's audit log for the use of the wrapping token.",
                "Allow only the controller to connect to port 50000 of the pods, with a NetworkPolicy.",
            ]),
            Self::HostNetworkClash => {
                say(&["Remove hostNetwork, or run only one such pod per node: all of them need port 50000."])
            }
            Self::Unreachable(_) => say(&[
                "Check whether a NetworkPolicy or a service mesh blocks port 50000 of the pod.",
                "If that is intended, the pod must reach port 45680 of the controller instead.",
                "Check that the annotation names the kubernetes-vault init container. Its log says what it waits for.",
            ]),
            Self::Retrying(cause) => match remedy_of(cause.as_ref()) {
                Some(remedy) => vec![remedy, "The controller tries again with a new secret_id.".to_owned()],
                None => say(&["Look at the init container's log. The controller tries again with a new secret_id."]),
            },
            Self::CrashLoop(_) => say(&["The log and the exit code of the init container show why it exits."]),
            Self::Limited(_) => {
                say(&["Raise the limit in the limits section, if Vault and the cluster can handle more."])
            }
            Self::NotSeen(_) => {
                say(&["kubernetes-vault check shows whether the service account may list and watch pods."])
            }
            Self::AskTheLeader(leader, _) => vec![format!(
                "Only the leader knows the pod's turn, its retries and the last error: run kubernetes-vault explain pod \
                 {name} in {leader}."
            )],
            _ => Vec::new(),
        }
    }
}

fn exit_code_advice(code: i32) -> &'static str {
    match code {
        2 => "Correct the variables of the init container, or the pod's references to secrets; its log names them.",
        3 => {
            "The controller serves its next start. If that fails too, check whether a NetworkPolicy or a service mesh \
                 blocks the push, and whether TIMEOUT is too short. The Events of the pod name the controller's errors."
        }
        4 => {
            "Mount a writable volume at CREDENTIALS_PATH in the init container. With secrets, also at SECRETS_PATH and \
              SECRET_ENV_PATH."
        }
        5 => "Another process listens on port 50000: another pod with hostNetwork on that node, or a sidecar.",
        6 => "Compare VAULT_ROLE_ID with the role_id of the AppRole that the annotation names.",
        7 => "Correct the volume at IDENTITY_PATH: see docs/bindings.md#authentication.",
        _ => "The init container's log says why.",
    }
}

/// The meaning of the exit codes of the kubernetes-vault init container.
pub(super) fn meaning_of(code: i32) -> Option<&'static str> {
    Some(match code {
        2 => "its environment variables are invalid",
        3 => "it received no usable push within its TIMEOUT",
        4 => "it cannot write to CREDENTIALS_PATH, or to a volume for secrets",
        5 => "it cannot listen on port 50000",
        6 => "Vault refuses its VAULT_ROLE_ID",
        7 => "it cannot use the token or ca.crt in IDENTITY_PATH",
        137 => "it was killed, for example because it ran out of memory",
        143 => "it was stopped",
        _ => return None,
    })
}

/// The end of a sentence whose subject is the attempt.
fn predicate(state: AttemptState) -> &'static str {
    match state {
        AttemptState::Claimed => "has no secret_id yet",
        AttemptState::Issued => "has a secret_id, which may have been sent",
        AttemptState::Unknown => "was sent, but no complete answer came",
        AttemptState::Over(Verdict::Accepted) => "was accepted by its init container",
        AttemptState::Over(Verdict::Refused | Verdict::RefusedForGood) => "was refused by its init container",
        AttemptState::Over(Verdict::NeverSent) => "was cancelled before its secret_id was sent",
        AttemptState::Over(Verdict::Lost | Verdict::Unknown) => "ended without an answer from its init container",
    }
}

pub(super) fn logs_command(name: &PodName, container: &str) -> String {
    format!("kubectl -n {} logs {} -c {container}", name.namespace(), name.name())
}

/// The pod's author controls such a text, so it must not add lines or control the operator's terminal.
pub(super) fn one_line(text: &str) -> String {
    let words = text.split(|c: char| c.is_control() || c.is_whitespace()).filter(|word| !word.is_empty());
    words.collect::<Vec<_>>().join(" ")
}

pub(super) fn after_colon(cause: Option<&str>) -> String {
    cause.map_or_else(String::new, |cause| format!(": {}", without_period(cause)))
}

fn cause_of(problem: &Problem) -> &str {
    without_period(problem.cause())
}

/// The remedy as a sentence.
fn remedy_of(cause: Option<&Problem>) -> Option<String> {
    cause?.remedy().map(sentence)
}
