//! The remedies that several commands give.

pub const INSTALL_POLICIES: &str =
    "set injection.enabled=true in the chart, or add --injection to kubernetes-vault manifests (docs/annotations.md)";

pub const ENABLE_ACCOUNT_LOGIN: &str =
    "set serviceAccountLogin.enabled=true in the chart, or use the label vault-approle (docs/service-account-login.md)";

/// The command that tries both policies.
pub fn check_command(namespace: &str) -> String {
    format!("kubernetes-vault check --injection -n {namespace}")
}

/// The command line that runs `command` in a pod of the controller.
pub fn kubectl_exec(namespace: Option<&str>, command: &str) -> String {
    let namespace = namespace.unwrap_or("kubernetes-vault");
    format!("kubectl -n {namespace} exec service/kubernetes-vault -- kubernetes-vault {command}")
}
