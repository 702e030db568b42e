//! Finds the cluster and the user's credentials, as kubectl does.

mod credentials;
mod plugin;
mod transport;

use std::path::PathBuf;

use http::HeaderValue;
use http::header::USER_AGENT;
use kube::config::AuthInfo;
use kube::{Client, Config};
use kubeconfig::Context;
use secrecy::ExposeSecret as _;
use url::Url;
use util::causes::with_causes;
use wire::proxies::Proxies;

use crate::error::{Cause, Error};
use crate::proxy::Proxy;

#[derive(clap::Args, Clone, PartialEq, Eq, Debug, Default)]
pub struct KubeconfigFlags {
    /// The context of the kubeconfig.
    #[arg(long, value_name = "NAME")]
    pub context: Option<String>,
    /// The kubeconfig [default: KUBECONFIG, or ~/.kube/config].
    #[arg(long, value_name = "FILE")]
    pub(crate) kubeconfig: Option<PathBuf>,
    /// Impersonate this user or service account in the cluster.
    #[arg(long = "as", value_name = "USER")]
    as_user: Option<String>,
    /// Impersonate this group too. Can be repeated.
    #[arg(long, value_name = "GROUP")]
    as_group: Vec<String>,
    /// Impersonate this UID too.
    #[arg(long, value_name = "UID")]
    as_uid: Option<String>,
}

impl KubeconfigFlags {
    /// For a command that asks a cluster only with the flag `required`. Other arguments stay as they are.
    ///
    /// `conflicts` are those of that flag. With one of them, clap would no longer require it.
    pub fn only_with(argument: clap::Arg, required: &'static str, conflicts: &'static [&'static str]) -> clap::Arg {
        if !["context", "kubeconfig", "as_user", "as_group", "as_uid"].contains(&argument.get_id().as_str()) {
            return argument;
        }

        argument.requires(required).conflicts_with_all(conflicts).help_heading("The cluster")
    }
}

pub async fn client(flags: &KubeconfigFlags, user_agent: &'static str) -> Result<Client, Error> {
    Ok(client_and_host(flags, user_agent).await?.0)
}

/// Also returns the API server's host and port.
pub async fn client_and_host(flags: &KubeconfigFlags, user_agent: &'static str) -> Result<(Client, String), Error> {
    connect(flags, user_agent).await.map_err(Error::Kubeconfig)
}

/// Each error of the client passes through here before it is printed.
pub(crate) fn safe_error(error: kube::Error) -> kubeconfig::Error {
    error.into()
}

async fn connect(flags: &KubeconfigFlags, user_agent: &'static str) -> Result<(Client, String), Cause> {
    let (mut config, proxy) = find(flags)?;
    impersonate(&mut config.auth_info, flags)?;
    config.headers.push((USER_AGENT, HeaderValue::from_static(user_agent)));

    let authority = config.cluster_url.authority().map_or_default(http::uri::Authority::as_str);
    let host = authority.rsplit('@').next().unwrap_or_default().to_owned();
    Ok((transport::client(config, proxy).await?, host))
}

/// Each flag replaces its own field of the kubeconfig.
fn impersonate(user: &mut AuthInfo, flags: &KubeconfigFlags) -> Result<(), Cause> {
    if flags.as_user.as_ref().is_some_and(|name| !name.is_empty()) {
        user.impersonate = flags.as_user.clone();
    }
    if flags.as_uid.is_some() {
        user.impersonate_uid = flags.as_uid.clone();
    }
    if !flags.as_group.is_empty() {
        user.impersonate_groups = Some(flags.as_group.clone());
    }

    if user.impersonate.is_none() && (flags.as_uid.is_some() || !flags.as_group.is_empty()) {
        return Err("--as-group and --as-uid need --as".into());
    }
    Ok(())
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
        Err(error) => Ok((own_cluster(error)?, None)),
    }
}

/// `error` says why `~/.kube/config` is of no use.
fn own_cluster(error: kubeconfig::Error) -> Result<Config, kubeconfig::Error> {
    let Ok(config) = Config::incluster() else { return Err(error) };

    if std::env::home_dir().is_some_and(|home| home.join(".kube/config").exists()) {
        eprintln!("Warning: ~/.kube/config is ignored, so this uses the pod's own cluster: {}.", with_causes(&error));
    }
    Ok(config)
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
    Ok(Proxy::choose(&Proxies::read(|name| std::env::var(name).ok()), &server)?)
}
