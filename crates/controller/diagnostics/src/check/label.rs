//! The findings of `check` about the label and its two admission policies.
//!
//! The label is optional: a missing policy is a warning only if a pod needs it, and an error only with `--injection`.

pub mod account_login;

use super::findings::{Finding, Group, Level};
use super::requested_roles::named;
use crate::explain::Label;
use crate::remedies::{INSTALL_POLICIES, check_command};

const WITHOUT_API: &str = "use Kubernetes 1.36, or the Kustomize component deploy/components/injection (docs/other-installations.md#older-clusters)";

/// The API server's answer to a dry run of a pod with the label.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DryRun {
    Accepted(Label),
    /// By a validating policy of kubernetes-vault.
    Refused {
        policy: String,
        message: String,
    },
    /// For another reason, such as a quota.
    Failed(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DryRuns {
    /// `watchNamespace` is a pattern, and no pod shows a namespace that matches it.
    NoNamespace,
    /// The user may not create pods in this namespace.
    NotAllowed(String),
    Done {
        namespace: String,
        valid: DryRun,
        misspelt: DryRun,
    },
}

/// The pods with the label in watched namespaces, as `namespace/name`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LabelledPods {
    /// Of the first one.
    pub namespace: Option<String>,
    pub unchanged: Vec<String>,
    /// Their init container trusts the controller of another installation.
    pub of_another_installation: Vec<String>,
}

#[derive(Clone, Debug)]
pub struct Policies {
    /// The audience of this installation. `None` with `--injection`, which reads no configuration.
    pub audience: Option<String>,
    /// The API server serves no MutatingAdmissionPolicy.
    pub lacks_api: bool,
    pub dry_runs: DryRuns,
    pub pods: LabelledPods,
}

impl Policies {
    pub fn findings(&self) -> Vec<Finding> {
        let mut findings = Vec::new();
        if self.lacks_api {
            let cause = "the API server has no MutatingAdmissionPolicy, so the label alone does not change a pod";
            findings.push(self.missing(self.has_unchanged_pods(), cause.to_owned(), WITHOUT_API));
        }

        let skipped = |why: &str, namespace: &str| {
            let cause = format!("the admission policies for the label were not tried, because {why}");
            let user = "with the kubeconfig of a user who may create pods, which the controller must not";
            self.untried(false, cause, &format!("run {} {user}", check_command(namespace)))
        };

        match &self.dry_runs {
            DryRuns::NoNamespace => findings.push(skipped("no namespace was named", "NAMESPACE")),
            DryRuns::NotAllowed(namespace) => findings.push(skipped("this user may not create pods", namespace)),
            DryRuns::Done { namespace, valid, misspelt } => {
                findings.extend(self.mutation(namespace, valid));
                findings.extend(self.validation(namespace, valid, misspelt));
            }
        }

        findings.extend(self.of_pods());
        findings
    }

    fn has_unchanged_pods(&self) -> bool {
        !self.pods.unchanged.is_empty()
    }

    /// The audience ends with `NAMESPACE/SERVICE`, and the policy's name is `NAMESPACE-SERVICE-validation`.
    fn is_of_another_installation(&self, policy: &str) -> bool {
        let own = self.audience.as_deref().and_then(|audience| audience.split_once("://"));
        own.is_some_and(|(_, own)| policy != format!("{}-validation", own.replace('/', "-")))
    }

    /// Something that the label needs is missing.
    fn missing(&self, is_needed: bool, cause: String, remedy: &str) -> Finding {
        let level = match (&self.audience, is_needed) {
            (None, _) => Level::Error,
            (Some(_), true) => Level::Warning,
            (Some(_), false) => Level::Ok,
        };
        Finding::new(Group::Kubernetes, level, cause).remedy(remedy)
    }

    /// The policies may as well work.
    fn untried(&self, is_needed: bool, cause: String, remedy: &str) -> Finding {
        let finding = self.missing(is_needed, cause, remedy);

        Finding { level: finding.level.min(Level::Unknown), ..finding }
    }

