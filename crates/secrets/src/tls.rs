//! TLS for the cluster and for Vault, with the certificates that Go accepts.
//!
//! Must never happen: an error of the PEM parser in a message. It quotes a line, which may be the whole key.

use std::sync::Arc;

use kube::client::ConfigExt as _;
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, InconsistentKeys};
use wire::verifier::{Verifier, certificates};

use crate::error::Cause;
use crate::request::tls_provider;

pub(crate) enum Trust {
    /// The user has turned verification off.
    AnyServer,
    /// The CAs of the operating system.
    System,
    Only(Verifier),
}

/// `identity` is the client certificate and its key as PEM, or empty.
pub(crate) fn config(trust: Trust, identity: &[u8]) -> Result<ClientConfig, Cause> {
    // kube has the verifiers for the first two kinds of trust, and does not use the address for them.
    let mut settings = kube::Config::new(http::Uri::default());
    let mut config = match trust {
        Trust::AnyServer => {
            settings.accept_invalid_certs = true;
            // A container may have no CAs to load.
            settings.root_cert = Some(Vec::new());
            settings.rustls_client_config()?
        }
        Trust::System => settings.rustls_client_config()?,
        Trust::Only(verifier) => ClientConfig::builder_with_provider(Arc::new(tls_provider()))
            .with_safe_default_protocol_versions()?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier))
            .with_no_client_auth(),
    };

    if !identity.is_empty() {
        config.client_auth_cert_resolver = Arc::new(SingleCertAndKey::from(certified_key(identity)?));
    }
    Ok(config)
}

fn certified_key(pem: &[u8]) -> Result<CertifiedKey, Cause> {
    let key = PrivateKeyDer::from_pem_slice(pem).map_err(|_| "the client key is missing, encrypted, or not PEM")?;
    let chain = certificates(pem).map_err(|_| "the client certificate is missing, or not PEM")?;
    let certified = CertifiedKey::new(chain, tls_provider().key_provider.load_private_key(key)?);

    // rustls cannot parse a certificate of version 1. That is not an error here, because the server verifies it.
    if certified.keys_match() == Err(InconsistentKeys::KeyMismatch.into()) {
        return Err("the client key does not belong to the client certificate".into());
    }
    Ok(certified)
}
