//! What all sections share: the testbed, AppRoles, the two binaries and the namespaces.

use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};
use kube::Client;
use serde_json::json;
use support::programs;
use testbed::fake_pods::FakePod;
use testbed::{ControlPlaneOptions, ControllerPolicy, Testbed, TokenRole, VaultApi, VaultOptions, fake_pods};

/// Each section has its own namespace, and an AppRole of that name.
pub(crate) const SECTIONS: [&str; 10] =
    ["tokens", "random", "burst", "pending", "failover", "random3", "burst3", "operators", "secrets", PROVEN];

/// The namespace of pods that authenticate.
pub(crate) const PROVEN: &str = "proven";

pub(crate) struct Rig {
    pub(crate) bed: Testbed,
    pub(crate) client: Client,
    pub(crate) token: String,
    pub(crate) controller: PathBuf,
    pub(crate) init: PathBuf,
}

impl Rig {
    pub(crate) async fn start(vault_tls: bool) -> Result<Self> {
        // Without the variables, the figures would be those of debug builds.
        for variable in ["KV_CONTROLLER_BIN", "KV_INIT_BIN"] {
            ensure!(std::env::var_os(variable).is_some(), "{variable} is not set: run `make bench`");
        }

        let (controller, init) = (programs::controller()?, programs::init()?);
        let audited = ControlPlaneOptions { audit: true, ..ControlPlaneOptions::default() };
        let vault = VaultOptions { tls: vault_tls, lasting: false };
        let bed = Box::pin(Testbed::builder().nodes(0).control_plane(audited).vault(vault).start()).await?;
        let client = bed.client();
        testbed::fake_node::register(&client).await?;

        let vault = bed.vault()?;
        for section in SECTIONS.into_iter().chain(crate::life::NAMESPACES) {
            vault.set_up_app(section).await?;
            fake_pods::create_namespace(&client, section).await?;
        }

        let token = vault.create_controller_token(ControllerPolicy::Full, &TokenRole::default()).await?;
        Ok(Self { client, token, controller, init, bed })
    }

    /// Creates pending pods `PREFIX-0`, `PREFIX-1` and so on, which ask for the section's AppRole.
    pub(crate) async fn create_pods(&self, section: &str, prefix: &str, count: usize) -> Result<Vec<FakePod>> {
        let pods: Vec<_> =
            (0..count).map(|n| FakePod::asking_for(section, &format!("{prefix}-{n}"), section)).collect();
        fake_pods::for_all(&pods, |_, pod| fake_pods::create_pending(&self.client, pod)).await?;
        Ok(pods)
    }

    /// Adds Vault's Kubernetes auth, with a role for the account `default` in the section's namespace. Returns a file
    /// with a token of that account.
    pub(crate) async fn enable_kubernetes_auth(&self, vault: &VaultApi, section: &str) -> Result<PathBuf> {
        let api = self.bed.control_plane();
        let account = format!("--serviceaccount={section}:default");
        self.bed
            .kubectl(&["create", "clusterrolebinding", section, "--clusterrole=system:auth-delegator", &account])
            .await?;

        let token = self.bed.kubectl(&["-n", section, "create", "token", "default"]).await?;
        vault.enable_auth("kubernetes", "kubernetes").await?;

        let config =
            json!({"kubernetes_host": api.url(), "kubernetes_ca_cert": api.ca(), "token_reviewer_jwt": token.trim()});
        vault.write("auth/kubernetes/config", &config).await?;

        let role = json!({
            "bound_service_account_names": "default", "bound_service_account_namespaces": section, "token_policies": section,
        });
        vault.write(&format!("auth/kubernetes/role/{section}"), &role).await?;

        let path = self.bed.directory().join("account-token");
        std::fs::write(&path, token.trim())?;
        Ok(path)
    }

    /// The CAs with which pods verify a controller of the benchmark, and the audience of their tokens.
    pub(crate) fn controller_identity(&self) -> Result<(String, String)> {
        let scope = tls::Scope { namespace: "default".into(), service: "kubernetes".into(), cluster: String::new() };
        Ok((tls::ClusterIdentity::derive(&scope, &self.token.as_str().into(), None)?.cas(), scope.audience()))
    }

    pub(crate) async fn role_id(&self, section: &str) -> Result<String> {
        let answer = self.bed.vault()?.read(&format!("auth/approle/role/{section}/role-id")).await?;
        let id = answer.pointer("/data/role_id").and_then(|id| id.as_str());
        Ok(id.context("Vault's answer has no role_id")?.to_owned())
    }
}
