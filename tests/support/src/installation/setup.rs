//! What a case needs: namespaces, an AppRole with a policy and a secret, and a controller with a token.
//!
//! All names include the case's name, so that cases do not affect each other.

use std::sync::Arc;

use anyhow::{Context as _, Result};
use futures::future::try_join_all;
use k8s_openapi::api::core::v1::Namespace;
use kube::Api;
use kube::api::DeleteParams;
use serde_json::{Value, json};

use super::cluster::{Cluster, image};
use super::controller::{Controller, Rbac};
use super::workload::Workload;

const FULL: &str = include_str!("../../../../deploy/vault/kubernetes-vault.hcl");
const MINIMAL: &str = include_str!("../../../../deploy/vault/kubernetes-vault-minimal.hcl");

/// The controller's policy, from `deploy/vault`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Policy {
    Full,
    /// The policy of the Go version's installation.
    Reference,
}

/// How a setup differs from the default.
pub struct Plan {
    pub name: &'static str,
    /// `kubernetes.watchNamespace`; by default a regular expression for the namespace `name`.
    pub watch: Option<String>,
    /// The controller's image.
    pub image: String,
    pub rbac: Rbac,
    pub policy: Policy,
    /// Period of the controller's token.
    pub period: &'static str,
    pub mount: &'static str,
    /// Uses of a secret_id; 0 means unlimited, and keeps used ones in Vault's list.
    pub secret_id_uses: u32,
    /// The section `vault` of the configuration, instead of address and token from the environment.
    pub vault: Value,
    /// More variables, volumes, mounts and init containers for the controller's pods.
    pub env: Vec<Value>,
    pub volumes: Vec<Value>,
    pub mounts: Vec<Value>,
    pub init_containers: Vec<Value>,
    /// Objects that replace the quick start's Deployment. With an empty list, the case installs all but the Secret.
    pub replicas: Option<Vec<Value>>,
    /// The section `raft` of the configuration.
    pub raft: Value,
    /// The section `prometheus` of the configuration.
    pub prometheus: Value,
    /// Rules in addition to the controller's policy.
    pub rules: String,
    pub calls: bool,
}

impl Plan {
    pub fn new(name: &'static str) -> Self {
        Self {
            name,
            watch: None,
            image: image("controller"),
            rbac: Rbac::Cluster,
            policy: Policy::Full,
            period: "1h",
            mount: "approle",
            secret_id_uses: 1,
            vault: json!({"token": "$VAULT_TOKEN"}),
            env: Vec::new(),
            volumes: Vec::new(),
            mounts: Vec::new(),
            init_containers: Vec::new(),
            replicas: None,
            raft: json!({}),
            prometheus: json!({"address": ":9090"}),
            rules: String::new(),
            calls: false,
        }
    }
}

pub struct Setup {
    pub cluster: Arc<Cluster>,
    /// The name of the case's namespace, AppRole and secret.
    pub name: &'static str,
    pub mount: &'static str,
    pub role_id: String,
    pub controller: Controller,
    pub token: String,
}

impl Setup {
    /// Configures Vault, creates the namespaces and deploys the controller.
    pub async fn up(cluster: &Arc<Cluster>, plan: Plan) -> Result<Self> {
        let name = plan.name;
        let role_id = prepare_vault(cluster, &plan).await?;
        let token = controller_token(cluster, name).await?;
        cluster.namespace(name).await?;

        // With a Role, the controller runs in the namespace that it serves.
        let system = if plan.rbac == Rbac::OneNamespace { name.to_owned() } else { format!("{name}-system") };
        cluster.namespace(&system).await?;

        let mut vault = plan.vault.clone();
        vault["addr"] = json!("$VAULT_ADDR");

        if cluster.vault.ca.is_some() && vault.get("tls").is_none() {
            vault["tls"] = json!({"caCert": "/kubernetes-vault/ca.crt"});
        }

        // JSON is valid YAML.
        let config = json!({
            "acceptRisks": "any-pod-gets-any-approle",
            "vault": vault,
            "kubernetes": {
                "watchNamespace": plan.watch.clone().unwrap_or_else(|| format!("~^{name}$")),
                "serviceNamespace": system, "service": "kubernetes-vault",
            },
            "raft": plan.raft,
            "calls": {"address": plan.calls.then_some(":45680")},
            "prometheus": plan.prometheus,
            "log": {"level": "debug"},
        });

        let controller = Controller::apply(cluster, &plan, &system, &config, &token).await?;
        Ok(Self { cluster: cluster.clone(), name, mount: plan.mount, role_id, controller, token })
    }

