//! The finding of `check --injection` about nodes whose kubelet is too old for environment variables.
//!
//! The control plane's version does not tell: a kubelet may be three minor versions older.

use super::findings::{Finding, Group, Level};
use super::requested_roles::named;

/// The kubelet of 1.34 has `fileKeyRef` behind a feature gate, but passes our quotes on to the application.
pub const VARIABLES_SINCE_MINOR: u32 = 35;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Kubelet {
    pub node: String,
    /// Such as `v1.34.3-eks-113cf36`. Empty until the kubelet has reported its status.
    pub version: String,
}

impl Kubelet {
    fn is_too_old(&self) -> bool {
        let minor = self.version.strip_prefix("v1.").and_then(|rest| rest.split('.').next()?.parse::<u32>().ok());
        minor.is_some_and(|minor| minor < VARIABLES_SINCE_MINOR)
    }
}

/// A warning and not an error, because files and tokens work on all nodes.
pub fn finding(kubelets: &[Kubelet]) -> Finding {
    let too_old = kubelets.iter().filter(|kubelet| kubelet.is_too_old());
    let nodes: Vec<String> = too_old.map(|Kubelet { node, version }| format!("{node} ({version})")).collect();
    if nodes.is_empty() {
        let cause = format!("no kubelet is older than 1.{VARIABLES_SINCE_MINOR}, which environment variables need");
        return Finding::ok(Group::Kubernetes, cause);
    }

    let cause = format!(
        "environment variables need a kubelet of 1.{VARIABLES_SINCE_MINOR}, so no container with one starts on these nodes: {}",
        named(&nodes)
    );
    Finding::new(Group::Kubernetes, Level::Warning, cause)
        .remedy("upgrade the nodes (kubectl get nodes shows all versions), or use vault-secret-files until then")
}

/// An old kubelet is only a warning too. An application's team seldom has the permission to list nodes.
pub fn not_checked(cause: &str) -> Finding {
    let cause = format!("the kubelets were not checked, because the nodes cannot be listed: {cause}");
    Finding::new(Group::Kubernetes, Level::Warning, cause).remedy(format!(
        "environment variables need a kubelet of 1.{VARIABLES_SINCE_MINOR}: ask an administrator to run kubectl get nodes"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(versions: &[&str]) -> Finding {
        let kubelet =
            |(index, version): (usize, &&str)| Kubelet { node: format!("n{index}"), version: (*version).into() };
        finding(&versions.iter().enumerate().map(kubelet).collect::<Vec<_>>())
    }

    #[test]
    fn older_nodes_are_named_with_their_version() {
        let finding = found(&["v1.35.0", "v1.34.3-eks-113cf36", "v1.100.1", "v1.9.2+k3s1"]);
        assert_eq!(finding.level, Level::Warning);
        assert!(finding.cause.ends_with(": n1 (v1.34.3-eks-113cf36), n3 (v1.9.2+k3s1)"), "{}", finding.cause);
    }

    #[test]
    fn new_and_unknown_versions_are_no_warning() {
        assert_eq!(found(&["v1.35.0-rc.1", "v1.37.3-gke.1200", "v2.0.0", ""]).level, Level::Ok);
    }
}
