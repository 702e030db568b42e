//! The configuration of the Vault client, and the checks that need no Vault. No `Debug`: it may hold a token.

use std::path::PathBuf;

use crypto::KeyExchange;
use secrecy::SecretString;
use url::Url;

use super::error::FatalError;
pub use tls::{Ca, ClientCertificate};

pub struct Options {
    /// `vault.addr`, byte for byte as configured: init containers receive it.
    pub address: String,
    /// `vault.namespace`.
    pub namespace: Option<String>,
    /// `vault.approleMount`, without `auth/`.
    pub approle_mount: String,
    /// `vault.wrappingTTL` as written; Vault parses it.
    pub wrapping_ttl: String,
    pub login: Login,
    /// `vault.podMetadata`: the metadata of each `secret_id` names the pod, not only its namespace and service account.
    pub pod_metadata: bool,
    pub tls: Tls,
}

/// How the controller gets its token.
pub enum Login {
    /// `vault.token`.
    Token {
        token: SecretString,
        /// `vault.skipTokenRoleNameValidation`.
        skip_token_role: bool,
    },
    /// `vault.tokenFile`: another program renews the token.
    File(PathBuf),
    /// `vault.kubernetesAuth`.
    Kubernetes {
        /// Without `auth/`.
        mount: String,
        role: String,
        /// The projected service account token; read at each login.
        token_path: PathBuf,
    },
}

/// `vault.tls`.
#[derive(Default)]
pub struct Tls {
    pub ca: Ca,
    /// The CAs of PKI mounts need a fingerprint. Otherwise those of the first server that answers are trusted.
    pub needs_fingerprint: bool,
    /// The name in Vault's certificate, if it differs from the host of the address.
    pub server_name: Option<String>,
    pub client: Option<ClientCertificate>,
    /// `SSL_CERT_FILE`: a bundle that replaces the compiled-in public roots.
    pub public_roots: Option<PathBuf>,
    /// `VAULT_TLS_KEY_EXCHANGE`.
    pub key_exchange: KeyExchange,
}

impl Tls {
    /// The expected issuer of Vault's certificate, for messages.
    pub(super) fn issuers(&self) -> String {
        match (&self.ca, &self.public_roots) {
            (Ca::Public, None) => "a public CA".to_owned(),
            (Ca::Public, Some(path)) => format!("a CA in {} (SSL_CERT_FILE)", path.display()),
            (Ca::File(path), _) => format!("a CA in {} (vault.tls.caCert)", path.display()),
            (Ca::Pki { mounts, .. }, _) => format!("the CA of {} (vault.tls.vaultCABackends)", mounts.join(", ")),
        }
    }
}

impl Options {
    pub(super) fn url(&self) -> Result<Url, FatalError> {
        let bad = |why: &str| FatalError::Address(why.to_owned());
        let url = Url::parse(&self.address).map_err(|cause| bad(&cause.to_string()))?;
        if !matches!(url.scheme(), "http" | "https") {
            return Err(bad("only http:// and https:// are supported"));
        }

        if url.host_str().is_none_or(str::is_empty) {
            return Err(bad("it names no host"));
        }
        if !url.username().is_empty() || url.password().is_some() {
            return Err(bad("it must not contain a user or password"));
        }

        Ok(url)
    }

    pub(super) fn check_mounts(&self) -> Result<(), FatalError> {
        let mut mounts = vec![("vault.approleMount", self.approle_mount.as_str())];
        if let Login::Kubernetes { mount, .. } = &self.login {
            mounts.push(("vault.kubernetesAuth.mount", mount.as_str()));
        }
        if let Ca::Pki { mounts: pki, .. } = &self.tls.ca {
            mounts.extend(pki.iter().map(|mount| ("vault.tls.vaultCABackends", mount.as_str())));
        }

        for (key, mount) in mounts {
            let mut parts = mount.trim_matches('/').split('/');
            // A dot segment would change the path that contains the mount.
            if parts.any(|part| matches!(part, "" | "." | "..")) {
                return Err(FatalError::Mount { key, mount: mount.to_owned() });
            }
        }

        Ok(())
    }
}
