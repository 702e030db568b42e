//! TLS to Vault and to proxies. Trusts only the CA bundle of the push or of VAULT_CACERT; without one, the public
//! roots.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crypto::{KeyExchange, provider};
use rustls::ClientConfig;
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

/// A client configuration that trusts only `bundle`, or the public roots if there is none.
///
/// `public_roots`: the file in SSL_CERT_FILE, which replaces the built-in public roots.
pub(crate) fn client(
    bundle: Option<&[u8]>,
    public_roots: Option<&Path>,
    key_exchange: KeyExchange,
) -> Result<Arc<ClientConfig>, TrustError> {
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

    key_exchange.client_config(Arc::new(verifier), None).map(Arc::new).map_err(|e| TrustError::Provider(e.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bundle_without_certificate_is_rejected() {
        let client =
            |bundle: Option<&[u8]>, public_roots: Option<&Path>| client(bundle, public_roots, KeyExchange::default());

        assert!(client(Some(b"nothing"), None).is_err());
        assert!(client(Some(b"-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"), None).is_err());
        assert!(client(None, Some(Path::new("/nonexistent"))).unwrap_err().to_string().contains("SSL_CERT_FILE"));
        assert!(client(None, None).is_ok());
    }
}
