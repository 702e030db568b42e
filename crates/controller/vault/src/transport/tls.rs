//! TLS for connections to Vault. Vault is verified as in the init container ([`wire::verifier`]): by the configured
//! CAs, or by the public roots if none is configured. Only the first fetch of a PKI mount's CA is not verified, and it
//! sends no token.
//!
//! `vault.tls.serverName` replaces the host in the check of the certificate. The server name in the handshake (SNI)
//! remains the host of the address; Vault ignores it.

use std::path::Path;
use std::sync::Arc;

use rustls::ClientConfig;
use rustls::client::danger::ServerCertVerifier;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::sign::CertifiedKey;
use url::Url;
use wire::verifier::Verifier;
use zeroize::Zeroizing;

use crate::error::FatalError;
use crate::options::{Ca, ClientCertificate, Tls};
use delivery::clock::{Clock, SystemClock};
use tls::crypto::{AnyCertificate, provider};
use tls::{pem, x509};
use util::files;

/// The name of the public roots in errors.
const ROOTS: &str = "SSL_CERT_FILE";

const CLIENT_CERT: &str = "vault.tls.clientCert";
const CLIENT_KEY: &str = "vault.tls.clientKey";

pub(crate) enum Trust<'a> {
    /// The compiled-in public roots.
    Public,
    /// The CAs of a PEM bundle. `key` is the configuration key or environment variable that gave it.
    Bundle { key: &'static str, pem: &'a str },
    /// Any server: trust on first use.
    AnyServer,
}

/// The TLS configuration for `url`, or `None` for plain http. `bundle` holds the CAs that were loaded, if any are
/// configured.
pub(crate) fn config_for(url: &Url, bundle: Option<&str>, tls: &Tls) -> Result<Option<ClientConfig>, FatalError> {
    let roots = match (&tls.public_roots, bundle, url.scheme()) {
        (Some(path), None, "https") => Some(read_text(ROOTS, path)?),
        _ => None,
    };
    let trust = match (bundle, url.scheme()) {
        (_, "http") => return Ok(None),
        (None, _) => roots.as_deref().map_or(Trust::Public, |pem| Trust::Bundle { key: ROOTS, pem }),
        (Some(pem), _) => {
            let key = match &tls.ca {
                Ca::Pki { .. } => "vault.tls.vaultCABackends",
                Ca::File(_) | Ca::Public => "vault.tls.caCert",
            };
            Trust::Bundle { key, pem }
        }
    };

    client_config(&trust, tls).map(Some)
}

pub(crate) fn client_config(trust: &Trust<'_>, tls: &Tls) -> Result<ClientConfig, FatalError> {
    let provider = Arc::new(provider());
    let verifier = verifier(trust, tls.server_name.as_deref(), &provider)?;
    let certificate = tls.client.as_ref().map(|client| certified_key(client, &provider)).transpose()?;

    tls.key_exchange.client_config(verifier, certificate).map_err(|cause| FatalError::Client(cause.to_string()))
}

fn certified_key(client: &ClientCertificate, provider: &CryptoProvider) -> Result<CertifiedKey, FatalError> {
    let (chain, key) = read_identity(client)?;

    CertifiedKey::from_der(chain, key, provider).map_err(|cause| {
        unusable(CLIENT_KEY, &client.key, &x509::refused_key(&cause, CLIENT_CERT, &client.certificate))
    })
}

pub(crate) fn certificates(key: &'static str, pem: &str) -> Result<Vec<CertificateDer<'static>>, FatalError> {
    pem::certificates(pem.as_bytes()).map_err(|why| FatalError::Certificate { key, why: why.to_owned() })
}

pub(crate) fn read_file(key: &'static str, path: &Path) -> Result<Zeroizing<Vec<u8>>, FatalError> {
    files::read(path).map_err(|source| FatalError::File { key, path: path.to_owned(), source })
}

pub(crate) fn read_text(key: &'static str, path: &Path) -> Result<String, FatalError> {
    let bytes = read_file(key, path)?;
    let text = std::str::from_utf8(&bytes).map_err(|_| unusable(key, path, "it is not valid UTF-8"))?;
    Ok(text.to_owned())
}

/// Returns the file unchanged, after checking that it holds usable CAs.
pub(crate) fn read_cas(key: &'static str, path: &Path) -> Result<String, FatalError> {
    let text = read_text(key, path)?;
    let usable = pem::certificates(text.as_bytes()).map_err(str::to_owned);
    let usable = usable.and_then(|named| Verifier::with_roots(named, Arc::new(provider())));
    usable.map_err(|why| unusable(key, path, &why))?;
    Ok(text)
}

fn unusable(key: &'static str, path: &Path, why: &str) -> FatalError {
    FatalError::Certificate { key, why: format!("{}: {why}", path.display()) }
}

/// The client certificate with its key, if servers would accept it.
fn read_identity(
    client: &ClientCertificate,
) -> Result<(Vec<CertificateDer<'static>>, PrivateKeyDer<'static>), FatalError> {
    let unfit = |why: &str| unusable(CLIENT_CERT, &client.certificate, why);
    let chain = pem::certificates(&read_file(CLIENT_CERT, &client.certificate)?).map_err(unfit)?;
    x509::check_client(&chain, SystemClock.now()).map_err(|why| unfit(&why.to_string()))?;
    let key = pem::private_key(&read_file(CLIENT_KEY, &client.key)?);
    Ok((chain, key.map_err(|why| unusable(CLIENT_KEY, &client.key, why))?))
}

fn verifier(
    trust: &Trust<'_>,
    name: Option<&str>,
    provider: &Arc<CryptoProvider>,
) -> Result<Arc<dyn ServerCertVerifier>, FatalError> {
    let name = name.map(|name| ServerName::try_from(name.to_owned())).transpose().map_err(|_| {
        FatalError::Certificate { key: "vault.tls.serverName", why: "it is not a valid TLS server name".to_owned() }
    })?;

    let provider = Arc::clone(provider);
    let verifier = match trust {
        Trust::AnyServer => return Ok(Arc::new(AnyCertificate(provider))),
        Trust::Public => Verifier::with_public_roots(provider).map_err(FatalError::Client)?,
        Trust::Bundle { key, pem } => Verifier::with_roots(certificates(key, pem)?, provider)
            .map_err(|why| FatalError::Certificate { key, why })?,
    };
    Ok(Arc::new(verifier.expecting(name)))
}

#[cfg(test)]
mod tests;
