//! Why the command has no result. A Vault or a node that fails is no error: its secrets are `unknown`.

use std::path::PathBuf;

pub type Cause = Box<dyn std::error::Error + Send + Sync>;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot start")]
    Runtime(#[source] std::io::Error),
    #[error("cannot use the kubeconfig. Check --kubeconfig, --context and KUBECONFIG with kubectl. The cause")]
    Kubeconfig(#[source] Cause),
    #[error("{0:?} is not the name of a namespace")]
    Namespace(String),
    #[error("cannot list the pods: {0}. `kubectl get pods` must work with the same options")]
    List(String),
    #[error("{0} is not a valid label selector: {1}")]
    Selector(&'static str, String),
    #[error("cannot ask {0} of the sidecars to refresh. You need the permission patch on pods. The first error: {1}")]
    Refresh(usize, String),
    #[error("the watcher needs a login to Vault. Pass --vault-role, or set VAULT_TOKEN")]
    NoLogin,
    #[error(transparent)]
    Release(#[from] lint::ReleaseError),
    #[error("cannot read {0}, which a setting for Vault names")]
    VaultFile(PathBuf, #[source] std::io::Error),
    #[error("cannot read the path in {0}")]
    VaultPath(&'static str, #[source] std::io::Error),
    #[error("cannot use {0}. Correct it. The cause")]
    VaultSetting(&'static str, #[source] Cause),
}