    /// A pod with the sample application and its init container, in the case's namespace.
    pub fn pod(&self, name: &str) -> Workload<'_> {
        Workload::new(self, name)
    }

    /// Creates `count` pods at once: `NAME-0`, `NAME-1` and so on.
    pub async fn create_pods(&self, name: &str, count: usize) -> Result<Vec<Workload<'_>>> {
        try_join_all((0..count).map(|index| self.pod(&format!("{name}-{index}")).create())).await
    }

    /// Adds the controller's log to an error.
    pub async fn with_logs<T>(&self, result: Result<T>) -> Result<T> {
        let Err(error) = result else { return result };
        let log = self.controller.logs(&self.cluster).await.unwrap_or_default();
        Err(error.context(format!("the controller's log:\n{}\n", super::cluster::tail(&log))))
    }

    /// The accessors of the role's secret_ids.
    pub async fn secret_ids(&self) -> Result<Vec<String>> {
        self.cluster.vault.secret_ids(self.mount, self.name).await
    }

    /// The accessors of the tokens that were issued to secret_ids.
    pub async fn logins(&self) -> Result<Vec<String>> {
        self.cluster.vault.logins(self.mount, self.name).await
    }
}

/// Idle containers on a real kubelet still cost CPU time. On a testbed they are kept for debugging.
impl Drop for Setup {
    fn drop(&mut self) {
        if self.cluster.has_log_files() {
            return;
        }

        let namespaces: Api<Namespace> = Api::all(self.cluster.client.clone());
        let names = [self.name.to_owned(), self.controller.namespace.clone()];
        tokio::spawn(async move {
            for name in names {
                // They are the same namespace where the controller has a Role.
                let _ = namespaces.delete(&name, &DeleteParams::background()).await;
            }
        });
    }
}

/// A token of the case's token role.
pub async fn controller_token(cluster: &Cluster, name: &str) -> Result<String> {
    let request = json!({"policies": [controller_policy(name)]});
    let answer = cluster.vault.write(&format!("auth/token/create/{}", controller_policy(name)), &request).await?;
    let token = answer["auth"]["client_token"].as_str().context("Vault's answer has no token")?;
    Ok(token.to_owned())
}

/// The name of the controller's policy and token role.
pub fn controller_policy(name: &str) -> String {
    format!("kubernetes-vault-{name}")
}

async fn prepare_vault(cluster: &Cluster, plan: &Plan) -> Result<String> {
    let (vault, name, mount) = (&cluster.vault, plan.name, plan.mount);
    vault.enable_auth(mount, "approle").await?;

    let application = format!("path \"secret/data/{name}/*\" {{ capabilities = [\"read\"] }}");
    vault.write_policy(name, &application).await?;
    vault
        .write(&format!("secret/data/{name}/greeting"), &json!({"data": {"message": format!("hello {name}")}}))
        .await?;

    let role = json!({
        "token_policies": [name], "secret_id_num_uses": plan.secret_id_uses, "secret_id_ttl": "10m", "token_period": "6h",
    });
    vault.write(&format!("auth/{mount}/role/{name}"), &role).await?;

    let rules = if plan.policy == Policy::Full { FULL } else { MINIMAL };
    let controller = controller_policy(name);
    let rules = rules
        .replace("auth/approle/role/sample-app/", &format!("auth/{mount}/role/{name}/"))
        .replace("auth/token/roles/kubernetes-vault\"", &format!("auth/token/roles/{controller}\""));
    vault.write_policy(&controller, &(rules + &plan.rules)).await?;

    let definition =
        json!({"allowed_policies": [controller], "period": plan.period, "orphan": true, "renewable": true});
    vault.write(&format!("auth/token/roles/{controller}"), &definition).await?;

    let answer = vault.read(&format!("auth/{mount}/role/{name}/role-id")).await?;
    Ok(answer["data"]["role_id"].as_str().context("Vault's answer has no role_id")?.to_owned())
}
