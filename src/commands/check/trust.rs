//! Checks what bindings and pods that authenticate need from Kubernetes.

use crate::app::identity;
use config::{Config, PeerIdentity};
use domain::binding::Rules;
use domain::findings::{Finding, Group, Level};
use domain::problem::Problem;
use kubernetes::client::Client;
use kubernetes::namespaces;
use kubernetes::pod_tokens::PodTokens;

/// Whether pods can authenticate. It is an error only if a binding or `calls.address` depends on it.
pub(super) async fn authentication(kube: &Client, config: &Config, rules: &Rules) -> Finding {
    let audience = identity::scope(config).audience();
    let problem = match config.raft.identity {
        PeerIdentity::None { .. } => {
            Some(Problem::new("the controller has no certificate", "set raft.secrets or raft.tls"))
        }
        _ => PodTokens::new(kube.clone(), &audience).problem().await,
    };
    let Some(problem) = problem else {
        return Finding::ok(Group::Kubernetes, format!("pods can authenticate with the audience {audience}"));
    };
    let is_needed = (rules.is_enforced() && rules.needs_proofs()) || config.calls.is_some();
    let level = if is_needed { Level::Error } else { Level::Warning };
    Finding::of(Group::Kubernetes, level, &problem.within("pods cannot authenticate: "))
}

/// `rules` with the Namespaces, if they need them.
pub(super) async fn with_namespaces(kube: &Client, rules: Rules, findings: &mut Vec<Finding>) -> Rules {
    if !rules.needs_namespaces() {
        return rules;
    }
    match namespaces::list(kube).await {
        Ok((all, _)) => rules.with_namespaces(all),
        Err(error) => {
            findings.push(Finding::new(
                Group::Kubernetes,
                Level::Error,
                format!("cannot list the Namespaces: {error}"),
            ));
            rules
        }
    }
}
