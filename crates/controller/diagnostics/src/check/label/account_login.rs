//! The findings of `check` about the label `vault-role`. That login is optional, so none of them is an error.

use super::DryRun;
use crate::check::findings::{Finding, Group, Level};
use crate::check::requested_roles::named;
use crate::explain::Label;
use crate::remedies::ENABLE_ACCOUNT_LOGIN;

/// `dry_run` is that of a pod with this label. The findings about `vault-approle` already explain one that has failed.
pub fn of_dry_run(namespace: &str, dry_run: &DryRun) -> Option<Finding> {
    let cause = match dry_run {
        DryRun::Accepted(Label { has_init_container: true, .. }) => {
            format!("the mutating policy changes pods with the label vault-role in {namespace}")
        }
        DryRun::Refused { policy, message } if policy.ends_with("-validation") => {
            format!("the validating policy {policy} refuses pods with the label vault-role in {namespace}: {message}")
        }
        // The policy for workloads refuses such a pod only for this reason.
        DryRun::Accepted(_) | DryRun::Refused { .. } => format!(
            "the service account login is off in {namespace}: a pod with the label vault-role gets no secrets without \
             serviceAccountLogin.enabled"
        ),
        DryRun::Failed(_) => return None,
    };
    Some(Finding::ok(Group::Kubernetes, cause))
}

/// `unchanged` has the pods with this label that lack the init container.
pub fn of_pods(unchanged: &[String]) -> Option<Finding> {
    if unchanged.is_empty() {
        return None;
    }

    let cause = format!(
        "these pods have the label vault-role, but no admission policy has added the init container: {}",
        named(unchanged)
    );
    let remedy = format!("{ENABLE_ACCOUNT_LOGIN}, and create the pods again");
    Some(Finding::new(Group::Kubernetes, Level::Warning, cause).remedy(remedy))
}
