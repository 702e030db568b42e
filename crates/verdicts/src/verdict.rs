//! The state of one secret in one pod, with its reason and its remedy.

use std::fmt;

use references::{Source, encode};
use serde::{Serialize, Serializer};

/// A workload has the last state in this order that one of its secrets has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum State {
    Current,
    Unknown,
    Failing,
    Outdated,
    Expired,
    Missing,
    Unresolved,
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Verdict {
    pub state: State,
    pub detail: String,
    pub advice: Option<Advice>,
    /// It is percent-encoded, as in a reference. It is `None` if the pod does not say which secret is concerned.
    pub path: Option<String>,
}

impl Verdict {
    pub(crate) const CURRENT: Self = Self { state: State::Current, detail: String::new(), advice: None, path: None };

    pub fn new(state: State, detail: impl Into<String>, advice: Advice) -> Self {
        Self { state, detail: detail.into(), advice: Some(advice), path: None }
    }

    pub(crate) fn about(self, source: &Source) -> Self {
        Self { path: Some(path_of(source)), ..self }
    }

    /// Whether no wait and no restart can make it `current`.
    pub fn is_unprovable(&self) -> bool {
        use Advice::{NoVault, OtherVault, SubkeysRule, Unversioned};
        matches!(self.advice, Some(NoVault | OtherVault | SubkeysRule | Unversioned))
    }
}

pub(crate) fn path_of(source: &Source) -> String {
    format!("{}{}", source.namespace(), encode(&source.path))
}

/// A remedy, or a limit of the state `current`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Advice {
    AddLabel,
    CheckInjection,
    Lint,
    Restore,
    Restart,
    AwaitReaction,
    Refresh,
    InitLog,
    SidecarLog,
    Starting,
    OlderRelease,
    CutList,
    RotatedLog,
    LogAccess,
    NoVault,
    VaultAccess,
    SubkeysRule,
    OtherVault,
    Unversioned,
    UnseenObject,
    AwaitCheck,
    MaybeUnread,
    UnseenRevocation,
    LateRevocation,
}

impl Advice {
    pub fn text(self) -> &'static str {
        match self {
            Self::AddLabel => {
                "Add the label pod.boostport.com/vault-approle or vault-role to the pod template. If the application has stored the reference as its password, change the password."
            }
            Self::CheckInjection => "Run kubernetes-vault check --injection, and then create the pod again.",
            Self::Lint => "Run kubernetes-vault lint on the workload's manifest. It says how to resolve the reference.",
            Self::Restore => {
                "A new pod would not start. Write the secret again, restore it with vault kv undelete, or correct the reference."
            }
            Self::Restart => {
                "Restart the pods, as with kubectl rollout restart. The annotation pod.boostport.com/vault-on-change does that after each change."
            }
            Self::AwaitReaction => {
                "The pods have asked for a restart or a reload. If none comes, read their Events and the sidecar's log."
            }
            Self::Refresh => {
                "The sidecar reads the secret within its refresh interval. To make it read now, give the pods' annotation pod.boostport.com/vault-refresh a new value."
            }
            Self::InitLog => "kubectl describe pod and the log of vault-init have the cause and the remedy.",
            Self::SidecarLog => "The log of vault-keep has the cause and the remedy.",
            Self::Starting => "Try again later. kubectl describe pod shows what the pod waits for.",
            Self::OlderRelease => {
                "Pods publish their versions from kubernetes-vault 0.7.0. Upgrade it, and restart the pods."
            }
            Self::CutList => {
                "The sidecar's log has room for the whole list: add the annotation pod.boostport.com/vault-keep: \"true\"."
            }
            Self::RotatedLog => {
                "The sidecar repeats its summary within five minutes, or after a new value of the annotation pod.boostport.com/vault-refresh."
            }
            Self::LogAccess => {
                "kubectl logs must work for these pods. Check their node, and your permission for pods/log."
            }
            Self::NoVault => "To compare with Vault, set VAULT_ADDR, and run vault login or set VAULT_TOKEN.",
            Self::VaultAccess => "Check VAULT_ADDR and VAULT_CACERT with vault status.",
            Self::SubkeysRule => {
                "Check the path, and that your token is valid. It needs the permission read on MOUNT/subkeys/PATH."
            }
            Self::OtherVault => {
                "Run this again with the VAULT_ADDR and VAULT_NAMESPACE of these pods. If the mount was created again, restart them."
            }
            Self::Unversioned => {
                "Only a read of the value could prove anything, and this command reads none. Restart the pods after a change."
            }
            Self::UnseenObject => "Pass the object with --existing FILE, or name it with --no-references-in.",
            Self::AwaitCheck => {
                "That takes a few seconds. A sidecar cannot check while Vault is down, or with token_num_uses."
            }
            Self::MaybeUnread => {
                "An application that reads a file only once needs a restart or a reload: see the annotation pod.boostport.com/vault-on-change."
            }
            Self::UnseenRevocation => "These credentials have not expired, but a revocation would not show here.",
            Self::LateRevocation => {
                "A revocation shows only after the sidecar's next check, which a new value of the annotation pod.boostport.com/vault-refresh starts."
            }
        }
    }
}

impl Serialize for Advice {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.text())
    }
}
