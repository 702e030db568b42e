//! The state of one secret in one pod, with its reason and its remedy.

use std::fmt;

use references::Source;
use serde::{Serialize, Serializer};

use crate::selection::path_of;

/// A workload has the last state in this order that one of its secrets has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum State {
    Current,
    /// Nothing shows that a container has an older value, and nothing rules it out.
    Unproven,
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
#[serde(rename_all = "camelCase")]
pub struct Verdict {
    pub state: State,
    pub detail: String,
    /// Only a proven verdict needs none.
    pub advice: Option<Advice>,
    /// It is percent-encoded, as in a reference. It is `None` if the pod does not say which secret is concerned.
    pub path: Option<String>,
    /// The KV version that the pod has.
    pub version: Option<i64>,
    pub vault_version: Option<i64>,
    /// Each pod has its own, so a row shows the earliest.
    #[serde(skip)]
    pub expires_seconds: Option<i64>,
    /// The earliest expiry that nothing will renew.
    #[serde(skip)]
    pub final_expiry_seconds: Option<i64>,
    /// It is outdated by its version, and the values may be the same.
    #[serde(skip)]
    pub(crate) knows_only_version: bool,
}

impl Verdict {
    pub(crate) const PROVEN: Self = Self {
        state: State::Current,
        detail: String::new(),
        advice: None,
        path: None,
        version: None,
        vault_version: None,
        expires_seconds: None,
        final_expiry_seconds: None,
        knows_only_version: false,
    };

    pub fn new(state: State, detail: impl Into<String>, advice: Advice) -> Self {
        Self { state, detail: detail.into(), advice: Some(advice), ..Self::PROVEN }
    }

    pub(crate) fn doubt(detail: impl Into<String>, advice: Advice) -> Self {
        Self::new(State::Unproven, detail, advice)
    }

    pub(crate) fn other_version(detail: impl Into<String>, advice: Advice) -> Self {
        Self { knows_only_version: true, ..Self::new(State::Outdated, detail, advice) }
    }

    pub fn is_proven(&self) -> bool {
        self.state == State::Current
    }

    pub(crate) fn about(self, source: &Source) -> Self {
        Self { path: Some(path_of(source)), ..self }
    }

    /// Whether no wait and no restart can prove it. The user must run the command in another way.
    pub fn is_unprovable(&self) -> bool {
        use Advice::*;

        matches!(
            self.advice,
            Some(
                NoVault
                    | Cache
                    | OtherVault
                    | SubkeysRule
                    | StaticRoleRule
                    | Unversioned
                    | UnseenRevocation
                    | LateRevocation
            )
        )
    }
}

