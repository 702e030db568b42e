//! The cryptography of all TLS connections of this process.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, ring, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{CipherSuite, DigitallySignedStruct, Error, SignatureScheme};

/// ring with AES-128 and SHA-256 first, the suite that TLS 1.3 makes mandatory. ring prefers AES-256 with SHA-384, but
/// has CPU instructions only for SHA-256; SHA-384 took 2 % of the time of a burst of deliveries. All other suites
/// remain available.
pub fn provider() -> CryptoProvider {
    let mut provider = provider_of_ring();
    provider.cipher_suites.sort_by_key(|suite| suite.suite() != CipherSuite::TLS13_AES_128_GCM_SHA256);
    provider
}

#[expect(deprecated, reason = "ring has no post-quantum algorithms, but it is our one provider: see deny.toml")]
fn provider_of_ring() -> CryptoProvider {
    ring::default_provider()
}

/// Accepts any certificate, but checks that the server has its key, so a recorded handshake fails. For servers that
/// cannot be verified; each use states why that is enough.
#[derive(Debug)]
pub struct AnyCertificate(pub Arc<CryptoProvider>);

impl Default for AnyCertificate {
    fn default() -> Self {
        Self(Arc::new(provider()))
    }
}

impl ServerCertVerifier for AnyCertificate {
    fn verify_server_cert(
        &self,
        _end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signed, &self.0.signature_verification_algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signed, &self.0.signature_verification_algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.signature_verification_algorithms.supported_schemes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_suites_remain_and_the_fastest_comes_first() {
        let (suites, ring_suites) = (provider().cipher_suites, provider_of_ring().cipher_suites);
        assert_eq!(suites[0].suite(), CipherSuite::TLS13_AES_128_GCM_SHA256);
        assert_eq!(suites.len(), ring_suites.len());
        assert!(ring_suites.iter().all(|suite| suites.contains(suite)));
    }
}
