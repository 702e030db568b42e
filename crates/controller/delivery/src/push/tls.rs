//! TLS to init containers. They create a self-signed certificate at startup, so it is not verified.
//!
//! The server may be any process at the pod's address, until it shows the pod's token. A relay cannot get that token:
//! the pod first requires the controller's signature, which covers the pod's certificate.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use rustls::client::{ResolvesClientCert, Resumption};
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, Error, SignatureScheme};

use tls::crypto::{AnyCertificate, OneKeyShare, provider};

pub(super) fn client_config() -> Result<ClientConfig, Error> {
    let provider = Arc::new(provider());
    let mut config = ClientConfig::builder_with_provider(provider.clone())
        .with_safe_default_protocol_versions()?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(AnyCertificate(provider)))
        .with_no_client_auth();
    // As in the Go version. There is one connection to each init container, so nothing to resume.
    config.enable_sni = false;
    config.resumption = Resumption::disabled();

    // A server in Go ends the handshake if it knows none of the protocols.
    config.alpn_protocols = vec![wire::proof::PROTOCOL.into(), "http/1.1".into()];

    // Only the Go version's init container needs another share.
    config.kx_selector = &OneKeyShare;
    Ok(config)
}

/// Shows the replica's certificate, and records whether the server requests one. With TLS 1.3 the client's handshake
/// completes before the server rejects it, so there is no earlier sign.
#[derive(Debug)]
pub(super) struct ClientCertificate {
    certificate: Option<Arc<CertifiedKey>>,
    requested: AtomicBool,
}

impl ClientCertificate {
    pub(super) fn new(certificate: Option<Arc<CertifiedKey>>) -> Arc<Self> {
        Arc::new(Self { certificate, requested: AtomicBool::new(false) })
    }

    pub(super) fn was_requested(&self) -> bool {
        self.requested.load(Ordering::Relaxed)
    }
}

impl ResolvesClientCert for ClientCertificate {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.requested.store(true, Ordering::Relaxed);
        self.certificate.clone()
    }

    fn has_certs(&self) -> bool {
        self.certificate.is_some()
    }
}