/// A remedy, for each state but [`State::Current`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Advice {
    AddLabel,
    CheckInjection,
    Lint,
    ResolveEdit,
    Restore,
    AddKey,
    CorrectAllKeys,
    NewCertificate,
    Restart,
    AwaitReaction,
    Refresh,
    Unpin,
    RestartAfterTime,
    RefreshAfterTime,
    ReplaceLease,
    AddApplication,
    DescribePod,
    InitLog,
    SidecarLog,
    WriterLog,
    StartWriter,
    AwaitWriter,
    WriterFirst,
    RemovedSecret,
    KeptSecret,
    AwaitRenewal,
    Starting,
    NoSummary,
    OtherRelease,
    CutList,
    OtherInitList,
    SameSettings,
    HiddenReferences,
    RotatedLog,
    LogAccess,
    NoVault,
    VaultAccess,
    Cache,
    WrongClock,
    SubkeysRule,
    StaticRoleRule,
    OtherVault,
    Unversioned,
    UncheckedKeys,
    WriteReferences,
    UnseenObject,
    AwaitCheck,
    MaybeUnread,
    MaybeNotReloaded,
    UncertainStart,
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
            Self::ResolveEdit => {
                "The containers do not have what the edited object asks for. Fix the cause in the log of vault-init, and then replace the pods."
            }
            Self::Restore => {
                "A new pod would not start. Write the secret again, restore it with vault kv undelete, or correct the reference."
            }
            Self::AddKey => {
                "Run kubernetes-vault env-from again, and apply what it writes. To leave the key out, add --except KEY."
            }
            Self::CorrectAllKeys => {
                "Correct the annotation pod.boostport.com/vault-all-keys, as kubernetes-vault env-from prints it, or remove it."
            }
            Self::NewCertificate => {
                "Write a new certificate to Vault, or let the PKI engine issue it. Then restart the pods that have no sidecar."
            }
            Self::Restart => {
                "Restart the pods, as with kubectl rollout restart. The annotation pod.boostport.com/vault-on-change does that after each change."
            }
            Self::AwaitReaction => {
                "The pods have asked for a restart or a reload. If none comes, read their Events and the sidecar's log."
            }
            Self::Refresh => {
                "The sidecar reads the secret within its refresh interval. To make it read now, run this with --refresh, which gives the pods' annotation pod.boostport.com/vault-refresh a new value."
            }
            Self::Unpin => {
                "If the pin is not intended, change ?version= to the newest version, or remove it, and replace the pods. If that version is deleted, write a new one first."
            }
            Self::RestartAfterTime => "Restart the pods once that time has passed, as with kubectl rollout restart.",
            Self::RefreshAfterTime => {
                "Once that time has passed, run this with --refresh, which gives the pods' annotation pod.boostport.com/vault-refresh a new value. Restart the pods that ignore it."
            }
            Self::ReplaceLease => {
                "Once that time has passed, run this with --refresh, which gives the pods' annotation pod.boostport.com/vault-refresh a new value. That replaces a revoked lease. If the lease stays, check that your revocation has succeeded, and restart the pods."
            }
            Self::AddApplication => {
                "Correct the AppRole's name in the pod template. If it is right, add the application to installation.applications, and run kubernetes-vault apply, which writes its role_id into the namespace."
            }
            Self::DescribePod => "kubectl describe pod has the cause.",
            Self::InitLog => "kubectl describe pod and the log of vault-init have the cause and the remedy.",
            Self::SidecarLog => "The log of vault-keep has the cause and the remedy.",
            Self::WriterLog => {
                "kubectl describe pod has the cause and the remedy. Until then, the Secret keeps its last values."
            }
            Self::StartWriter => {
                "Start its writer, or give it an entry again. To remove the Secret instead, delete the ConfigMap vault-secret-NAME."
            }
            Self::AwaitWriter => "Try again in a few seconds.",
            Self::WriterFirst => {
                "Follow the advice for that Secret, or for the pod that writes it. Then restart these pods."
            }
            Self::RemovedSecret => {
                "Replace these pods with pods that do not read that Secret. If another program writes it now, restart them, and then delete its name from the ConfigMap kubernetes-vault-written-secrets."
            }
            Self::KeptSecret => {
                "Check that this Secret is gone, or that another program has replaced its values. Then delete its name from the ConfigMap kubernetes-vault-written-secrets."
            }
            Self::AwaitRenewal => {
                "Try again later, because the sidecar is replacing these credentials. If they stay, the log of vault-keep has the cause and the remedy."
            }
            Self::Starting => "Try again later. kubectl describe pod shows what the pod waits for.",
            Self::NoSummary => {
                "Restart the pods with the current init image, and with the default terminationMessagePath for our containers."
            }
            Self::OtherRelease => {
                "The pods have the init image of another version. Use this command in that version, which knows the cause and the remedy."
            }
            Self::CutList => {
                "The sidecar's log has room for the whole list: add the annotation pod.boostport.com/vault-keep: \"true\"."
            }
            Self::OtherInitList => {
                "Restart the pods with the current init image. If this stays, give a container that gets only a token an empty SECRET_FILES. Otherwise the list is too long: move some references to our first init container and its sidecar."
            }
            Self::SameSettings => {
                "Give the sidecar the same SECRET_ENV, SECRET_FILES, SECRET_RESOLVE and envFrom as the init container, and replace the pods."
            }
            Self::HiddenReferences => {
                "Restart the pods with the current init image. If they get only a token, give our containers an empty SECRET_ENV and an empty SECRET_FILES in env."
            }
            Self::RotatedLog => {
                "The sidecar repeats its summary within five minutes, or after a new value of the annotation pod.boostport.com/vault-refresh."
            }
            Self::LogAccess => {
                "kubectl logs must work for these pods. Check their node, and your permission for pods/log."
            }
            Self::NoVault => "To compare with Vault, set VAULT_ADDR, and run vault login or set VAULT_TOKEN.",
            Self::VaultAccess => "Check VAULT_ADDR and VAULT_CACERT with vault status.",
            Self::Cache => {
                "For a proof, set VAULT_ADDR to Vault itself, and not to a cache such as Vault Proxy. Unset VAULT_AGENT_ADDR."
            }
            Self::WrongClock => {
                "Correct the clock of the proxy or ingress through which the pods reach Vault, or that of their nodes. Then restart the pods."
            }
            Self::SubkeysRule => {
                "Check the path, and that your token is valid. It needs the permission read on MOUNT/subkeys/PATH. MOUNT/metadata/PATH shows the versions, but not the keys. Vault also answers 403 if the mount was moved or disabled, and a new pod would then not start."
            }
            Self::StaticRoleRule => {
                "Your token needs the permission read on MOUNT/static-roles/NAME, which has no password. Or state when the role was rotated, with --changed-at TIME."
            }
            Self::OtherVault => {
                "Run this again with the VAULT_ADDR and VAULT_NAMESPACE of these pods. If the mount was created again, restart them."
            }
            Self::Unversioned => "Vault does not say when this secret has changed. State that with --changed-at TIME.",
            Self::UncheckedKeys => {
                "Only a read of the value shows its keys, and this command reads none. To check only the other secrets, name their PATH."
            }
            Self::WriteReferences => "Write a reference for each key yourself.",
            Self::UnseenObject => "Pass the object with --existing FILE, or name it with --no-references-in.",
            Self::AwaitCheck => {
                "That takes a few seconds. A sidecar cannot check while Vault is down. With token_num_uses it never does, so restart such pods."
            }
            Self::MaybeUnread => {
                "Restart the pods for a proof, or if the application reads a file only once. The annotation pod.boostport.com/vault-on-change does that after each change, or asks for a reload."
            }
            Self::MaybeNotReloaded => {
                "Restart the pods for a proof. A reload counts for the container that declares its port, so mount the files only there, as with the annotation pod.boostport.com/vault-containers."
            }
            Self::UncertainStart => "Restart the pods for a proof, as with kubectl rollout restart.",
            Self::UnseenRevocation => {
                "These credentials have not expired, but a revocation would not show here. For a proof, state its time with --changed-at TIME, and restart the older pods."
            }
            Self::LateRevocation => {
                "A revocation shows only after the sidecar's next check, which a new value of the annotation pod.boostport.com/vault-refresh starts. For a proof, also state the time of the revocation with --changed-at TIME."
            }
        }
    }
}

impl Serialize for Advice {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.text())
    }
}
