//! Sets up Vault as an operator does: AppRoles, policies, token roles and secrets.

use anyhow::Result;
use reqwest::Method;
use serde_json::{Value, json};
use vaultrs::api::auth::approle::requests::SetAppRoleRequest;
use vaultrs::api::token::requests::CreateRoleTokenRequest;
use vaultrs::auth::approle;
use vaultrs::{kv2, sys, token};

use super::api::{ROOT_TOKEN, VaultApi, typed};

/// The mount of the KV store (version 2).
pub const KV_MOUNT: &str = "secret";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ControllerPolicy {
    /// The permissions in the Go version: create secret_ids and read the token role.
    Minimal,
    /// In addition, destroy a secret_id by its accessor.
    Full,
}

/// A token role for the controller's token.
#[derive(Clone, Debug)]
pub struct TokenRole {
    pub name: String,
    /// The period of its tokens, in Vault's syntax.
    pub period: String,
}

impl Default for TokenRole {
    fn default() -> Self {
        Self { name: "kubernetes-vault".into(), period: "6h".into() }
    }
}

impl VaultApi {
    /// Creates [`ROOT_TOKEN`] and the KV store in a new Vault.
    pub(super) async fn finish_initialization(&self, first_token: &str) -> Result<()> {
        let known = json!({"id": ROOT_TOKEN, "policies": ["root"], "no_parent": true});
        self.call(Method::POST, "auth/token/create", Some(first_token), Some(&known)).await?;
        typed(sys::mount::enable(&self.client, KV_MOUNT, "kv-v2", None)).await
    }

    /// Enables an auth method, if it is not enabled yet.
    pub async fn enable_auth(&self, mount: &str, kind: &str) -> Result<()> {
        if typed(sys::auth::list(&self.client)).await?.contains_key(&format!("{mount}/")) {
            return Ok(());
        }
        typed(sys::auth::enable(&self.client, mount, kind, None)).await
    }

    pub async fn enable_approle(&self) -> Result<()> {
        self.enable_auth("approle", "approle").await
    }

    /// Creates an AppRole with these policies. Returns its role_id.
    pub async fn create_approle(&self, mount: &str, name: &str, policies: &[&str]) -> Result<String> {
        let mut role = SetAppRoleRequest::builder();
        role.token_policies(policies.iter().map(ToString::to_string).collect::<Vec<_>>())
            .secret_id_num_uses(1u64)
            .token_period("6h");
        typed(approle::role::set(&self.client, mount, name, Some(&mut role))).await?;
        Ok(typed(approle::role::read_id(&self.client, mount, name)).await?.role_id)
    }

    /// Sets up AppRole for an application: a role `app`, a policy to read `secret/<app>/*`, and a secret at
    /// `secret/<app>/greeting`. Returns the role_id.
    pub async fn set_up_app(&self, app: &str) -> Result<String> {
        self.enable_approle().await?;
        let rules = format!("path \"{KV_MOUNT}/data/{app}/*\" {{ capabilities = [\"read\"] }}");
        self.write_policy(app, &rules).await?;
        self.write_secret(&format!("{app}/greeting"), &json!({"message": format!("hello {app}")})).await?;
        self.create_approle("approle", app, &[app]).await
    }

    pub async fn write_policy(&self, name: &str, rules: &str) -> Result<()> {
        typed(sys::policy::set(&self.client, name, rules)).await
    }

    pub async fn write_secret(&self, path: &str, data: &Value) -> Result<()> {
        typed(kv2::set(&self.client, KV_MOUNT, path, data)).await.map(drop)
    }

    /// Creates the controller's policy and token role, and returns a periodic token for `vault.token`.
    pub async fn create_controller_token(&self, policy: ControllerPolicy, role: &TokenRole) -> Result<String> {
        self.write_policy(&role.name, &controller_rules(policy, "approle", &role.name)).await?;

        // The typed call can only set `token_period`. Vault would then return a `period` of 0.
        let definition = json!({
            "allowed_policies": [role.name], "period": role.period, "orphan": true, "renewable": true,
        });
        self.write(&format!("auth/token/roles/{}", role.name), &definition).await?;
        self.create_token(&role.name, &[&role.name]).await
    }

    /// Creates a token with a token role.
    pub async fn create_token(&self, role: &str, policies: &[&str]) -> Result<String> {
        let mut request = CreateRoleTokenRequest::builder();
        request.policies(policies.iter().map(ToString::to_string).collect::<Vec<_>>());
        Ok(typed(token::new_role(&self.client, role, Some(&mut request))).await?.client_token)
    }
}

#[must_use]
pub fn controller_rules(policy: ControllerPolicy, mount: &str, token_role: &str) -> String {
    let reference = format!(
        "path \"auth/{mount}/role/+/secret-id\" {{ capabilities = [\"update\"] }}\n\
         path \"auth/token/roles/{token_role}\" {{ capabilities = [\"read\"] }}\n"
    );
    match policy {
        ControllerPolicy::Minimal => reference,
        ControllerPolicy::Full => format!(
            "{reference}path \"auth/{mount}/role/+/secret-id-accessor/destroy\" {{ capabilities = [\"update\"] }}\n"
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_our_policy_may_destroy() {
        let full = controller_rules(ControllerPolicy::Full, "approle", "kv");
        let reference = controller_rules(ControllerPolicy::Minimal, "approle", "kv");
        assert!(full.starts_with(&reference));
        assert!(full.contains("secret-id-accessor/destroy"));
        assert!(!reference.contains("destroy"));
    }
}
