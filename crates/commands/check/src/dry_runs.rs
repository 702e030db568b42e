//! Tries the controller's writes as dry runs. RBAC alone does not show a quota or an admission policy.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;

use config::{Config, PeerIdentity};
use delivery::clock::{Clock, SystemClock};
use delivery::ports::VAULT_FILE;
use diagnostics::check::findings::{Finding, Group, Level};
use diagnostics::check::requested_roles::named;
use domain::ca_configmap::FailureKind;
use domain::ca_configmap::ca_config_map;
use kubernetes::access::{self, AccessError};
use kubernetes::client::Client;
use kubernetes::pod_specs::is_awaited;

/// Each costs two requests, which admission webhooks see too.
const MAX_NAMESPACES: usize = 20;

/// `is_named`: the user has named the namespace, so a future pod needs the writes. `may_write_events`: RBAC allows it.
/// A missing permission has a finding of its own.
pub(crate) async fn try_all(
    kube: &Client,
    config: &Config,
    (namespaces, is_named): (&[String], bool),
    may_write_events: bool,
    cas: Option<&str>,
) -> Vec<Finding> {
    let mut seen = BTreeSet::new();
    let mut tried: Vec<&String> = namespaces.iter().filter(|namespace| seen.insert(*namespace)).collect();
    tried.truncate(MAX_NAMESPACES);

    let mut findings = Vec::new();
    if !matches!(config.raft.identity, PeerIdentity::None { .. }) {
        findings.extend(config_maps(kube, config, &tried, is_named, cas).await);
        findings.extend(without_vault(kube, config, &tried).await);
    }
    if may_write_events {
        findings.extend(events(kube, &tried).await);
    }

    let left_out = seen.len() - tried.len();
    let untried = match (tried.len(), left_out) {
        (0, _) => "no write was tried, because no annotated pod is pending".to_owned(),
        (_, 0) => return findings,
        _ => format!("no write was tried in {left_out} more namespaces"),
    };
    findings.push(Finding::ok(Group::Kubernetes, format!("{untried}: check --namespace NAME tries them")));
    findings
}

async fn config_maps(
    kube: &Client,
    config: &Config,
    tried: &[&String],
    is_named: bool,
    cas: Option<&str>,
) -> Vec<Finding> {
    let writer = options::ca_writer(config, kube);
    let results = join_all(tried.iter().map(|namespace| writer.dry_run(namespace, cas))).await;

    let name = ca_config_map(&config.kubernetes.service);
    let mut written = Vec::new();
    let mut findings = Vec::new();
    for (&namespace, result) in tried.iter().zip(results) {
        let Err(failure) = result else {
            written.push(namespace.clone());
            continue;
        };

        let level = match failure.kind {
            FailureKind::NoPermission => continue,
            FailureKind::Other if is_named || is_awaited(kube, namespace, &name).await => Level::Error,
            _ => Level::Warning,
        };
        findings.push(Finding::of(Group::Kubernetes, level, &failure.problem));
    }

    if !written.is_empty() {
        let text = format!("a dry run writes the ConfigMap with the controller's CA in {}", named(&written));
        findings.push(Finding::ok(Group::Kubernetes, text));
    }

    findings
}

/// A ConfigMap that the controller does not write, for example one from Git, may lack the address of Vault.
async fn without_vault(kube: &Client, config: &Config, tried: &[&String]) -> Option<Finding> {
    let writer = options::ca_writer(config, kube);
    let results = join_all(tried.iter().map(|namespace| writer.lacks_vault(namespace))).await;
    let lacking = tried.iter().zip(results).filter(|(_, lacks)| *lacks);
    let namespaces: Vec<String> = lacking.map(|(&namespace, _)| namespace.clone()).collect();
    let cause = format!(
        "the ConfigMap {} has no key {VAULT_FILE} in {}, so a push chooses the Vault of those pods",
        ca_config_map(&config.kubernetes.service),
        named(&namespaces)
    );

    let remedy = "let the controller write it, or replace it with the output of kubernetes-vault ca";
    (!namespaces.is_empty()).then(|| Finding::new(Group::Kubernetes, Level::Warning, cause).remedy(remedy))
}

async fn events(kube: &Client, tried: &[&String]) -> Vec<Finding> {
    let results = join_all(tried.iter().map(|namespace| access::try_event(kube, namespace, SystemClock.now()))).await;
    let mut refused: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (&namespace, result) in tried.iter().zip(results) {
        match result {
            Ok(()) | Err(AccessError::Answered { code: 404, .. }) => {}
            Err(error) => refused.entry(error.to_string()).or_default().push(namespace.clone()),
        }
    }

    let warning = |(error, namespaces): (String, Vec<String>)| {
        Finding::new(
            Group::Kubernetes,
            Level::Warning,
            format!("pods in {} get no Events: {error}", named(&namespaces)),
        )
        .remedy("exempt the controller from the admission policy")
    };
    refused.into_iter().map(warning).collect()
}
