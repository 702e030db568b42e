//! The remedies that both commands give for a label without effect.

pub const INSTALL_POLICIES: &str =
    "set injection.enabled=true in the chart, or add --injection to kubernetes-vault manifests (docs/annotations.md)";

pub const ENABLE_ACCOUNT_LOGIN: &str =
    "set serviceAccountLogin.enabled=true in the chart, or use the label vault-approle (docs/service-account-login.md)";

/// The command that tries both policies.
pub fn check_command(namespace: &str) -> String {
    format!("kubernetes-vault check --injection -n {namespace}")
}
