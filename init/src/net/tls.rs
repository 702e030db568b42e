//! TLS to Vault and to proxies. Trusts only the CA bundle of the push or of VAULT_CACERT; without one, the public
//! roots.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::crypto::{CryptoProvider, KeyProvider, ring};
use rustls::pki_types::PrivateKeyDer;
use rustls::sign::SigningKey;
use rustls::{ClientConfig, Error};
use wire::verifier::{Verifier, certificates};

/// The causes are texts, because `wire` returns them as such.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TrustError {
    #[error("the CA bundle: {0}")]
    Bundle(String),
    #[error("cannot read SSL_CERT_FILE ({path}): {1}", path = .0.display())]
    Read(PathBuf, #[source] std::io::Error),
    #[error("SSL_CERT_FILE ({path}): {1}", path = .0.display())]
    File(PathBuf, String),
    #[error("{0}")]
    Provider(String),
}

/// The TLS provider of this program, without loading of private keys.
///
/// Only this module calls `ring::default_provider`, so that the linker can remove RSA signing.
#[expect(deprecated, reason = "ring has no post-quantum algorithms, but it is our one provider: see deny.toml")]
pub(crate) fn provider() -> CryptoProvider {
    CryptoProvider { key_provider: &NoKeys, ..ring::default_provider() }
}

#[derive(Debug)]
struct NoKeys;

impl KeyProvider for NoKeys {
    fn load_private_key(&self, _: PrivateKeyDer<'static>) -> Result<Arc<dyn SigningKey>, Error> {
        Err(Error::General("loading private keys is not supported".to_owned()))
    }
}

/// A client configuration that trusts only `bundle`, or the public roots if there is none.
///
/// `public_roots`: the file in SSL_CERT_FILE, which replaces the built-in public roots.
pub(crate) fn client(bundle: Option<&[u8]>, public_roots: Option<&Path>) -> Result<Arc<ClientConfig>, TrustError> {
    let provider = Arc::new(provider());
    let trusting = |pem: &[u8]| Verifier::with_roots(certificates(pem)?, Arc::clone(&provider));
    let verifier = match (bundle, public_roots) {
        (Some(pem), _) => trusting(pem).map_err(TrustError::Bundle)?,
        (None, Some(path)) => {
            let pem = std::fs::read(path).map_err(|e| TrustError::Read(path.to_owned(), e))?;
            trusting(&pem).map_err(|why| TrustError::File(path.to_owned(), why))?
        }
        (None, None) => Verifier::with_public_roots(Arc::clone(&provider)).map_err(TrustError::Provider)?,
    };
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(|e| TrustError::Provider(e.to_string()))?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_no_client_auth();
    Ok(Arc::new(config))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bundle_without_certificate_is_rejected() {
        assert!(client(Some(b"nothing"), None).is_err());
        assert!(client(Some(b"-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"), None).is_err());
        assert!(client(None, Some(Path::new("/nonexistent"))).unwrap_err().to_string().contains("SSL_CERT_FILE"));
        assert!(client(None, None).is_ok());
    }
}
