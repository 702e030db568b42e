//! Verifies Vault's certificate, for the controller and the init container.
//!
//! It accepts what Go accepts, apart from short RSA keys, so that certificates of existing installations keep working. webpki alone rejects two
//! of them: a wildcard directly below a top-level domain (`*.vault`, as in HashiCorp's Kubernetes tutorial), and a
//! server certificate that is itself in the CA bundle.
//!
//! With a CA bundle, no public root is trusted.

mod extensions;

use std::sync::Arc;

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};

use self::extensions::RsaKey;

/// aws-lc-rs refuses shorter keys. Go accepts them, and so do Vault and the API server.
pub const RSA_BITS_MIN: usize = 2048;

/// Parses the certificates in a PEM text, at least one.
///
/// # Errors
/// The text is not PEM, or has no certificate.
pub fn certificates(pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, &'static str> {
    let found: Result<Vec<_>, _> = pem_files(pem).flat_map(CertificateDer::pem_slice_iter).collect();
    let found = found.map_err(|_| "it is not PEM")?;
    if found.is_empty() { Err("it holds no PEM certificate") } else { Ok(found) }
}

/// Splits a text where `cat` has joined two PEM files. The parser would skip a block that does not start its line: after
/// a file without a last line break, or after the byte order mark of a Windows editor.
pub fn pem_files(pem: &[u8]) -> impl Iterator<Item = &[u8]> {
    const BEGIN: &[u8] = b"-----BEGIN ";

    let mut starts = vec![0];
    for (start, _) in pem.windows(BEGIN.len()).enumerate().filter(|(_, window)| *window == BEGIN) {
        let before = &pem[..start];
        if before.ends_with(crate::byte_order_mark::MARK.as_bytes()) || before.trim_ascii_end().ends_with(b"-----") {
            starts.push(start);
        }
    }

    starts.push(pem.len());
    (1..starts.len()).map(move |index| &pem[starts[index - 1]..starts[index]])
}

/// Verifies a server certificate by the rules of Go.
#[derive(Debug)]
pub struct Verifier {
    chains: Arc<WebPkiServerVerifier>,
    /// The certificates of the CA bundle; empty for the public roots.
    named: Vec<CertificateDer<'static>>,
    name: Option<ServerName<'static>>,
}

impl Verifier {
    /// Trusts the built-in public roots.
    ///
    /// # Errors
    /// The provider does not support TLS.
    pub fn with_public_roots(provider: Arc<CryptoProvider>) -> Result<Self, String> {
        let roots = RootCertStore { roots: webpki_roots::TLS_SERVER_ROOTS.to_vec() };
        Self::new(roots, Vec::new(), provider)
    }

    /// Trusts only `named`. As in Go, unusable certificates among them are ignored.
    ///
    /// # Errors
    /// None of the certificates is usable.
    pub fn with_roots(named: Vec<CertificateDer<'static>>, provider: Arc<CryptoProvider>) -> Result<Self, String> {
        let mut roots = RootCertStore::empty();
        if let (0, _) = roots.add_parsable_certificates(named.iter().cloned()) {
            return Err("none of its certificates can be used".to_owned());
        }
        Self::new(roots, named, provider)
    }

    fn new(
        roots: RootCertStore,
        named: Vec<CertificateDer<'static>>,
        provider: Arc<CryptoProvider>,
    ) -> Result<Self, String> {
        let chains = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider).build();
        Ok(Self { chains: chains.map_err(|e| e.to_string())?, named, name: None })
    }

    /// Expects `name` in the certificate, not the host of the server's address.
    #[must_use]
    pub fn expecting(self, name: Option<ServerName<'static>>) -> Self {
        Self { name, ..self }
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let name = self.name.as_ref().unwrap_or(server_name);
        let verdict = match self.chains.verify_server_cert(end_entity, intermediates, name, ocsp_response, now) {
            Err(error) if concerns_issuer(&error) && self.named.contains(end_entity) => {
                let certificate = ParsedCertificate::try_from(end_entity)?;
                // webpki rejects a CA before it checks the usage.
                if !extensions::allows_servers(end_entity) {
                    return Err(CertificateError::InvalidPurpose.into());
                }
                rustls::client::verify_server_name(&certificate, name).map(|()| ServerCertVerified::assertion())
            }
            verdict => verdict,
        };

        match verdict {
            // webpki checks names last, so the rest of the certificate is valid.
            Err(Error::InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
            )) if has_wildcard(end_entity, name) => Ok(ServerCertVerified::assertion()),
            Err(error) => {
                let issuers = intermediates.iter().chain(&self.named);
                let chain = || std::iter::once(end_entity).chain(intermediates);
                Err(name_short_key(error, issuers.filter(|ca| chain().any(|one| extensions::has_issued(ca, one)))))
            }
            verdict => verdict,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let verdict = self.chains.verify_tls12_signature(message, certificate, signed);
        verdict.map_err(|error| name_short_key(error, [certificate]))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let verdict = self.chains.verify_tls13_signature(message, certificate, signed);
        verdict.map_err(|error| name_short_key(error, [certificate]))
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.chains.supported_verify_schemes()
    }
}

/// webpki reports each signature of a short RSA key as bad, which would suggest a wrong CA.
fn name_short_key<'a>(error: Error, signers: impl IntoIterator<Item = &'a CertificateDer<'a>>) -> Error {
    if error != CertificateError::BadSignature.into() {
        return error;
    }

    let short =
        signers.into_iter().filter_map(|signer| extensions::rsa_key(signer)).find(|key| key.bits < RSA_BITS_MIN);
    let Some(RsaKey { subject, bits }) = short else { return error };
    Error::General(format!(
        "the certificate {subject:?} has an RSA key of {bits} bits: replace it with one of at least {RSA_BITS_MIN}"
    ))
}

/// Whether only the issuer was rejected. webpki checks the certificate's dates first.
///
/// rustls has no error type for a CA certificate that is used as a server certificate, and passes webpki's error on.
fn concerns_issuer(error: &Error) -> bool {
    match error {
        Error::InvalidCertificate(CertificateError::Other(other)) => {
            matches!(other.0.downcast_ref(), Some(webpki::Error::CaUsedAsEndEntity))
        }
        Error::InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::BadSignature) => true,
        _ => false,
    }
}

/// Whether the certificate's names include a wildcard for `name`.
fn has_wildcard(certificate: &CertificateDer<'_>, name: &ServerName<'_>) -> bool {
    let ServerName::DnsName(name) = name else { return false };
    let name = name.as_ref().trim_end_matches('.');
    let Some((_, parent)) = name.split_once('.') else { return false };
    extensions::has_dns_name(certificate, &format!("*.{parent}"))
}

#[cfg(test)]
mod tests;
