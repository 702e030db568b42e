//! The Kubernetes permissions that the controller needs, and what fails without them.
//!
//! `check` tests exactly this list: add each new kind of request to the API server here.

use std::fmt;

use domain::ca_configmap::ca_config_map;

use super::findings::{Finding, Group, Level};

/// One permission, in the fields of an access review.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Permission {
    /// Empty for the core group.
    pub group: &'static str,
    pub resource: &'static str,
    pub verb: &'static str,
    /// `None`: all namespaces.
    pub namespace: Option<String>,
    /// `None`: all objects.
    pub name: Option<String>,
}

impl fmt::Display for Permission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.verb, self.resource)?;
        if !self.group.is_empty() {
            write!(f, ".{}", self.group)?;
        }
        if let Some(name) = &self.name {
            write!(f, " {name}")?;
        }

        match &self.namespace {
            Some(namespace) => write!(f, " in the namespace {namespace}"),
            None => f.write_str(" in all namespaces"),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// To find the pods to serve. The Go version needs it too.
    Pods,
    Events,
    /// To watch the peers.
    Slices,
    /// To poll the peers if they cannot be watched. The Go version needs it too.
    Endpoints,
    /// To find out whether a peer that does not answer is running.
    PeerPods,
    /// To write the ConfigMap with which pods verify the controller.
    Ca,
    /// For bindings that depend on Namespaces.
    Namespaces,
    /// With `restarts.enabled`.
    Restarts,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Use {
    pub purpose: Purpose,
    pub permission: Permission,
}

/// The permissions for pods and peers. `watched`: the namespace of `kubernetes.watchNamespace`, or `None` for
/// all. `service`: namespace and name of the controller's service, or `None` if the configuration lists the peers.
pub fn uses(watched: Option<&str>, service: Option<(&str, &str)>) -> Vec<Use> {
    let needed = |purpose, group, resource, verb, namespace: Option<&str>| Use {
        purpose,
        permission: Permission { group, resource, verb, namespace: namespace.map(str::to_owned), name: None },
    };
    let mut all = vec![
        needed(Purpose::Pods, "", "pods", "list", watched),
        needed(Purpose::Pods, "", "pods", "watch", watched),
        needed(Purpose::Events, "events.k8s.io", "events", "create", watched),
        needed(Purpose::Events, "events.k8s.io", "events", "patch", watched),
    ];

    if let Some((namespace, name)) = service {
        let here = Some(namespace);
        all.push(needed(Purpose::Slices, "discovery.k8s.io", "endpointslices", "list", here));
        all.push(needed(Purpose::Slices, "discovery.k8s.io", "endpointslices", "watch", here));

        let mut endpoints = needed(Purpose::Endpoints, "", "endpoints", "get", here);
        endpoints.permission.name = Some(name.to_owned());
        all.push(endpoints);
        all.push(needed(Purpose::PeerPods, "", "pods", "list", here));
    }

    all
}

/// The permissions for the ConfigMap with the CAs alone. The API server also checks the name for a patch that creates an object,
/// and for a list or watch that selects by name.
pub fn ca_uses(watched: Option<&str>, service: &str) -> [Use; 4] {
    ["create", "patch", "list", "watch"].map(|verb| {
        let namespace = watched.map(str::to_owned);
        let name = Some(ca_config_map(service));
        Use {
            purpose: Purpose::Ca,
            permission: Permission { group: "", resource: "configmaps", verb, namespace, name },
        }
    })
}

/// The permissions for bindings that depend on Namespaces.
pub fn namespace_uses() -> [Use; 2] {
    ["list", "watch"].map(|verb| Use {
        purpose: Purpose::Namespaces,
        permission: Permission { group: "", resource: "namespaces", verb, namespace: None, name: None },
    })
}

/// The permissions to find the workload of a pod, and to set its timestamp.
pub fn restart_uses(watched: Option<&str>, with_rollouts: bool) -> Vec<Use> {
    let built_in = ["deployments", "statefulsets", "daemonsets"].map(|resource| ("apps", resource));
    let workloads = built_in.into_iter().chain(with_rollouts.then_some(("argoproj.io", "rollouts")));
    let all = workloads.flat_map(|workload| [(workload, "get"), (workload, "patch")]);
    let needed = |((group, resource), verb)| Use {
        purpose: Purpose::Restarts,
        permission: Permission { group, resource, verb, namespace: watched.map(str::to_owned), name: None },
    };
    all.chain([(("apps", "replicasets"), "get")]).map(needed).collect()
}

/// For tokens of pods that the API server's published keys cannot verify.
pub const TOKEN_REVIEW: Permission = Permission {
    group: "authentication.k8s.io",
    resource: "tokenreviews",
    verb: "create",
    namespace: None,
    name: None,
};

/// Never a warning: most clusters do not need this permission, and `check` verifies a token to find out.
pub fn token_review(granted: bool) -> Finding {
    let text = match granted {
        true => "RBAC allows TokenReviews, for tokens that the published keys cannot verify",
        false => "RBAC does not allow TokenReviews, which are optional while the published keys verify tokens",
    };
    Finding::ok(Group::Kubernetes, text)
}

/// One finding per purpose, from the access reviews of [`uses`].
pub fn findings(answers: &[(Use, bool)]) -> Vec<Finding> {
    let missing = |purpose: Purpose| -> Vec<String> {
        let refused = answers.iter().filter(|(used, granted)| used.purpose == purpose && !granted);
        refused.map(|(used, _)| used.permission.to_string()).collect()
    };

    let asked = |purpose: Purpose| answers.iter().any(|(used, _)| used.purpose == purpose);
    let has_endpoints = missing(Purpose::Endpoints).is_empty();
    let can_write_ca = answers
        .iter()
        .all(|(used, granted)| *granted || used.purpose != Purpose::Ca || used.permission.verb == "watch");

    let mut findings = Vec::new();
    for (purpose, granted, without) in [
        (Purpose::Pods, "pods may be listed and watched", "the controller sees no pods, so it serves none"),
        (Purpose::Events, "RBAC allows writing Events", "pods get no Events, and everything else works"),
        (
            Purpose::Slices,
            "EndpointSlices of the service may be listed and watched",
            if has_endpoints {
                "the controller polls its peers every 2 to 15 s instead of watching them"
            } else {
                "replicas do not find each other, so none of them delivers"
            },
        ),
        (
            Purpose::Endpoints,
            "Endpoints of the service may be read",
            "kubernetesvault_kubernetes_discovered_nodes_total stays 0, and there is no fallback if EndpointSlices cannot be watched",
        ),
        (
            Purpose::PeerPods,
            "pods of peers may be listed",
            "the controller waits for every listed peer, even one that is not running",
        ),
        (
            Purpose::Ca,
            "RBAC allows writing the ConfigMap with the controller's CA",
            if can_write_ca {
                "the controller polls it instead, and restores a deleted one later"
            } else {
                "pods that authenticate do not start, unless you create it with `kubernetes-vault ca`"
            },
        ),
        (
            Purpose::Namespaces,
            "Namespaces may be listed and watched",
            "bindings with {annotation} or namespaceLabels refuse their pods",
        ),
        (Purpose::Restarts, "RBAC allows restarting workloads", "pods with outdated secrets are not restarted"),
    ] {
        if !asked(purpose) {
            continue;
        }

        let lacks = missing(purpose);
        if lacks.is_empty() {
            findings.push(Finding::ok(Group::Kubernetes, granted));
            continue;
        }

        let fatal =
            matches!(purpose, Purpose::Pods | Purpose::Namespaces) || (purpose == Purpose::Slices && !has_endpoints);
        findings.push(Finding {
            group: Group::Kubernetes,
            level: if fatal { Level::Error } else { Level::Warning },
            cause: format!("the permission to {} is missing: {without}", lacks.join(", and to ")),
            remedy: Some(remedy(purpose, answers)),
        });
    }

    findings
}

fn remedy(purpose: Purpose, answers: &[(Use, bool)]) -> String {
    let cluster_wide = answers.iter().any(|(used, _)| used.purpose == purpose && used.permission.namespace.is_none());
    let kind = if cluster_wide { "ClusterRole" } else { "Role" };

    let file = match purpose {
        Purpose::Pods | Purpose::Events | Purpose::Ca if cluster_wide => "deploy/quick-start/rbac.yaml",
        Purpose::Pods | Purpose::Events | Purpose::Ca => "deploy/one-namespace/rbac.yaml",
        Purpose::Namespaces => "docs/bindings.md",
        Purpose::Restarts => "docs/rotation.md",
        Purpose::Slices | Purpose::Endpoints | Purpose::PeerPods => "deploy/base/rbac.yaml",
    };
    format!("grant it with a {kind} and a binding to the controller's service account, as in {file}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn findings_without(watched: Option<&str>, refused: &[&str]) -> Vec<Finding> {
        let all = uses(watched, Some(("vault-system", "kubernetes-vault")));
        let answer = |used: Use| {
            let text = used.permission.to_string();
            let granted = !refused.iter().any(|refused| text.starts_with(refused));
            (used, granted)
        };
        findings(&all.into_iter().map(answer).collect::<Vec<_>>())
    }

    fn bad(findings: &[Finding]) -> Vec<(Level, &str)> {
        let bad = findings.iter().filter(|finding| finding.level > Level::Ok);
        bad.map(|finding| (finding.level, finding.cause.as_str())).collect()
    }

    #[test]
    fn no_warning_with_all_permissions() {
        let findings = findings_without(None, &[]);
        assert_eq!((findings.len(), bad(&findings)), (5, vec![]));
    }

    #[test]
    fn only_permissions_of_the_go_version_are_mandatory() {
        let findings = findings_without(
            None,
            &[
                "create events",
                "patch events",
                "list endpointslices",
                "watch endpointslices",
                "list pods in the namespace",
            ],
        );
        let found = bad(&findings);
        assert!(found.len() == 3 && found.iter().all(|(level, _)| *level == Level::Warning), "{found:?}");
        assert!(found.iter().any(|(_, cause)| cause.contains("every 2 to 15 s")), "{found:?}");

        let none = findings_without(None, &["list pods in all"]);
        let found = bad(&none);
        assert!(
            matches!(found[..], [(Level::Error, cause)] if cause.contains("list pods in all namespaces")),
            "{found:?}"
        );
    }

    #[test]
    fn ca_without_watch_is_polled() {
        for (refused, consequence) in [("watch", "polls it instead"), ("patch", "do not start")] {
            let answers = ca_uses(None, "kubernetes-vault").map(|used| (used.clone(), used.permission.verb != refused));
            let findings = findings(&answers);
            assert!(
                matches!(bad(&findings)[..], [(Level::Warning, cause)] if cause.contains(consequence)),
                "{findings:?}"
            );
        }
    }

    #[test]
    fn missing_optional_permissions_are_no_errors() {
        let answers = ca_uses(None, "kv").map(|used| (used.clone(), used.permission.verb != "watch"));
        let found = [findings(&answers), vec![token_review(false)]].concat();
        assert!(matches!(bad(&found)[..], [(Level::Warning, cause)] if cause.contains("polls")), "{found:?}");
    }

    #[test]
    fn no_permission_to_find_peers_is_an_error() {
        let findings = findings_without(Some("team-a"), &["list endpointslices", "get endpoints"]);
        let found = bad(&findings);
        assert!(found.contains(&(
            Level::Error,
            "the permission to list endpointslices.discovery.k8s.io in the namespace vault-system is missing: replicas \
            do not find each other, so none of them delivers"
        )), "{found:?}");
    }

    #[test]
    fn one_namespace_with_fixed_peers_needs_only_a_role() {
        let permissions: Vec<String> =
            uses(Some("team-a"), None).iter().map(|used| used.permission.to_string()).collect();
        assert_eq!(permissions.len(), 4);
        assert!(
            permissions.iter().all(|permission| permission.ends_with("in the namespace team-a")),
            "{permissions:?}"
        );

        let findings = findings_without(Some("team-a"), &["list pods in the namespace team-a"]);
        assert!(findings[0].remedy.as_ref().is_some_and(|remedy| remedy.contains("deploy/one-namespace")));
    }
}
