//! Writes the ConfigMap into one namespace.
//!
//! Server-side apply without force: a field that another owner has set stays as it is.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::ConfigMap;
use kube::Api;
use kube::api::{ListParams, Patch, PatchParams};
use serde_json::{Value, json};

use crate::access::{AccessError, answered};
use delivery::ports::{VAULT_FILE, VaultAddress};
use domain::ca_configmap::WriteFailure;
use domain::ca_configmap::ca_config_map;

#[derive(Clone)]
pub struct CaWriter {
    pub client: kube::Client,
    pub service_namespace: String,
    pub service: String,
    /// The operator's labels. They cannot replace the controller's own.
    pub labels: BTreeMap<String, String>,
}

/// The data of the ConfigMap.
#[derive(Debug, PartialEq, Eq)]
pub struct CaData {
    /// The controller's CAs, as PEM.
    cas: String,
    /// The content of [`VAULT_FILE`].
    vault: Value,
}

impl CaData {
    pub fn new(cas: String, vault: &VaultAddress) -> Self {
        let mut json = json!({
            "addr": vault.address, "caCert": vault.ca_bundle, "serverName": vault.server_name,
            "namespace": vault.namespace,
        });

        // Another key would conflict with each ConfigMap that is kept in Git.
        if let Some(key_exchange) = vault.key_exchange {
            json["keyExchange"] = key_exchange.into();
        }

        Self { cas, vault: json }
    }

    /// The ConfigMap as YAML, for operators who keep it in Git.
    pub fn manifest(&self, service: &str) -> String {
        let name = ca_config_map(service);
        let cas = self.cas.trim_end().replace('\n', "\n    ");

        // Quoted, because a block would add a line break, and so conflict with what the leader writes.
        let vault = json!(self.vault.to_string());
        format!(
            "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\ndata:\n  {VAULT_FILE}: {vault}\n  ca.crt: |\n    {cas}\n"
        )
    }
}

impl CaWriter {
    /// Tries the leader's write, and stores nothing. Without `cas` it cannot find a conflict about `ca.crt`.
    pub async fn dry_run(&self, namespace: &str, cas: Option<&str>) -> Result<(), WriteFailure> {
        let data = cas.map_or_else(|| json!({}), |cas| json!({"ca.crt": cas}));
        self.apply(namespace, &data, &self.manager().dry_run()).await.map(drop)
    }

    /// Whether the ConfigMap exists, and does not name the Vault of its pods. `false` if it cannot be read.
    pub async fn lacks_vault(&self, namespace: &str) -> bool {
        // The controller may list it by its name, but not get it.
        let by_name = ListParams::default().fields(&format!("metadata.name={}", ca_config_map(&self.service)));
        let api: Api<ConfigMap> = Api::namespaced(self.client.clone(), namespace);
        let mut found = answered(api.list(&by_name)).await.into_iter().flatten();
        found.any(|map| map.data.is_none_or(|data| !data.contains_key(VAULT_FILE)))
    }

    /// Returns the resource version.
    pub(super) async fn write(&self, namespace: &str, data: &CaData) -> Result<String, WriteFailure> {
        let data = json!({"ca.crt": data.cas, VAULT_FILE: data.vault.to_string()});
        self.apply(namespace, &data, &self.manager()).await
    }

    /// With the namespace, so that two installations never overwrite each other's CAs.
    fn manager(&self) -> PatchParams {
        PatchParams::apply(&format!("kubernetes-vault/{}", self.service_namespace))
    }

    async fn apply(&self, namespace: &str, data: &Value, params: &PatchParams) -> Result<String, WriteFailure> {
        let name = ca_config_map(&self.service);
        let api: Api<ConfigMap> = Api::namespaced(self.client.clone(), namespace);
        match answered(api.patch(&name, params, &Patch::Apply(self.object(&name, data)))).await {
            Ok(map) => Ok(map.metadata.resource_version.unwrap_or_default()),
            Err(error) => {
                let code = if let AccessError::Answered { code, .. } = error { Some(code) } else { None };
                Err(WriteFailure::new(namespace, &name, code, &error.to_string()))
            }
        }
    }

    fn object(&self, name: &str, data: &Value) -> Value {
        let mut labels = json!(self.labels);
        labels["app.kubernetes.io/name"] = json!("kubernetes-vault-ca");
        labels["app.kubernetes.io/instance"] = json!(self.service_namespace);

        // Argo CD takes an object with the instance label of an Application for its own, and prunes it.
        let annotations = json!({
            "argocd.argoproj.io/compare-options": "IgnoreExtraneous",
            "argocd.argoproj.io/sync-options": "Prune=false",
        });

        json!({
            "apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"name": name, "labels": labels, "annotations": annotations},
            "data": data,
        })
    }
}
