//! Why a client cannot be made, or has no list. A Vault or a node that fails is no error: its secrets are `unknown`.

use std::path::PathBuf;

use util::output::{EXIT_UNKNOWN, EXIT_USAGE};

pub type Cause = Box<dyn std::error::Error + Send + Sync>;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot use the kubeconfig. Check --kubeconfig, --context and KUBECONFIG with kubectl. The cause")]
    Kubeconfig(#[source] Cause),
    #[error("{0:?} is not the name of a namespace")]
    Namespace(String),
    #[error("cannot list the {0}: {1}. `kubectl get {0}` must work with the same options")]
    List(&'static str, String),
    #[error("cannot find the namespace {0}: {1}. Check -n and --context")]
    NoNamespace(String, String),
    #[error("cannot read {0}, which a setting for Vault names")]
    VaultFile(PathBuf, #[source] std::io::Error),
    #[error("cannot read the path in {0}")]
    VaultPath(&'static str, #[source] std::io::Error),
    #[error("cannot use {0}. Correct it. The cause")]
    VaultSetting(&'static str, #[source] Cause),
}

impl Error {
    pub fn exit_code(&self) -> u8 {
        if matches!(self, Self::List(..) | Self::NoNamespace(..)) { EXIT_UNKNOWN } else { EXIT_USAGE }
    }
}
