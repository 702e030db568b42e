//! For a user who has turned verification off.

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{DigitallySignedStruct, Error, SignatureScheme};

/// It checks no signature either. rustls would have to parse the certificate for that, and refuses some that kubectl
/// and `vault` accept: version 1, an unknown critical extension, or a short key.
#[derive(Debug)]
pub(super) struct NoVerification;

impl ServerCertVerifier for NoVerification {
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
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        let mut schemes = crypto::provider().signature_verification_algorithms.supported_schemes();
        schemes.extend([SignatureScheme::ED448, SignatureScheme::RSA_PKCS1_SHA1, SignatureScheme::ECDSA_SHA1_Legacy]);
        schemes
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use rustls::pki_types::PrivateKeyDer;
    use rustls::sign::{CertifiedKey, SingleCertAndKey};
    use rustls::version::{TLS12, TLS13};
    use tokio_rustls::{TlsAcceptor, TlsConnector};

    use crate::tls::{Trust, config};

    #[tokio::test]
    async fn certificate_is_not_even_parsed() {
        for version in [&TLS12, &TLS13] {
            let provider = crypto::provider();
            let key = PrivateKeyDer::Pkcs8(rcgen::KeyPair::generate().unwrap().serialize_der().into());
            let key = CertifiedKey::new(vec![vec![1].into()], provider.key_provider.load_private_key(key).unwrap());
            let server = rustls::ServerConfig::builder_with_provider(provider.into());
            let server = server.with_protocol_versions(&[version]).unwrap().with_no_client_auth();
            let server = server.with_cert_resolver(Arc::new(SingleCertAndKey::from(key)));

            let client = Arc::new(config(Trust::AnyServer, &[], crypto::KeyExchange::default()).unwrap());
            let (near, far) = tokio::io::duplex(1 << 16);
            let connecting = TlsConnector::from(client).connect("vault".try_into().unwrap(), near);
            tokio::try_join!(connecting, TlsAcceptor::from(Arc::new(server)).accept(far)).unwrap();
        }
    }
}
