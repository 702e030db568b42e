//! Causes in the pod's secrets: the init container reads them, has failed to deliver them, or has refused a reference.
//!
//! None of them may read as a refused push. The controller knows only what the pod's status says, never a secret.

use domain::ids::AttemptId;
use domain::limits::Limit;
use domain::pod::{ContainerState, Phase, Pod, Termination};
use domain::pod_name::PodName;

use super::wording::{after_colon, logs_command, meaning_of, one_line};
use super::{Conclusion, ConfigError, Facts, entry_of, status};

/// Starts the termination message about a reference in a Secret or ConfigMap. Its exit code also has other causes.
const REFERENCE_WORD: &str = "reference: ";

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SecretsCause {
    /// `attempt`: `None` if the answer to the push was lost.
    Reading { container: String, attempt: Option<AttemptId> },
    /// `message`: the termination message, without its attempt.
    Failed { container: String, code: i32, message: String },
    /// In a Secret or ConfigMap. `message`: the termination message.
    ReferenceNotResolved { message: String },
    /// `message`: the kubelet's.
    VariableMissing { container: String, message: String },
}

pub(super) fn cause(facts: &Facts<'_>, pod: &Pod, general: &Conclusion) -> Option<SecretsCause> {
    let container = pod.role_request.as_ref()?.container.as_deref()?.to_owned();
    let status = status(pod)?;
    match (general, &status.state) {
        (Conclusion::DeliveredStillRuns(attempt), _) if facts.spec.reads_secrets => {
            Some(SecretsCause::Reading { container, attempt: Some(attempt.clone()) })
        }
        // It closes its port before it reads secrets.
        (Conclusion::Unreachable(_), ContainerState::Running { id: Some(id), .. }) if facts.spec.reads_secrets => {
            entry_of(facts.ledger, id)?.unsettled().next()?;
            Some(SecretsCause::Reading { container, attempt: None })
        }
        (Conclusion::InitFailed(_) | Conclusion::PodFailed(Phase::Failed), ContainerState::Terminated(end)) => {
            failed(facts, container, end)
        }
        // The kubelet or the controller delays the next start because of this failure.
        (Conclusion::InitFailed(_) | Conclusion::CrashLoop(_) | Conclusion::Limited(Limit::Pod), _) => {
            failed(facts, container, status.last.as_ref()?)
        }
        (Conclusion::Delivered(_), _) => match facts.spec.config_error.clone()? {
            ConfigError::FileKeyRef { container, message } => {
                Some(SecretsCause::VariableMissing { container, message: one_line(&message) })
            }
            ConfigError::RoleId { .. } => None,
        },
        _ => None,
    }
}

fn failed(facts: &Facts<'_>, container: String, end: &Termination) -> Option<SecretsCause> {
    let message = facts.spec.init_message.as_deref().or(end.message.as_deref()).unwrap_or_default();
    if message.starts_with(REFERENCE_WORD) {
        return Some(SecretsCause::ReferenceNotResolved { message: text_of(message) });
    }
    end.failed_after_push().then(|| SecretsCause::Failed { container, code: end.exit_code, message: text_of(message) })
}

/// A termination message without its attempt, and without the word that repeats the exit code, such as `secret: `.
pub(super) fn text_of(message: &str) -> String {
    let message = match message.starts_with("attempt=") {
        true => message.split_once('\n').unwrap_or_default().1,
        false => message,
    };
    one_line(message.split_once(": ").filter(|(word, _)| !word.contains(' ')).map_or(message, |(_, rest)| rest))
}

/// The cause, and the remaining sentences.
pub(super) fn split(message: &str) -> (&str, &str) {
    message.split_once(". ").unwrap_or((message, ""))
}

impl SecretsCause {
    pub(super) fn kind(&self) -> &'static str {
        match self {
            Self::Reading { .. } => "readingSecrets",
            Self::Failed { .. } => "secretFailed",
            Self::ReferenceNotResolved { .. } => "referenceNotResolved",
            Self::VariableMissing { .. } => "variableMissing",
        }
    }

    pub(super) fn sentence(&self, name: &PodName) -> String {
        match self {
            Self::Reading { attempt: Some(attempt), .. } => {
                format!("{name} has its token, from attempt {attempt}, and its init container is reading its secrets.")
            }
            Self::Reading { attempt: None, .. } => format!(
                "{name} probably has its token and is reading its secrets: the answer to its push was lost, and its \
                 init container no longer listens."
            ),
            Self::Failed { code, message, .. } => {
                let (cause, _) = split(message);
                let cause = if cause.is_empty() { meaning_of(*code) } else { Some(cause) };

                format!(
                    "{name} got its token, but its init container could not deliver its secrets, and exited with {code}{}.",
                    after_colon(cause)
                )
            }
            Self::ReferenceNotResolved { message } => format!(
                "{name} does not start, because a reference cannot be resolved{}.",
                after_colon(Some(split(message).0))
            ),
            Self::VariableMissing { container, message } => format!(
                "{name} got its token, but its container {container} cannot start without the variable of a \
                 fileKeyRef{}.",
                after_colon(Some(split(message).0))
            ),
        }
    }

    pub(super) fn advice(&self, name: &PodName) -> Vec<String> {
        match self {
            Self::Reading { container, .. } => vec![format!(
                "If Vault is sealed, slow or limits the rate, the init container tries again until its TIMEOUT. Its \
                 log says what it waits for: {}.",
                logs_command(name, container)
            )],
            Self::Failed { container, message, .. } => {
                let remedy = match split(message).1 {
                    "" => "Check the reference, the secret and the AppRole's policy (docs/references.md).",
                    remedy => remedy,
                };

                vec![
                    remedy.to_owned(),
                    format!("Its log has the details: {}.", logs_command(name, container)),
                    "Each new start of the init container gets a new secret_id, and reads the secrets again."
                        .to_owned(),
                ]
            }
            Self::ReferenceNotResolved { message } => {
                let remedy = Some(split(message).1).filter(|remedy| !remedy.is_empty());
                remedy.into_iter().chain(["See docs/helm-charts.md."]).map(str::to_owned).collect()
            }
            Self::VariableMissing { message, .. } if message.contains("VAULT_NEEDS_KUBELET") => vec![
                "The kubelet of its node would give the variables wrong values. Upgrade the node to 1.35, choose \
                 another node, or use vault-secret-files (docs/references.md)."
                    .to_owned(),
            ],
            Self::VariableMissing { container, .. } => vec![
                format!(
                    "SECRET_ENV of the init container needs a line {container}/VARIABLE=REFERENCE for each fileKeyRef."
                ),
                format!(
                    "The fileKeyRef must name the volume at SECRET_ENV_PATH, the path {container}.env, and the \
                     variable as its key. The init container must run before this container (docs/references.md)."
                ),
            ],
        }
    }
}
