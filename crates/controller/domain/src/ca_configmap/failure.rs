//! Why the ConfigMap was not written, and what to do. The log, the Event, `explain` and `check` share these texts.

use crate::problem::Problem;

/// A policy's message can be long. An Event's note has 1,024 bytes, and the remedy must fit too.
const MAX_MESSAGE_BYTES: usize = 600;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum FailureKind {
    NoPermission,
    /// Another owner has set a field to a different value.
    Conflict,
    /// The namespace is deleted or terminating.
    NamespaceGone,
    /// A quota, an admission policy, or an outage.
    Other,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WriteFailure {
    pub kind: FailureKind,
    pub problem: Problem,
}

impl WriteFailure {
    /// `code`: the HTTP status, if the API server answered. `message` says what it answered.
    pub fn new(namespace: &str, name: &str, code: Option<u16>, message: &str) -> Self {
        // Authorization, quotas and policies all answer 403 with the reason Forbidden. Only the text differs.
        let (kind, remedy) = match code {
            Some(404) => (FailureKind::NamespaceGone, "create the namespace"),
            Some(403) if message.contains("because it is being terminated") => {
                (FailureKind::NamespaceGone, "use another namespace")
            }
            Some(403) if message.contains("resource \"configmaps\" in API group") => (
                FailureKind::NoPermission,
                "grant the permission that `kubernetes-vault check` names, or create the ConfigMap with `kubernetes-vault ca`",
            ),
            Some(409) => (FailureKind::Conflict, "if another owner declares it, update or delete it"),
            Some(403) if message.contains("quota") => (FailureKind::Other, "raise the namespace's quota of ConfigMaps"),
            Some(400 | 403 | 422) => (
                FailureKind::Other,
                "exempt it from the admission policy, or add the required labels with kubernetes.caConfigMapLabels",
            ),
            _ => (FailureKind::Other, "check the API server and its admission webhooks"),
        };

        let message = &message[..message.floor_char_boundary(MAX_MESSAGE_BYTES)];
        let cause = format!("the ConfigMap {namespace}/{name} cannot be written: {message}");
        Self { kind, problem: Problem::new(cause, remedy) }
    }
}
