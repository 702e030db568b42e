//! Writes the ConfigMap into one namespace.
//!
//! Server-side apply without force: a field that another owner has set stays as it is.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::ConfigMap;
use kube::Api;
use kube::api::{Patch, PatchParams};
use serde_json::{Value, json};

use crate::access::{AccessError, answered};
use domain::ca_configmap::WriteFailure;
use domain::permissions::ca_config_map;

#[derive(Clone)]
pub struct CaWriter {
    pub client: kube::Client,
    pub service_namespace: String,
    pub service: String,
    /// The operator's labels. They cannot replace the controller's own.
    pub labels: BTreeMap<String, String>,
}

/// The ConfigMap as YAML, for operators who keep it in Git.
pub fn manifest(service: &str, cas: &str) -> String {
    let (name, lines) = (ca_config_map(service), cas.trim_end().replace('\n', "\n    "));
    format!("apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\ndata:\n  ca.crt: |\n    {lines}\n")
}

impl CaWriter {
    /// Tries the leader's write, and stores nothing. Without `cas` it cannot find a conflict about `ca.crt`.
    pub async fn dry_run(&self, namespace: &str, cas: Option<&str>) -> Result<(), WriteFailure> {
        self.apply(namespace, cas, &self.manager().dry_run()).await.map(drop)
    }

    /// Returns the resource version.
    pub(super) async fn write(&self, namespace: &str, cas: &str) -> Result<String, WriteFailure> {
        self.apply(namespace, Some(cas), &self.manager()).await
    }

    /// With the namespace, so that two installations never overwrite each other's CAs.
    fn manager(&self) -> PatchParams {
        PatchParams::apply(&format!("kubernetes-vault/{}", self.service_namespace))
    }

    async fn apply(&self, namespace: &str, cas: Option<&str>, params: &PatchParams) -> Result<String, WriteFailure> {
        let name = ca_config_map(&self.service);
        let api: Api<ConfigMap> = Api::namespaced(self.client.clone(), namespace);
        match answered(api.patch(&name, params, &Patch::Apply(self.object(&name, cas)))).await {
            Ok(map) => Ok(map.metadata.resource_version.unwrap_or_default()),
            Err(error) => {
                let code = if let AccessError::Answered { code, .. } = error { Some(code) } else { None };
                Err(WriteFailure::new(namespace, &name, code, &error.to_string()))
            }
        }
    }

    fn object(&self, name: &str, cas: Option<&str>) -> Value {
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
            "data": cas.map_or_else(|| json!({}), |cas| json!({"ca.crt": cas})),
        })
    }
}
