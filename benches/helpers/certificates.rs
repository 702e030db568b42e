//! A CA for one run, and the certificate of the metrics page and the scraper.

use std::net::{IpAddr, Ipv4Addr};
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context as _, Result};
use rcgen::{CertificateParams, CertifiedIssuer, ExtendedKeyUsagePurpose, KeyPair, SanType};
use rustls::pki_types::PrivateKeyDer;
use rustls::{ClientConfig, RootCertStore};
use serde_json::{Value, json};
use support::certificates::new_ca;

/// A certificate for both server and client, and its CA.
pub(crate) struct Certificates {
    ca: CertifiedIssuer<'static, KeyPair>,
    certificate: rcgen::Certificate,
    key: KeyPair,
}

impl Certificates {
    pub(crate) fn new(name: &str) -> Result<Self> {
        let ca = new_ca(name)?;
        let mut params = CertificateParams::default();
        // The controllers serve their metrics there.
        params.subject_alt_names.push(SanType::IpAddress(IpAddr::V4(Ipv4Addr::LOCALHOST)));
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];

        let key = testbed::new_key()?;
        let certificate = params.signed_by(&key, &ca)?;
        Ok(Self { ca, certificate, key })
    }

    /// Writes the files into `directory`. Returns the section `prometheus.tls`.
    pub(crate) fn write(&self, directory: &Path) -> Result<Value> {
        let file = |name: &str, pem: String| {
            let path = directory.join(name);
            std::fs::write(&path, pem).with_context(|| format!("cannot write {}", path.display())).map(|()| path)
        };

        Ok(json!({
            "certFile": file("metrics.crt", self.certificate.pem())?,
            "certKey": file("metrics.key", self.key.serialize_pem())?,
            "caCert": file("scrapers.crt", self.ca.pem())?,
        }))
    }

    /// A scraper with the client certificate, which trusts the CA.
    pub(crate) fn scraper(&self) -> Result<reqwest::Client> {
        let builder = reqwest::Client::builder().no_proxy().tls_backend_preconfigured(self.scraper_config()?);
        builder.build().context("cannot make a scraper")
    }

    /// The same as a rustls configuration.
    pub(crate) fn scraper_config(&self) -> Result<ClientConfig> {
        let mut roots = RootCertStore::empty();
        roots.add(self.ca.der().clone())?;

        let key = PrivateKeyDer::try_from(self.key.serialize_der()).map_err(anyhow::Error::msg)?;
        ClientConfig::builder_with_provider(Arc::new(testbed::tls_provider()))
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots)
            .with_client_auth_cert(vec![self.certificate.der().clone()], key)
            .context("cannot use a certificate of our own")
    }
}
