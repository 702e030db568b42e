//! Finds the cluster and the user's credentials, as kubectl does.

use std::path::PathBuf;

use kube::{Client, Config};
use kubeconfig::Context;
use secrecy::ExposeSecret as _;
use url::Url;

use crate::error::{Cause, Error};
use crate::proxy::Proxy;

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
    connect(flags).await.map_err(Error::Kubeconfig)
}

/// Each error of the client passes through here before it is printed.
pub(crate) fn safe_error(error: kube::Error) -> kubeconfig::Error {
    error.into()
}

async fn connect(flags: &KubeconfigFlags) -> Result<Client, Cause> {
    let (mut config, proxy) = find(flags)?;
    config.proxy_url = proxy.map(|proxy| proxy.url.as_str().parse()).transpose()?;
    // kube's own retries would count as the time of one try.
    config.default_retry = false;
    Ok(Client::try_from(config).map_err(safe_error)?)
}

fn find(flags: &KubeconfigFlags) -> Result<(Config, Option<Proxy>), Cause> {
    let has_list = std::env::var_os("KUBECONFIG").is_some_and(|list| !list.is_empty());
    let has_named_cluster = has_list || flags.kubeconfig.is_some() || flags.context.is_some();

    match kubeconfig::load(flags.kubeconfig.as_deref(), flags.context.as_deref()) {
        Ok(context) => {
            let proxy = proxy(&context)?;
            Ok((context.config, proxy))
        }
        // A typo in a name must not lead to the pod's own cluster.
        Err(error) if has_named_cluster => Err(error.into()),
        Err(_) if std::env::var_os("KUBERNETES_SERVICE_HOST").is_some() => Ok((Config::incluster()?, None)),
        Err(error) => Err(error.into()),
    }
}

fn proxy(context: &Context) -> Result<Option<Proxy>, Cause> {
    if let Some(text) = &context.proxy_url {
        return Ok(Some(Proxy::parse("proxy-url", text.expose_secret())?));
    }

    // Without TLS, a proxy could read the token.
    let server = Url::parse(&context.config.cluster_url.to_string())?;
    if server.scheme() != "https" {
        return Ok(None);
    }
    Ok(Proxy::of_environment(&["HTTPS_PROXY"], &server, &|name| std::env::var(name).ok())?)
}
