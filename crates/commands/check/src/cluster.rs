//! Checks Kubernetes: the permissions, the pods, and what the controller writes.

use crate::Flags;
use crate::client_errors::{access_finding, client_finding};
use crate::{authentication, bindings, dry_runs, label, pods};
use config::Config;
use diagnostics::check::findings::{Finding, Group, Level};
use diagnostics::check::permissions::{self, Purpose};
use diagnostics::check::requested_roles::{RequestedRoles, gather};
use diagnostics::check::unbound_pods::UnboundPod;
use domain::binding::Rules;
use domain::pod::Pod;
use kubernetes::access;
use kubernetes::client::{self, Client, ConfigSource};
use kubernetes::watch::{Feed, NamespaceFilter};

/// What Kubernetes answers.
#[derive(Default)]
pub(crate) struct KubernetesState {
    pub(crate) findings: Vec<Finding>,
    /// `None` if they are unknown.
    pub(crate) requested_roles: Option<RequestedRoles>,
    pub(crate) unbound_pods: Option<Vec<UnboundPod>>,
}

/// `rules`: `None` if the bindings have an error. `named`: the namespace of `--namespace`. `cas`: those of the
/// running controller.
pub(crate) async fn check(
    config: &Config,
    rules: Option<Rules>,
    flags: &Flags,
    named: Option<&str>,
    cas: Option<&str>,
) -> KubernetesState {
    let mut findings = Vec::new();
    let (kube, source) = match connect(&mut findings).await {
        Ok(connected) => connected,
        Err(finding) => return KubernetesState { findings: vec![finding], ..KubernetesState::default() },
    };
    // Without usable bindings there is nothing to compare.
    let all_pods = flags.all_pods && rules.is_some();
    let rules = rules.unwrap_or_default();
    let may_write_events = permissions(&kube, config, &rules, &mut findings).await;
    let rules = &bindings::with_namespaces(&kube, rules, &mut findings).await;
    findings.push(authentication::check(&kube, source, config, rules).await);
    findings.extend(pods::service(&kube, config).await);
    findings.extend(pods::unserved_pods(&kube, config).await);

    let watched = &config.kubernetes.watch_namespace;
    findings.extend(bindings::planned_pods(rules, flags, named.or(watched.exact())));

    let only = named.filter(|namespace| watched.matches(namespace));
    let scope = only.or(watched.exact());
    let filter = only.map_or_else(|| options::namespaces(watched), |only| NamespaceFilter::One(only.into()));
    let feed = Feed::new(kube.clone(), filter);
    let pending = pods::pending(&feed, &mut findings).await;

    // Those of pending pods come first.
    let mut namespaces: Vec<String> = scope.map(str::to_owned).into_iter().collect();
    namespaces.extend(pending.iter().flatten().map(|pod| pod.reference.namespace.to_string()));

    let mut requested_roles = pending.map(|pods| gather(&pods, rules));
    let mut unbound_pods = None;
    if all_pods {
        let visit = |pod: &Pod| {
            requested_roles.get_or_insert_default().add_running(pod, rules);
            if namespaces.last().is_none_or(|last| **last != *pod.reference.namespace) {
                namespaces.push(pod.reference.namespace.to_string());
            }
        };
        unbound_pods = pods::unbound(&feed, rules, visit, &mut findings).await;
    }

    if flags.all_pods {
        findings.extend(pods::keep_without_calls(&kube, config, scope).await);
        let limit =
            "not checked here: whether a pod's secrets are old, expired or missing; run kubernetes-vault secrets -A";
        findings.push(Finding::new(Group::Kubernetes, Level::Ok, limit));
    }

    findings.extend(dry_runs::try_all(&kube, config, (&namespaces, only.is_some()), may_write_events, cas).await);
    findings.extend(label::check(&kube, config, scope, &namespaces).await);
    KubernetesState { findings, requested_roles, unbound_pods }
}

async fn connect(findings: &mut Vec<Finding>) -> Result<(Client, ConfigSource), Finding> {
    let (kube, source) = client::connect_from_anywhere().await.map_err(|error| client_finding(&error))?;
    let name = access::who_am_i(&kube).await.map_err(|error| access_finding(&error))?;
    let name = name.map_or_else(String::new, |name| format!(" to {name}"));
    findings.push(Finding::ok(Group::Kubernetes, format!("the API server answers{name}")));

    if source == ConfigSource::Kubeconfig {
        let text = "the permissions below belong to the kubeconfig's user, not to the controller's service account";
        let warning = Finding::new(Group::Kubernetes, Level::Warning, text);
        findings.push(warning.remedy("run check in the controller's pod to check the service account"));
    }

    Ok((kube, source))
}

/// Returns whether RBAC allows Events.
async fn permissions(kube: &Client, config: &Config, rules: &Rules, findings: &mut Vec<Finding>) -> bool {
    let kubernetes = &config.kubernetes;
    let service = (kubernetes.service_namespace.as_str(), kubernetes.service.as_str());
    let service = config.raft.peers.is_empty().then_some(service);
    let mut uses = permissions::uses(kubernetes.watch_namespace.exact(), service);
    uses.extend(permissions::ca_uses(kubernetes.watch_namespace.exact(), &kubernetes.service));

    if rules.needs_namespaces() {
        uses.extend(permissions::namespace_uses());
    }
    if let Some(restarts) = config.restarts {
        uses.extend(permissions::restart_uses(kubernetes.watch_namespace.exact(), restarts.allows_rollouts));
    }

    match tokio::try_join!(access::review(kube, uses), access::may(kube, &permissions::TOKEN_REVIEW)) {
        Ok((answers, may_review_tokens)) => {
            findings.extend(permissions::findings(&answers));
            findings.push(permissions::token_review(may_review_tokens));
            answers.iter().all(|(used, granted)| *granted || used.purpose != Purpose::Events)
        }
        Err(error) => {
            findings.push(access_finding(&error));
            false
        }
    }
}
