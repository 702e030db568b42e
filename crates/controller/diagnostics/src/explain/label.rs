//! Causes in what the admission policy adds to a pod with the label, or has not added.
//!
//! The controller never reads a `role_id`: the kubelet's status shows that one is missing.

use domain::announcement::sentence;
use domain::label::ROLE_LABEL;
use domain::pod::PodError;
use domain::pod_name::PodName;

use super::wording::one_line;
use super::{Conclusion, ConfigError, Facts};
use crate::check::requested_roles::named;
use crate::remedies::{ENABLE_ACCOUNT_LOGIN, INSTALL_POLICIES, check_command};

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LabelCause {
    /// With the mutating policy's reason, if it has seen the pod.
    NotChanged(Option<String>),
    /// The same for the label `vault-role`.
    LoginNotAdded,
    ValueNotReplaced {
        variables: Vec<String>,
        has_label: bool,
    },
    RoleIdMissing {
        config_map: String,
        key: String,
        approle_mount: String,
    },
}

pub(super) fn cause(facts: &Facts<'_>, general: &Conclusion) -> Option<LabelCause> {
    let spec = &facts.spec;
    let label = facts.spec.label.as_ref();
    let not_replaced = |has_label| {
        let variables = spec.unreplaced.clone();
        (!variables.is_empty()).then_some(LabelCause::ValueNotReplaced { variables, has_label })
    };

    match (general, label) {
        (Conclusion::NotAnnotated | Conclusion::Refused(PodError::AnnotationMissing(..)), Some(label))
            if !label.has_init_container =>
        {
            Some(LabelCause::NotChanged(label.error.as_deref().map(one_line)))
        }
        (Conclusion::NotAnnotated, None) if spec.lacks_login_container => Some(LabelCause::LoginNotAdded),
        (Conclusion::NotAnnotated, None) => not_replaced(false),
        // Without the label, another tool may read such values with the pod's token.
        (Conclusion::Delivered(_), Some(_)) => not_replaced(true),
        (Conclusion::InitWaiting, _) => match spec.config_error.clone()? {
            ConfigError::RoleId { config_map, key } => {
                Some(LabelCause::RoleIdMissing { config_map, key, approle_mount: facts.approle_mount.to_owned() })
            }
            ConfigError::FileKeyRef { .. } => None,
        },
        _ => None,
    }
}

impl LabelCause {
    pub(super) fn kind(&self) -> &'static str {
        match self {
            Self::NotChanged(_) | Self::LoginNotAdded => "notInjected",
            Self::ValueNotReplaced { .. } => "valueNotReplaced",
            Self::RoleIdMissing { .. } => "roleIdMissing",
        }
    }

    pub(super) fn sentence(&self, name: &PodName) -> String {
        match self {
            Self::NotChanged(None) | Self::LoginNotAdded => {
                format!(
                    "{name} has the label, but gets no token, because no admission policy has added the init container."
                )
            }
            Self::NotChanged(Some(_)) => {
                format!(
                    "{name} has the label, but gets no token, because the admission policy has found an error in it."
                )
            }
            Self::ValueNotReplaced { variables, .. } => format!(
                "{name} has a vault: reference instead of its secret, because no admission policy has replaced it: {}.",
                named(variables)
            ),
            Self::RoleIdMissing { config_map, key, .. } => format!(
                "{name} cannot start, because its role_id is missing: the ConfigMap {config_map} does not exist, or \
                 has no key {key}."
            ),
        }
    }

    pub(super) fn advice(&self, name: &PodName) -> Vec<String> {
        let namespace = name.namespace();
        match self {
            Self::NotChanged(None) => vec![
                "The policy changes only new pods. If this pod is older than the policy or its label, create it again."
                    .to_owned(),
                format!("Try the policy with your own kubeconfig: {}.", check_command(namespace)),
                format!("If it is missing, {INSTALL_POLICIES}. Before Kubernetes 1.36, use the Kustomize component."),
            ],
            Self::LoginNotAdded => vec![
                format!("If the service account login is off, {ENABLE_ACCOUNT_LOGIN}."),
                format!("Try the policy with your own kubeconfig: {}.", check_command(namespace)),
                "The policy changes only new pods, so create this one again.".to_owned(),
            ],
            Self::NotChanged(Some(error)) => {
                vec![sentence(error), "Correct the pod or its template, and create the pod again.".to_owned()]
            }
            Self::ValueNotReplaced { has_label: false, .. } => {
                vec![format!(
                    "Give the pod template the label {ROLE_LABEL}, and create the pod again (docs/annotations.md)."
                )]
            }
            Self::ValueNotReplaced { has_label: true, .. } => vec![
                "The policy does not change a pod that has its own init container. Remove it together with the \
                 annotations, or use SECRET_ENV and a fileKeyRef (docs/references.md)."
                    .to_owned(),
            ],
            Self::RoleIdMissing { config_map, key, approle_mount } => {
                let application = key.strip_prefix(namespace).and_then(|rest| rest.strip_prefix('.'));
                let add = |name| {
                    format!(
                        "add `{name}: {{}}` below installation.applications.{namespace} in the file of the installation \
                         {approle_mount}, and run `kubernetes-vault apply FILE --yes`"
                    )
                };

                let remedy = match application {
                    Some(application) => format!("Create the AppRole and write its role_id: {}.", add(application)),
                    None => format!(
                        "Check the AppRole's name. For {namespace}.NAME, {}. For another \
                         AppRole, write its role_id into the key {key} of the ConfigMap {config_map}.",
                        add("NAME")
                    ),
                };
                vec![remedy, "The kubelet then starts the pod.".to_owned()]
            }
        }
    }
}
