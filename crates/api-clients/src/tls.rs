//! TLS for the cluster and for Vault, with the certificates that Go accepts.
//!
//! Must never happen: an error of the PEM parser in a message. It quotes a line, which may be the whole key.

mod no_verification;

use std::sync::Arc;

use crypto::{KeyExchange, provider};
use rustls::client::danger::ServerCertVerifier;
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, InconsistentKeys};
use wire::verifier::{Verifier, certificates, pem_files};

use self::no_verification::NoVerification;
use crate::error::Cause;

pub(crate) enum Trust {
    /// The user has turned verification off.
    AnyServer,
    /// The CAs of the operating system.
    System,
    Only(Verifier),
}

/// `identity` is the client certificate and its key as PEM, or empty.
pub(crate) fn config(trust: Trust, identity: &[u8], key_exchange: KeyExchange) -> Result<ClientConfig, Cause> {
    let verifier: Arc<dyn ServerCertVerifier> = match trust {
        Trust::AnyServer => Arc::new(NoVerification),
        Trust::System => Arc::new(rustls_platform_verifier::Verifier::new(Arc::new(provider()))?),
        Trust::Only(verifier) => Arc::new(verifier),
    };

    let certificate = if identity.is_empty() { None } else { Some(certified_key(identity)?) };
    Ok(key_exchange.client_config(verifier, certificate)?)
}

fn certified_key(pem: &[u8]) -> Result<CertifiedKey, Cause> {
    let key = pem_files(pem).find_map(|file| PrivateKeyDer::from_pem_slice(file).ok());
    let key = key.ok_or("the client key is missing, encrypted, or not PEM")?;
    let chain = certificates(pem).map_err(|_| "the client certificate is missing, or not PEM")?;

    let key = provider().key_provider.load_private_key(key);
    let certified = CertifiedKey::new(chain, key.map_err(|_| format!("the client key: {}", crypto::REFUSED_KEY))?);

    // rustls cannot parse a certificate of version 1. That is not an error here, because the server verifies it.
    if certified.keys_match() == Err(InconsistentKeys::KeyMismatch.into()) {
        return Err("the client key does not belong to the client certificate".into());
    }
    Ok(certified)
}
