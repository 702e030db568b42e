//! How the process exits: exit codes, the last log line, and the termination message.
//!
//! | code | cause |
//! |---|---|
//! | 0 | done: the files are written (also: `version` and `--help`) |
//! | 1 | an internal error |
//! | 2 | an invalid environment variable, or a reference that cannot be resolved |
//! | 3 | TIMEOUT passed without a usable push |
//! | 4 | a volume is missing, not writable or full |
//! | 5 | cannot listen on port 50000 |
//! | 6 | Vault refuses VAULT_ROLE_ID |
//! | 7 | IDENTITY_PATH cannot be used |
//! | 8 | `keep` or `ready` finds no token, or `ready` finds an expired secret |
//! | 9 | Vault does not accept the token from the pod's address |
//! | 10 | the login has worked, but a secret cannot be delivered |
//! | 11 | the login with the service account has failed |
//! | 12 | `keep` asks the kubelet to restart all containers |
//! | 143 | SIGTERM |
//!
//! The termination message never contains a secret: every user who may read the pod can read it.

use std::fs::OpenOptions;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;

use crate::{log, variables};

/// The kubelet mounts this file, and copies it to `terminated.message` in the pod's status.
const TERMINATION_LOG: &str = "/dev/termination-log";

/// The kubelet truncates longer messages.
const TERMINATION_BYTES_MAX: usize = 4096;

/// The rest of the message is for the attempt, the advice, and the number of further errors.
const ERRORS_BYTES_MAX: usize = TERMINATION_BYTES_MAX - 512;

/// Kubernetes replaces no pod of a StatefulSet that has never been ready, so a corrected template would have no effect.
const STATEFUL_SET_ADVICE: &str = "After a change of the StatefulSet, also delete this pod.";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    Internal,
    Configuration,
    /// It would not reach the application as its value.
    Reference,
    Timeout,
    Directory,
    /// A volume for secrets.
    Volume,
    Listen,
    RoleId,
    Identity,
    NoToken,
    TokenAddress,
    Secret,
    Login,
    /// No failure: ON_CHANGE=restart-containers.
    Restart,
    Terminated,
}

impl Cause {
    pub(crate) const fn code(self) -> u8 {
        match self {
            Self::Internal => 1,
            Self::Configuration | Self::Reference => 2,
            Self::Timeout => 3,
            Self::Directory | Self::Volume => 4,
            Self::Listen => 5,
            Self::RoleId => 6,
            Self::Identity => 7,
            Self::NoToken => 8,
            Self::TokenAddress => 9,
            Self::Secret => 10,
            Self::Login => 11,
            Self::Restart => 12,
            // 128 + SIGTERM, as a shell reports it.
            Self::Terminated => 143,
        }
    }

    /// The first word of the termination message.
    const fn word(self) -> &'static str {
        match self {
            Self::Internal => "internal",
            Self::Configuration => "configuration",
            Self::Reference => "reference",
            Self::Timeout => "timeout",
            Self::Directory | Self::Volume => "directory",
            Self::Listen => "listen",
            Self::RoleId => "role-id",
            Self::Identity => "identity",
            Self::NoToken => "no-token",
            Self::TokenAddress => "token-address",
            Self::Secret => "secret",
            Self::Login => "login",
            Self::Restart => "restart",
            Self::Terminated => "terminated",
        }
    }

    pub(crate) fn advice(self) -> &'static str {
        match self {
            Self::Internal => "The kubelet restarts this container.",
            Self::Configuration if variables::is_from_label() => "Correct the pod template.",
            Self::Configuration => "Correct the environment of this init container in the pod's spec.",
            Self::Reference => "See docs/references.md.",
            Self::Timeout => {
                "Look at the pod's Events (kubectl describe pod); likely causes: no kubernetes-vault controller is \
                 running or leading, its watchNamespace does not cover this namespace, the annotations \
                 pod.boostport.com/vault-approle or pod.boostport.com/vault-init-container are missing, misspelt \
                 or name another container, a NetworkPolicy blocks port 50000. A copy by `kubectl debug --copy-to` needs \
                 --keep-annotations."
            }
            Self::Directory => {
                "Mount a volume that this container can write to at CREDENTIALS_PATH, which must not be a symbolic link."
            }
            Self::Volume => {
                "Mount an emptyDir there that this container can write to, and run `keep` as the same user: see \
                 docs/references.md."
            }
            Self::Secret => "No secret was written.",
            Self::Login => "See docs/service-account-login.md.",
            Self::Restart => "Exiting, so that the kubelet restarts all containers of the pod.",
            Self::Listen => "Another process of this pod (or of the node, with hostNetwork) uses the port. Stop it.",
            Self::RoleId => {
                "Compare VAULT_ROLE_ID with `vault read auth/<mount>/role/<role>/role-id`; the annotation \
                 pod.boostport.com/vault-approle names the role."
            }
            Self::Identity => {
                "Mount a projected volume there, with a serviceAccountToken for the controller and the ConfigMap with its \
                 ca.crt: see docs/bindings.md#authentication."
            }
            Self::NoToken => {
                "Start `keep` after the init container that logs in, with the same volumes. It can replace a token only \
                 with the volume at IDENTITY_PATH; without it, delete the pod."
            }
            Self::TokenAddress => {
                "Behind a proxy or NAT, Vault does not see the pod's address: its audit log shows which one it sees. Add \
                 that address to tokenCIDRs of the binding, remove tokenCIDRs, or let pods reach Vault directly."
            }
            Self::Terminated => "No credentials were written.",
        }
    }
}

