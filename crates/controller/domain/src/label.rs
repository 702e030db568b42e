//! The label and the annotations that the admission policies read (docs/annotations.md).
//!
//! The controller looks at them only to report problems. A delivery depends on the two annotations that the mutating policy adds.

use super::pod::ROLE_ANNOTATION;
use super::restart::ON_CHANGE_ANNOTATION;

pub const ROLE_LABEL: &str = ROLE_ANNOTATION;

/// The label of the service account login. It is also an annotation.
pub const ACCOUNT_ROLE_LABEL: &str = "pod.boostport.com/vault-role";

/// With the value `ignore`, the application resolves references itself.
pub const UNRESOLVED_ANNOTATION: &str = "pod.boostport.com/vault-unresolved-references";

/// With the value `true`, no variable of the pod is a reference.
pub const LITERAL_ENV_ANNOTATION: &str = "pod.boostport.com/vault-literal-env";

/// A new value makes `keep` read the secrets now.
pub const REFRESH_ANNOTATION: &str = "pod.boostport.com/vault-refresh";

/// Lines `CONTAINER/VARIABLE`: the variables whose `vault:` value is text, because their author escaped it.
pub const ESCAPED_ANNOTATION: &str = "pod.boostport.com/vault-escaped";

/// Why the mutating policy did not change the pod. The validating policy refuses a pod that has it.
pub const ERROR_ANNOTATION: &str = "pod.boostport.com/vault-error";

/// They have the prefix of the controller's annotations, but are not misspellings of them.
pub const POLICY_ANNOTATIONS: [&str; 22] = [
    ACCOUNT_ROLE_LABEL,
    ON_CHANGE_ANNOTATION,
    "pod.boostport.com/vault-resolve",
    UNRESOLVED_ANNOTATION,
    LITERAL_ENV_ANNOTATION,
    "pod.boostport.com/vault-secret-env",
    "pod.boostport.com/vault-secrets-path",
    "pod.boostport.com/vault-secret-files",
    "pod.boostport.com/vault-keep",
    "pod.boostport.com/vault-may-expire",
    "pod.boostport.com/vault-readiness",
    "pod.boostport.com/vault-containers",
    "pod.boostport.com/vault-credentials",
    "pod.boostport.com/vault-discard-token",
    REFRESH_ANNOTATION,
    "pod.boostport.com/vault-refresh-interval",
    "pod.boostport.com/vault-all-keys",
    "pod.boostport.com/vault-run-as-user",
    "pod.boostport.com/vault-cpu",
    "pod.boostport.com/vault-memory",
    ESCAPED_ANNOTATION,
    ERROR_ANNOTATION,
];
