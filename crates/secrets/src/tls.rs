//! TLS for the cluster and for Vault, with the certificates that Go accepts.
//!
//! Must never happen: an error of the PEM parser in a message. It quotes a line, which may be the whole key.

mod no_verification;

use std::sync::Arc;

use crypto::{ClientConfigs, provider};
use rustls::InconsistentKeys;
use rustls::client::danger::ServerCertVerifier;
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::sign::CertifiedKey;
use wire::verifier::{Verifier, certificates};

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
pub(crate) fn configs(trust: Trust, identity: &[u8]) -> Result<ClientConfigs, Cause> {
    let provider = Arc::new(provider());
    let verifier: Arc<dyn ServerCertVerifier> = match trust {
        Trust::AnyServer => Arc::new(NoVerification),
        Trust::System => Arc::new(rustls_platform_verifier::Verifier::new(Arc::clone(&provider))?),
        Trust::Only(verifier) => Arc::new(verifier),
    };

    let certificate = if identity.is_empty() { None } else { Some(certified_key(identity)?) };
    Ok(ClientConfigs::new(&provider, verifier, certificate)?)
}

fn certified_key(pem: &[u8]) -> Result<CertifiedKey, Cause> {
    let key = PrivateKeyDer::from_pem_slice(pem).map_err(|_| "the client key is missing, encrypted, or not PEM")?;
    let chain = certificates(pem).map_err(|_| "the client certificate is missing, or not PEM")?;
    let certified = CertifiedKey::new(chain, provider().key_provider.load_private_key(key)?);

    // rustls cannot parse a certificate of version 1. That is not an error here, because the server verifies it.
    if certified.keys_match() == Err(InconsistentKeys::KeyMismatch.into()) {
        return Err("the client key does not belong to the client certificate".into());
    }
    Ok(certified)
}