/// Why the process exits without credentials.
#[derive(Clone, Debug)]
pub(crate) struct ExitError {
    pub(crate) cause: Cause,
    /// Whole sentences, without secrets.
    pub(crate) what: String,
    /// The value of this key of a secret cannot be written.
    pub(crate) key: Option<String>,
    /// The push that was accepted before the failure.
    attempt: Option<String>,
}

impl ExitError {
    pub(crate) fn new(cause: Cause, what: impl Into<String>) -> Self {
        Self { cause, what: what.into(), key: None, attempt: None }
    }

    pub(crate) fn about_key(self, key: Option<String>) -> Self {
        Self { key, ..self }
    }

    pub(crate) fn panicked() -> Self {
        Self::new(Cause::Internal, "A request has panicked.")
    }

    /// Without the attempt, the controller would read the exit code as a refused push.
    pub(crate) fn after(self, attempt: Option<String>) -> Self {
        Self { attempt, ..self }
    }

    /// Writes the last log line and the termination message.
    pub(crate) fn report(&self) {
        let mut what = self.what.clone();
        let is_in_template =
            matches!(self.cause, Cause::Configuration | Cause::Reference | Cause::Secret | Cause::Login);
        if is_in_template && variables::get("IN_STATEFUL_SET").is_some() {
            what = format!("{what} {STATEFUL_SET_ADVICE}");
        }

        let text = format!("{what} {}", self.cause.advice());
        // Without a controller the pod has no Event, so `kubectl describe pod` shows only this message. It includes
        // the advice.
        let message = if matches!(self.cause, Cause::Timeout | Cause::Volume) { &text } else { &what };
        leave_message_after(self.attempt.as_deref(), &format!("{}: {message}", self.cause.word()));
        if self.cause == Cause::Restart { log::warning(&text) } else { log::fatal(&text) }
    }
}

/// Joins as many errors as fit into the termination message. A log line is shorter, so each error also gets its own.
pub(crate) fn join_errors(errors: &[String]) -> String {
    let mut bytes = 0;
    let fitting = errors.iter().take_while(|error| {
        let is_first = bytes == 0;
        bytes += error.len() + 1;
        is_first || bytes <= ERRORS_BYTES_MAX
    });
    let (shown, others) = errors.split_at(fitting.count());
    errors.iter().skip(1).for_each(|error| log::error(error));

    match others.len() {
        0 => shown.join(" "),
        count => format!("{} The log has {count} more.", shown.join(" ")),
    }
}

/// The controller reads the attempt from the first line.
pub(crate) fn leave_message_after(attempt: Option<&str>, text: &str) {
    let first_line = attempt.map(|id| wire::answer::attempt_body(id) + "\n");
    leave_message(&(first_line.unwrap_or_default() + text));
}

pub(crate) fn append_to_message(line: &str) {
    let earlier = std::fs::read_to_string(TERMINATION_LOG).unwrap_or_default();
    leave_message(format!("{earlier}\n{line}").trim_start());
}

/// Writes the termination message. Outside of Kubernetes the file does not exist, and it is not created.
pub(crate) fn leave_message(text: &str) {
    let end = text.floor_char_boundary(TERMINATION_BYTES_MAX);
    let file = OpenOptions::new()
        .write(true)
        .truncate(true)
        .custom_flags(rustix::fs::OFlags::NOFOLLOW.bits().cast_signed())
        .open(TERMINATION_LOG);
    if let Ok(mut file) = file {
        // The process exits, so an error cannot be reported.
        let _ = file.write_all(&text.as_bytes()[..end]);
    }
}
