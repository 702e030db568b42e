//! Converts the configuration into the options of the libraries. The controller and `check` use the same ones.

pub mod certificates;

use std::sync::Arc;

use config::{Config, Login, WatchNamespace};
use kubernetes::ca::CaWriter;
use kubernetes::client::Client;
use kubernetes::watch::NamespaceFilter;
use tls::Scope;
use tls::crypto::{InvalidKeyExchange, KeyExchange};

/// Only certificates of this scope belong to peers.
pub fn scope(config: &Config) -> Scope {
    Scope {
        namespace: config.kubernetes.service_namespace.clone(),
        service: config.kubernetes.service.clone(),
        cluster: config.raft.cluster_name.clone(),
    }
}

pub fn ca_writer(config: &Config, kube: &Client) -> CaWriter {
    CaWriter {
        client: kube.clone(),
        service_namespace: config.kubernetes.service_namespace.clone(),
        service: config.kubernetes.service.clone(),
        labels: config.kubernetes.ca_config_map_labels.clone(),
    }
}

pub fn namespaces(watch: &WatchNamespace) -> NamespaceFilter {
    match watch.exact() {
        Some(name) => NamespaceFilter::One(name.into()),
        None => {
            let watch = watch.clone();
            NamespaceFilter::Matching(Arc::new(move |namespace| watch.matches(namespace)))
        }
    }
}

/// The usual environment variable for a bundle of public roots.
const PUBLIC_ROOTS: &str = "SSL_CERT_FILE";

pub fn vault(config: &Config) -> Result<vault::Options, InvalidKeyExchange> {
    let vault = &config.vault;
    let login = match &vault.login {
        Login::Token(token) => {
            vault::Login::Token { token: token.clone(), skip_token_role: vault.skip_token_role_name_validation }
        }
        Login::TokenFile(path) => vault::Login::File(path.clone()),
        Login::Kubernetes(auth) => vault::Login::Kubernetes {
            mount: auth.mount.clone(),
            role: auth.role.clone(),
            token_path: auth.token_path.clone(),
        },
    };

    let key_exchange = std::env::var_os(KeyExchange::VARIABLE).unwrap_or_default().to_string_lossy().parse()?;

    Ok(vault::Options {
        address: vault.addr.as_str().to_owned(),
        namespace: vault.namespace.clone(),
        approle_mount: vault.approle_mount.clone(),
        wrapping_ttl: vault.wrapping_ttl.as_str().to_owned(),
        pod_metadata: vault.pod_metadata,
        login,
        tls: vault::Tls {
            ca: vault.tls.roots.clone(),
            needs_fingerprint: !config.accepted_risks.unverified_ca,
            server_name: vault.tls.server_name.clone(),
            client: vault.tls.client.clone(),
            public_roots: std::env::var_os(PUBLIC_ROOTS).filter(|path| !path.is_empty()).map(Into::into),
            key_exchange,
        },
    })
}

/// Pods call only a controller that has a certificate.
pub fn accepts_calls(config: &Config) -> bool {
    config.calls.is_some() && !matches!(config.raft.identity, config::PeerIdentity::None { .. })
}
