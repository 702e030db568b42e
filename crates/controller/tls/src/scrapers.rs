//! TLS for scrapers of `/metrics`: the server's certificate, and the CAs of client certificates.
//!
//! TLS 1.2 and 1.3, as in the Go version. Sessions are not resumed: a scraper whose CA was removed must not reconnect
//! with a ticket. A change needs a new configuration, since rustls cannot replace a client verifier in place.

use std::sync::Arc;

use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::{RootCertStore, ServerConfig};
use secrecy::SecretString;

use super::configured_file::{self, ConfiguredFile};
use super::error::Error;
use crate::crypto::provider;
use crate::pem::certificates;
use crate::x509::{self, Validity};
use domain::ids::Timestamp;

/// A certificate with its chain and key, checked as clients would. No `Debug`: it holds a key.
pub struct ServerCertificate {
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
    /// Of the certificate in the chain that expires first.
    pub validity: Validity,
}

impl ServerCertificate {
    pub fn from_files(cert: &ConfiguredFile, key: &ConfiguredFile, now: Timestamp) -> Result<Self, Error> {
        let chain = cert.certificates()?;
        let validity = x509::check_server(&chain, now).map_err(|why| cert.unusable(why))?;
        let certificate = Self { chain, key: key.private_key()?, validity };
        // Building a configuration checks that certificate and key match.
        match certificate.config(None) {
            Ok(_) => Ok(certificate),
            Err(cause) => Err(key.unusable(x509::refused_key(&cause, cert.key, &cert.path))),
        }
    }

    /// All texts are PEM.
    pub fn from_vault(
        certificate: &str,
        ca_chain: &[String],
        key: &SecretString,
        now: Timestamp,
    ) -> Result<Self, Error> {
        let (chain, key) = configured_file::parse_issued(certificate, ca_chain, key)?;
        let validity = x509::check_server(&chain, now).map_err(Error::issued)?;
        let certificate = Self { chain, key, validity };
        certificate.config(None).map_err(Error::issued)?;
        Ok(certificate)
    }

    fn config(&self, clients: Option<RootCertStore>) -> Result<ServerConfig, rustls::Error> {
        let provider = Arc::new(provider());
        let builder = ServerConfig::builder_with_provider(provider.clone()).with_safe_default_protocol_versions()?;
        let builder = match clients {
            None => builder.with_no_client_auth(),
            Some(roots) => {
                let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider).build();
                builder.with_client_cert_verifier(verifier.map_err(|cause| rustls::Error::General(cause.to_string()))?)
            }
        };

        let mut config = builder.with_single_cert(self.chain.clone(), self.key.clone_key())?;
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        Ok(config)
    }
}

/// The CAs whose client certificates may scrape.
#[derive(Clone)]
pub struct ScraperCas {
    roots: RootCertStore,
    /// Of the CA that expires first.
    pub validity: Validity,
}

impl ScraperCas {
    pub fn from_file(file: &ConfiguredFile) -> Result<Self, Error> {
        let certificates = file.certificates()?;
        let validity = x509::validity(&certificates).map_err(|why| file.unusable(why))?;
        Ok(Self { roots: x509::roots(certificates).map_err(|why| file.unusable(why))?, validity })
    }

    pub fn from_vault(bundle: &str) -> Result<Self, Error> {
        let certificates = certificates(bundle.as_bytes()).map_err(Error::issued)?;
        let validity = x509::validity(&certificates).map_err(Error::issued)?;
        Ok(Self { roots: x509::roots(certificates).map_err(Error::issued)?, validity })
    }
}

/// With `clients`, each scraper must present a certificate.
pub fn scraper_config(
    certificate: &ServerCertificate,
    clients: Option<&ScraperCas>,
) -> Result<Arc<ServerConfig>, Error> {
    certificate.config(clients.map(|clients| clients.roots.clone())).map(Arc::new).map_err(Error::Setup)
}

/// The metric label for a failed handshake.
pub fn scraper_error_label(error: &std::io::Error) -> &'static str {
    use super::PeerTlsError;

    match super::explain(error) {
        PeerTlsError::NoCertificate => "no_certificate",
        PeerTlsError::AnotherCa
        | PeerTlsError::AnotherName
        | PeerTlsError::OutOfTime
        | PeerTlsError::AnotherPurpose
        | PeerTlsError::BadCertificate(_) => "bad_certificate",
        PeerTlsError::NotTls => "not_tls",
        _ => "other",
    }
}
