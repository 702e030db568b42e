//! Conclusions that depend on a pod's other containers and on its volumes.

use domain::ca_configmap::FailureKind;
use domain::pod::Pod;

use super::{Conclusion, Facts, Found, label, login, secrets};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Spec {
    pub keep: Option<Keep>,
    /// The pod cannot start without the ConfigMap with the controller's CAs.
    pub mounts_ca: bool,
    pub label: Option<Label>,
    /// The pod has the label `vault-role`, and no policy has completed it.
    pub lacks_login_container: bool,
    /// The variables that still have a `vault:` reference as their value, as `CONTAINER/VARIABLE`.
    pub unreplaced: Vec<String>,
    /// The init container has references to secrets.
    pub reads_secrets: bool,
    /// The init container's last termination message. The watch keeps only its start.
    pub init_message: Option<String>,
    pub config_error: Option<ConfigError>,
}

/// What has become of a pod with the label.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Label {
    pub role: String,
    /// The policy or the pod's author has added it.
    pub has_init_container: bool,
    /// Of the pod's token for the controller. It names the installation.
    pub audience: Option<String>,
    /// Why the mutating policy did not change the pod.
    pub error: Option<String>,
}

/// Why the kubelet cannot create a container: `CreateContainerConfigError`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConfigError {
    /// The ConfigMap or the key of `VAULT_ROLE_ID` is missing.
    RoleId { config_map: String, key: String },
    /// With the kubelet's message.
    FileKeyRef { container: String, message: String },
}

/// A pod's sidecar `keep`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Keep {
    pub container: String,
    /// It has exited with an error, or has not been ready for a while.
    pub fails: bool,
}

/// A more exact conclusion than `general`, if there is one.
pub(super) fn conclude(facts: &Facts<'_>, general: &Conclusion) -> Option<Conclusion> {
    let Found::Pod(pod) = facts.found else { return None };
    if let Some(state) = login::state(facts, pod) {
        return Some(Conclusion::Login(state));
    }

    let of_label = label::cause(facts, general).map(Conclusion::Label);
    let of_secrets = || secrets::cause(facts, pod, general).map(Conclusion::Secrets);
    of_label.or_else(of_secrets).or_else(|| of_ca_and_keep(facts, pod, general))
}

fn of_ca_and_keep(facts: &Facts<'_>, pod: &Pod, general: &Conclusion) -> Option<Conclusion> {
    match general {
        Conclusion::InitWaiting if facts.spec.mounts_ca => {
            // After a conflict the ConfigMap exists, so the pod can start.
            let failure = facts.ca_failure.as_ref().filter(|failure| failure.kind != FailureKind::Conflict)?;
            Some(Conclusion::CaConfigMapNotWritten(failure.problem.clone()))
        }
        Conclusion::Delivered(_) if !pod.phase.is_final() => {
            let keep = facts.spec.keep.as_ref()?;
            if keep.fails {
                return Some(Conclusion::KeepFails(keep.container.clone(), facts.accepts_calls));
            }
            (!facts.accepts_calls).then_some(Conclusion::DeliveredWithoutCalls)
        }
        _ => None,
    }
}
