//! Service accounts with few permissions, and their clients and kubeconfigs.

use std::path::PathBuf;

use anyhow::Result;
use serde_json::{Value, json};

use crate::helpers::suite::Suite;

/// A kubeconfig with these permissions in `namespace` and no others.
async fn limited_kubeconfig(suite: &Suite, namespace: &str, rules: Value) -> Result<PathBuf> {
    let objects = json!([
        {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "limited", "namespace": namespace}},
        {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "Role",
         "metadata": {"name": "limited", "namespace": namespace}, "rules": rules},
        {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding",
         "metadata": {"name": "limited", "namespace": namespace},
         "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "limited"},
         "subjects": [{"kind": "ServiceAccount", "name": "limited", "namespace": namespace}]},
    ]);
    suite.apply(objects).await?;

    let token = suite.bed.kubectl(&["create", "token", "limited", "-n", namespace]).await?;
    kubeconfig(suite, &suite.bed.control_plane().url(), &token)
}

/// A client with these permissions in `namespace` and no others.
pub(crate) async fn limited(suite: &Suite, namespace: &str, rules: Value) -> Result<kube::Client> {
    suite.bed.control_plane().client(&limited_kubeconfig(suite, namespace, rules).await?).await
}

/// The Go version's permissions in the namespace that it watches.
fn watch_pods() -> Value {
    json!([{"apiGroups": [""], "resources": ["pods"], "verbs": ["list", "watch"]}])
}

pub(crate) async fn watcher_only(suite: &Suite, namespace: &str) -> Result<kube::Client> {
    limited(suite, namespace, watch_pods()).await
}

/// The same as a kubeconfig.
pub(crate) async fn watcher_kubeconfig(suite: &Suite, namespace: &str) -> Result<PathBuf> {
    limited_kubeconfig(suite, namespace, watch_pods()).await
}

pub(crate) fn kubeconfig(suite: &Suite, server: &str, token: &str) -> Result<PathBuf> {
    let path = suite.bed.directory().join(suite.name("kubeconfig"));
    support::kubeconfig::write(&path, &suite.bed, server, token).map(|()| path)
}
