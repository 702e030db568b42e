//! Verifies peer certificates, on the client and on the server: issued by the configured CA, and for this service by
//! name. The CA of a company or a Kubernetes cluster issues certificates for other services too, and these must not
//! speak Raft.
//!
//! The dialled name is not checked, since peers are dialled by address. Wildcards are rejected: they name a zone, not
//! this service.

use std::fmt;
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ParsedCertificate, VerifierBuilderError, WebPkiClientVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, Error, RootCertStore, SignatureScheme};

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Scope {
    /// `kubernetes.serviceNamespace`.
    pub namespace: String,
    /// `kubernetes.service`.
    pub service: String,
    /// `raft.clusterName`, or empty. Only derived CAs depend on it.
    pub cluster: String,
}

impl Scope {
    pub fn uri(&self) -> String {
        wire::proof::controller_uri(&self.namespace, &self.service)
    }

    /// The audience of the pods' tokens.
    pub fn audience(&self) -> String {
        wire::proof::audience(&self.namespace, &self.service)
    }

    /// DNS SANs that are accepted instead of the URI, as certificates of a service usually have them. The bare service
    /// name is not accepted: services in other namespaces may have it too.
    fn dns_names(&self) -> [String; 2] {
        let name = format!("{}.{}", self.service, self.namespace);
        [format!("{name}.svc"), name]
    }

    /// The accepted names, for messages.
    pub(super) fn required(&self) -> String {
        let [long, short] = self.dns_names();
        format!("the URI {} or the DNS name {long} or {short}", self.uri())
    }

    fn is_named_by(&self, certificate: &CertificateDer<'_>, naming: Naming) -> Result<bool, Error> {
        let certificate = webpki::EndEntityCert::try_from(certificate)
            .map_err(|_| Error::InvalidCertificate(CertificateError::BadEncoding))?;
        let uri = self.uri();
        let names = self.dns_names();

        // webpki's own check accepts wildcards.
        let is_accepted = |found: &str| names.iter().any(|name| name.eq_ignore_ascii_case(found));
        let by_uri = certificate.valid_uri_names().any(|found| found == uri);
        Ok(by_uri || (naming == Naming::UriOrService && certificate.valid_dns_names().any(is_accepted)))
    }
}

/// Which names make a certificate a peer's.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Naming {
    UriOrService,
    Uri,
}

pub(super) struct PeerVerifier {
    scope: Scope,
    naming: Naming,
    roots: Arc<RootCertStore>,
    client_verifier: Arc<dyn ClientCertVerifier>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl PeerVerifier {
    pub(super) fn new(
        scope: Scope,
        naming: Naming,
        roots: RootCertStore,
        provider: &Arc<CryptoProvider>,
    ) -> Result<Self, VerifierBuilderError> {
        let roots = Arc::new(roots);
        let client_verifier =
            WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(provider)).build()?;
        Ok(Self { scope, naming, roots, client_verifier, algorithms: provider.signature_verification_algorithms })
    }

    fn check_name(&self, certificate: &CertificateDer<'_>) -> Result<(), Error> {
        if self.scope.is_named_by(certificate, self.naming)? {
            return Ok(());
        }
        Err(Error::InvalidCertificate(CertificateError::NotValidForName))
    }

    /// Checks this replica's own certificate as its peers would, as client and as server.
    pub(super) fn check_own(&self, chain: &[CertificateDer<'_>], now: UnixTime) -> Result<(), Error> {
        let (end_entity, intermediates) = chain.split_first().ok_or(Error::NoCertificatesPresented)?;
        self.verify_client_cert(end_entity, intermediates, now)?;
        self.verify_server(end_entity, intermediates, now)
    }

    pub(super) fn trusts(&self, chain: &[CertificateDer<'_>], now: UnixTime) -> bool {
        self.check_own(chain, now).is_ok()
    }

    fn verify_server(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), Error> {
        let parsed = ParsedCertificate::try_from(end_entity)?;
        verify_server_cert_signed_by_trust_anchor(&parsed, &self.roots, intermediates, now, self.algorithms.all)?;
        self.check_name(end_entity)
    }
}

impl fmt::Debug for PeerVerifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PeerVerifier").field("scope", &self.scope).finish_non_exhaustive()
    }
}

fn no_tls12() -> Error {
    Error::General("replicas speak only TLS 1.3".to_owned())
}

impl ServerCertVerifier for PeerVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _dialled: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.verify_server(end_entity, intermediates, now)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(no_tls12())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

impl ClientCertVerifier for PeerVerifier {
    fn offer_client_auth(&self) -> bool {
        true
    }

    fn client_auth_mandatory(&self) -> bool {
        true
    }

    /// Empty: CA names would reveal the configuration to any client, and a peer has only one certificate to choose.
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.client_verifier.verify_client_cert(end_entity, intermediates, now)?;
        self.check_name(end_entity)?;
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(no_tls12())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
