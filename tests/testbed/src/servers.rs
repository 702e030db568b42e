//! The paths of the server programs. The crate in `servers/` finds or gets them.

use std::path::PathBuf;

use anyhow::Result;
use serde::{Deserialize, Serialize};
pub use servers::cache_directory;
use servers::{ETCD, HELM, KUBERNETES, PREVIOUS_VAULT};

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Servers {
    pub etcd: PathBuf,
    pub api_server: PathBuf,
    pub controller_manager: PathBuf,
    pub scheduler: PathBuf,
    pub kubectl: PathBuf,
    pub vault: PathBuf,
    /// 36 for Kubernetes 1.36.
    pub kubernetes_minor: u32,
}

/// Finds all programs and gets missing ones. Prints its progress to stderr.
pub fn locate() -> Result<Servers> {
    let kubernetes = KUBERNETES.directory()?;
    let api_server = kubernetes.join("kube-apiserver");
    Ok(Servers {
        kubernetes_minor: servers::minor_version(&api_server)?,
        etcd: ETCD.directory()?.join("etcd"),
        api_server,
        controller_manager: kubernetes.join("kube-controller-manager"),
        scheduler: kubernetes.join("kube-scheduler"),
        kubectl: kubernetes.join("kubectl"),
        vault: servers::vault()?,
    })
}

/// Finds Helm, or gets it. Only the tests of the chart need it.
pub fn helm() -> Result<PathBuf> {
    Ok(HELM.directory()?.join("helm"))
}

/// Finds the Vault that `KV_PREVIOUS_VAULT` names, or gets it. `None` if that is not set.
pub fn previous_vault() -> Result<Option<PathBuf>> {
    std::env::var_os("KV_PREVIOUS_VAULT").map(|_| Ok(PREVIOUS_VAULT.directory()?.join("vault"))).transpose()
}
