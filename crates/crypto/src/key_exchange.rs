//! The setting that chooses the key exchange with Vault, and the errors that name it.
//!
//! A post-quantum TLS hello needs two packets. Some firewalls and proxies read only the first, and then drop the
//! connection or answer it themselves.
//!
//! Must never happen: a failure changes the key exchange. An attacker could cause that failure.

use std::str::FromStr;
use std::sync::Arc;

use rustls::ClientConfig;
use rustls::client::danger::ServerCertVerifier;
use rustls::sign::{CertifiedKey, SingleCertAndKey};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum KeyExchange {
    /// Offers X25519MLKEM768 first, and elliptic curves for a server that lacks it.
    #[default]
    PostQuantum,
    /// Offers only elliptic curves, so the hello fits into one packet.
    Classical,
}

#[derive(Debug, thiserror::Error)]
#[error("{} must be \"post-quantum\" or \"classical\"", KeyExchange::VARIABLE)]
pub struct InvalidKeyExchange;

impl FromStr for KeyExchange {
    type Err = InvalidKeyExchange;

    fn from_str(name: &str) -> Result<Self, InvalidKeyExchange> {
        match name {
            "" | "post-quantum" => Ok(Self::PostQuantum),
            Self::CLASSICAL => Ok(Self::Classical),
            _ => Err(InvalidKeyExchange),
        }
    }
}

impl KeyExchange {
    /// The environment variable, in each of our programs.
    pub const VARIABLE: &str = "VAULT_TLS_KEY_EXCHANGE";

    pub const CLASSICAL: &str = "classical";

    pub fn client_config(
        self,
        verifier: Arc<dyn ServerCertVerifier>,
        certificate: Option<CertifiedKey>,
    ) -> Result<ClientConfig, rustls::Error> {
        let mut provider = crate::provider();
        if self == Self::Classical {
            provider.kx_groups.retain(|group| !crate::is_post_quantum(group.name()));
        }

        let builder = ClientConfig::builder_with_provider(Arc::new(provider)).with_safe_default_protocol_versions()?;
        let builder = builder.dangerous().with_custom_certificate_verifier(verifier);
        Ok(match certificate {
            Some(key) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(key))),
            None => builder.with_no_client_auth(),
        })
    }

    /// Follows the cause of a failed handshake, or of a [misrouted](is_misrouted) request. It is empty if the setting
    /// cannot help.
    pub fn hint(self, is_https: bool) -> &'static str {
        if !is_https || self == Self::Classical {
            return "";
        }

        " (if a firewall or proxy drops long TLS hellos, set VAULT_TLS_KEY_EXCHANGE=classical: see docs/vault.md)"
    }
}

/// An ingress controller that finds no server name in the first packet ends TLS itself, and its certificate may be valid
/// for Vault's name too. It then has no route, or sends plain HTTP to Vault. Vault's own errors are JSON.
pub fn is_misrouted(status: u16, body: &[u8]) -> bool {
    matches!(status, 400 | 404) && !body.starts_with(b"{")
}
