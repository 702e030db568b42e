//! Selects the cluster and the user of a context.
//!
//! kube's own loader also chooses a proxy, by other rules than kubectl, and fails on values of `NO_PROXY` that kubectl
//! accepts.

use std::io::IsTerminal as _;
use std::path::Path;

use http::{HeaderValue, Uri};
use kube::Config;
use kube::config::{AuthInfo, Cluster, ExecAuthCluster, ExecInteractiveMode};
use secrecy::{ExposeSecret as _, SecretString};

use crate::{Error, files};

pub struct Context {
    /// Without a proxy: the caller chooses one.
    pub config: Config,
    /// The cluster's `proxy-url`, which may hold a password.
    pub proxy_url: Option<SecretString>,
}

/// Reads `file`, the files of `KUBECONFIG`, or `~/.kube/config`. Without a name, it takes the current context.
pub fn load(file: Option<&Path>, name: Option<&str>) -> Result<Context, Error> {
    let all = files::find(file)?;

    let name = name.filter(|name| !name.is_empty()).or(all.current_context.as_deref());
    let name = name.ok_or(Error::NoCurrentContext)?;
    let context = all.contexts.into_iter().find(|one| one.name == name).and_then(|one| one.context);
    let context = context.ok_or_else(|| Error::NoContext(name.to_owned()))?;

    let cluster = all.clusters.into_iter().find(|one| one.name == context.cluster).and_then(|one| one.cluster);
    let cluster = load_cluster(cluster.ok_or_else(|| Error::NoCluster(name.to_owned()))?)?;
    let user = all.auth_infos.into_iter().find(|one| Some(&one.name) == context.user.as_ref());

    let mut config = config_for(&cluster)?;
    config.auth_info = load_user(user.and_then(|one| one.auth_info).unwrap_or_default(), &cluster)?;
    if let Some(namespace) = context.namespace.filter(|namespace| !namespace.is_empty()) {
        config.default_namespace = namespace;
    }

    Ok(Context { config, proxy_url: cluster.proxy_url.map(SecretString::from) })
}

/// Returns the form that a login plugin gets, because it has the content of the CA's file.
fn load_cluster(mut cluster: Cluster) -> Result<ExecAuthCluster, Error> {
    unset_empty([
        &mut cluster.certificate_authority,
        &mut cluster.certificate_authority_data,
        &mut cluster.proxy_url,
        &mut cluster.tls_server_name,
    ]);

    // The command base64 wraps its lines, and kubectl accepts that.
    if let Some(data) = &mut cluster.certificate_authority_data {
        data.retain(|character| !character.is_ascii_whitespace());
    }
    Ok(ExecAuthCluster::try_from(&cluster)?)
}

fn config_for(cluster: &ExecAuthCluster) -> Result<Config, Error> {
    let server = cluster.server.as_ref().and_then(|server| server.parse::<Uri>().ok());
    let mut config = Config::new(server.filter(|server| server.scheme().is_some()).ok_or(Error::Server)?);
    config.accept_invalid_certs = cluster.insecure_skip_tls_verify.unwrap_or(false);
    config.tls_server_name = cluster.tls_server_name.clone();

    if let Some(bundle) = &cluster.certificate_authority_data {
        let blocks = pem::parse_many(bundle).map_err(|_| Error::Invalid("certificate-authority".to_owned()))?;
        let certificates = blocks.into_iter().filter(|block| block.tag() == "CERTIFICATE");
        config.root_cert = Some(certificates.map(pem::Pem::into_contents).collect());
    }
    Ok(config)
}

fn load_user(mut user: AuthInfo, cluster: &ExecAuthCluster) -> Result<AuthInfo, Error> {
    unset_empty([&mut user.username, &mut user.client_certificate_data, &mut user.impersonate]);
    user.client_key_data.take_if(|key| key.expose_secret().is_empty());

    if let Some(token) = user.token.take() {
        let token = token.expose_secret().trim();
        // kube would panic.
        HeaderValue::from_str(token).map_err(|_| Error::Token)?;
        if !token.is_empty() {
            user.token = Some(token.into());
        }
    }

    if let Some(plugin) = &mut user.exec {
        if plugin.provide_cluster_info {
            plugin.cluster = Some(cluster.clone());
        }
        if !has_terminal() {
            plugin.interactive_mode = Some(ExecInteractiveMode::Never);
        }
    }
    Ok(user)
}

/// Whether a user can answer a prompt. Otherwise a program's standard error could only bring a credential into a log.
pub fn has_terminal() -> bool {
    std::io::stdin().is_terminal() || std::io::stderr().is_terminal()
}

/// For kubectl, an empty string is the same as no value.
fn unset_empty<const N: usize>(fields: [&mut Option<String>; N]) {
    for field in fields {
        field.take_if(|value| value.is_empty());
    }
}
