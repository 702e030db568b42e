//! Checks the admission policies for the label, and the pods that have it.

use crate::report::Checked;
use api_clients::kubeconfig::{self, KubeconfigFlags};
use config::Config;
use diagnostics::check::findings::{Finding, Group, Level};
use diagnostics::check::kubelets;
use diagnostics::check::label::{DryRuns, LabelledPods, Policies, account_login};
use kubernetes::client::Client;
use kubernetes::label;
use util::causes::with_causes;

/// `check --injection`: needs a kubeconfig, but no configuration or Vault.
pub(crate) async fn alone(flags: &KubeconfigFlags, namespace: Option<&str>) -> Checked {
    let kube = match kubeconfig::client(flags, api_clients::USER_AGENT).await {
        Ok(kube) => kube,
        Err(error) => {
            let findings = vec![Finding::new(Group::Kubernetes, Level::Error, with_causes(&error))];
            return Checked { findings, ..Checked::default() };
        }
    };

    let namespace = namespace.unwrap_or(kube.default_namespace());
    let (lacks_api, dry_runs) = tokio::join!(label::lacks_api(&kube), label::dry_runs(&kube, namespace));
    let policies = Policies { audience: None, lacks_api, dry_runs, pods: LabelledPods::default() };

    let mut findings = policies.findings();
    findings.extend(check_account_login(&kube, &policies.dry_runs, Some(namespace), |_| true).await);
    findings.push(check_kubelets(&kube).await);
    Checked { findings, configured: true, unbound_pods: None }
}

async fn check_kubelets(kube: &Client) -> Finding {
    match kubernetes::kubelets::list(kube).await {
        Ok(all) => kubelets::finding(&all),
        Err(error) => kubelets::not_checked(&error.to_string()),
    }
}

/// `scope`: the only namespace to check. `known`: other watched namespaces, in which the policies can be tried.
pub(crate) async fn check(kube: &Client, config: &Config, scope: Option<&str>, known: &[String]) -> Vec<Finding> {
    let audience = options::scope(config).audience();
    let watched = |namespace: &str| config.kubernetes.watch_namespace.matches(namespace);
    let (lacks_api, pods) = tokio::join!(label::lacks_api(kube), label::pods(kube, scope, watched, &audience));
    let dry_runs = match scope.or(pods.namespace.as_deref()).or(known.first().map(String::as_str)) {
        Some(namespace) => label::dry_runs(kube, namespace).await,
        None => DryRuns::NoNamespace,
    };
    let policies = Policies { audience: Some(audience), lacks_api, dry_runs, pods };

    let mut findings = policies.findings();
    findings.extend(check_account_login(kube, &policies.dry_runs, scope, watched).await);
    findings
}

/// The dry run is tried only where those for `vault-approle` were possible.
async fn check_account_login(
    kube: &Client,
    dry_runs: &DryRuns,
    scope: Option<&str>,
    watched: impl Fn(&str) -> bool,
) -> Vec<Finding> {
    let mut findings = Vec::new();
    if let DryRuns::Done { namespace, .. } = dry_runs {
        findings.extend(account_login::of_dry_run(namespace, &label::dry_run_of_login(kube, namespace).await));
    }

    findings.extend(account_login::of_pods(&label::pods_without_login(kube, scope, watched).await));
    findings
}
