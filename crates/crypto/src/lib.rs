//! The TLS provider of all our programs, and the setting that chooses the key exchange with Vault.

mod any_certificate;
mod key_exchange;
#[cfg(feature = "reqwest")]
pub mod request_error;
#[cfg(test)]
mod tests;

use rustls::NamedGroup;
use rustls::client::{KeyShareSelection, KeyShareSelector};
use rustls::crypto::aws_lc_rs::{default_provider, kx_group};
use rustls::crypto::{CryptoProvider, SupportedKxGroup};

pub use self::any_certificate::AnyCertificate;
pub use self::key_exchange::{InvalidKeyExchange, KeyExchange, is_misrouted};

/// The provider does not say why it refuses a private key.
pub const REFUSED_KEY: &str = "it is malformed, too short, or of an unsupported type. Create a new key: RSA with 2048 to \
                               8192 bits, ECDSA with P-256, P-384 or P-521, or Ed25519";

/// The last two are for a server that allows only NIST curves.
static HYBRIDS: [&dyn SupportedKxGroup; 3] =
    [kx_group::X25519MLKEM768, kx_group::SECP256R1MLKEM768, kx_group::SECP384R1MLKEM1024];

/// They have the order of rustls, which regards curves of 256 bits as weakened.
static CURVES: [&dyn SupportedKxGroup; 3] = [kx_group::SECP384R1, kx_group::X25519, kx_group::SECP256R1];

pub fn provider() -> CryptoProvider {
    CryptoProvider { kx_groups: [HYBRIDS, CURVES].concat(), ..default_provider() }
}

/// The method of rustls for this does not know `SECP384R1MLKEM1024`.
pub fn is_post_quantum(group: NamedGroup) -> bool {
    HYBRIDS.iter().any(|hybrid| hybrid.name() == group)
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
