//! Finds the cluster and the user's credentials, as kubectl does.

#[cfg(test)]
mod tests;

use std::ffi::OsStr;
use std::path::PathBuf;

use kube::config::{KubeConfigOptions, Kubeconfig, KubeconfigError};
use kube::{Client, Config};

use crate::error::{Cause, Error};

#[derive(clap::Args, Clone, PartialEq, Eq, Debug)]
pub(crate) struct KubeconfigFlags {
    /// The context of the kubeconfig.
    #[arg(long, value_name = "NAME")]
    pub(crate) context: Option<String>,
    /// The kubeconfig [default: KUBECONFIG, or ~/.kube/config].
    #[arg(long, value_name = "FILE")]
    pub(crate) kubeconfig: Option<PathBuf>,
}

pub(crate) async fn client(flags: &KubeconfigFlags) -> Result<Client, Error> {
    let mut config = configuration(flags).await.map_err(Error::Kubeconfig)?;
    // kube's own retries would count as the time of one try.
    config.default_retry = false;
    Client::try_from(config).map_err(|error| Error::Kubeconfig(error.into()))
}

/// Each error of the client passes through here before it is printed.
pub(crate) fn safe_error(error: kube::Error) -> impl std::error::Error + Send + Sync + 'static {
    error
}

async fn configuration(flags: &KubeconfigFlags) -> Result<Config, Cause> {
    let options = KubeConfigOptions { context: flags.context.clone(), ..KubeConfigOptions::default() };
    let list = std::env::var_os("KUBECONFIG").filter(|list| !list.is_empty());
    let kubeconfig = match (&flags.kubeconfig, list) {
        (Some(path), _) => Kubeconfig::read_from(path)?,
        (None, Some(list)) => merged(&list)?,
        (None, None) if flags.context.is_some() => Kubeconfig::read()?,
        // Only this may lead to a pod's own cluster.
        (None, None) => return Ok(Config::infer().await?),
    };
    Ok(Config::from_custom_kubeconfig(kubeconfig, &options).await?)
}

/// kubectl skips a file of the list that does not exist, and kube would fail.
fn merged(list: &OsStr) -> Result<Kubeconfig, KubeconfigError> {
    let mut files = std::env::split_paths(list).filter(|path| path.try_exists().unwrap_or(true));
    files.try_fold(Kubeconfig::default(), |all, path| all.merge(Kubeconfig::read_from(path)?))
}
