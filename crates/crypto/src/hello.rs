//! The two hellos with which a client of Vault can start a handshake.

use std::sync::Arc;

use rustls::client::danger::ServerCertVerifier;
use rustls::client::{KeyShareSelection, KeyShareSelector, ResolvesClientCert, Resumption};
use rustls::crypto::{CryptoProvider, SupportedKxGroup};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, Error};

use crate::handshake::RecordingStore;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hello {
    /// Offers X25519MLKEM768 too, and needs two packets.
    Hybrid,
    /// Offers only elliptic curves, and fits into one packet.
    Classical,
}

/// A configuration for each hello. Both verify the server in the same way, and report to a [`Handshake`](crate::Handshake).
#[derive(Clone, Debug)]
pub struct ClientConfigs {
    hybrid: Arc<ClientConfig>,
    classical: Arc<ClientConfig>,
}

impl ClientConfigs {
    pub fn new(
        provider: &CryptoProvider,
        verifier: Arc<dyn ServerCertVerifier>,
        certificate: Option<CertifiedKey>,
    ) -> Result<Self, Error> {
        let certificate = certificate.map(|key| Arc::new(SingleCertAndKey::from(key)) as Arc<dyn ResolvesClientCert>);

        let mut classical = provider.clone();
        classical.kx_groups.retain(|group| !group.name().post_quantum_secure());

        Ok(Self {
            hybrid: config(provider.clone(), Arc::clone(&verifier), certificate.clone())?,
            classical: config(classical, verifier, certificate)?,
        })
    }

    /// For a connection that nothing waits for yet. It keeps the stored sessions.
    #[must_use]
    pub fn with_one_key_share(&self) -> Self {
        let mut hybrid = ClientConfig::clone(&self.hybrid);
        hybrid.kx_selector = &OneKeyShare;

        Self { hybrid: Arc::new(hybrid), classical: Arc::clone(&self.classical) }
    }

    pub fn get(&self, hello: Hello) -> &Arc<ClientConfig> {
        match hello {
            Hello::Hybrid => &self.hybrid,
            Hello::Classical => &self.classical,
        }
    }
}

fn config(
    provider: CryptoProvider,
    verifier: Arc<dyn ServerCertVerifier>,
    certificate: Option<Arc<dyn ResolvesClientCert>>,
) -> Result<Arc<ClientConfig>, Error> {
    let builder = ClientConfig::builder_with_provider(Arc::new(provider)).with_safe_default_protocol_versions()?;
    let builder = builder.dangerous().with_custom_certificate_verifier(verifier);
    let mut config = match certificate {
        Some(certificate) => builder.with_client_cert_resolver(certificate),
        None => builder.with_no_client_auth(),
    };

    // Each hello has its own store, because rustls starts with the group that the store remembers.
    config.resumption = Resumption::store(Arc::new(RecordingStore::new()));
    Ok(Arc::new(config))
}

/// rustls would add a key share of P-384 to the hybrid one, which costs more than the whole hybrid exchange. Without it,
/// a server that lacks the hybrid needs another round trip.
#[derive(Debug)]
pub struct OneKeyShare;

impl KeyShareSelector for OneKeyShare {
    fn select_key_shares(&self, remembered: Option<usize>, _: &[&'static dyn SupportedKxGroup]) -> KeyShareSelection {
        KeyShareSelection::new().with(remembered.unwrap_or(0))
    }
}