    fn mutation(&self, namespace: &str, valid: &DryRun) -> Option<Finding> {
        Some(match valid {
            DryRun::Accepted(Label { has_init_container: true, audience, .. }) => {
                let controller = audience.as_deref().unwrap_or("without an audience");
                let cause =
                    format!("the mutating policy changes labelled pods in {namespace} for the controller {controller}");
                if self.audience.is_none() || self.audience == *audience {
                    return Some(Finding::ok(Group::Kubernetes, cause));
                }

                let remedy =
                    "watch each namespace with one installation, or delete the policies of one that was removed";
                self.missing(true, format!("{cause}, which is another installation"), remedy)
            }
            // The missing API has its own finding. Pods of the Kustomize component pass the validating policy.
            DryRun::Accepted(_) | DryRun::Refused { .. } if self.lacks_api => return None,
            DryRun::Accepted(_) => {
                let cause = format!("no mutating policy changes labelled pods in {namespace}");
                let remedy = format!(
                    "to use the label vault-approle, run a controller (controller.enabled) that serves this namespace, \
                     and {INSTALL_POLICIES}"
                );
                self.missing(self.has_unchanged_pods(), cause, &remedy)
            }
            // A validating policy sees all namespaces, also those of an installation that uses no label.
            DryRun::Refused { policy, .. } if self.is_of_another_installation(policy) => {
                let cause = format!(
                    "the validating policy {policy} of another installation refuses labelled pods in {namespace}"
                );
                self.missing(self.has_unchanged_pods(), cause, &format!("to use the label, {INSTALL_POLICIES}"))
            }
            DryRun::Refused { policy, message } => self.missing(
                true,
                format!("the validating policy {policy} refuses labelled pods in {namespace}"),
                message,
            ),
            DryRun::Failed(message) => {
                let cause = format!(
                    "the admission policies for the label are unknown: a dry run of a pod in {namespace} fails"
                );
                self.untried(self.pods.namespace.is_some(), cause, message)
            }
        })
    }

    fn validation(&self, namespace: &str, valid: &DryRun, misspelt: &DryRun) -> Option<Finding> {
        match (valid, misspelt) {
            (DryRun::Refused { .. }, _) if !self.lacks_api => None,
            (_, DryRun::Failed(_)) => None,
            (_, DryRun::Refused { policy, .. }) => Some(Finding::ok(
                Group::Kubernetes,
                format!("the validating policy {policy} refuses labelled pods that cannot work in {namespace}"),
            )),
            (_, DryRun::Accepted(_)) => {
                let is_changed = matches!(valid, DryRun::Accepted(Label { has_init_container: true, .. }));
                let level = if is_changed || self.has_unchanged_pods() { Level::Warning } else { Level::Ok };
                let cause = format!("no validating policy refuses labelled pods that cannot work in {namespace}");
                let remedy = "to refuse them, set injection.validation.enabled=true in the chart, or add --validation \
                              to kubernetes-vault manifests";
                Some(Finding::new(Group::Kubernetes, level, cause).remedy(remedy))
            }
        }
    }

    fn of_pods(&self) -> impl Iterator<Item = Finding> {
        let finding = |level, pods: &[String], cause: &str, remedy: &str| {
            let cause = format!("these pods have the label, but {cause}: {}", named(pods));
            (!pods.is_empty()).then(|| Finding::new(Group::Kubernetes, level, cause).remedy(remedy))
        };

        // They may run with a reference as their password.
        let unchanged = finding(
            Level::Error,
            &self.pods.unchanged,
            "no admission policy has added the init container",
            "create them again once the policy works; explain pod has the details",
        );

        let foreign = finding(
            Level::Warning,
            &self.pods.of_another_installation,
            "their init container trusts the controller of another installation",
            "watch each namespace with one installation, and create the pods again",
        );
        unchanged.into_iter().chain(foreign)
    }
}

#[cfg(test)]
mod tests;
