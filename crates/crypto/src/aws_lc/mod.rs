//! The provider aws-lc-rs, which also accepts the keys that our releases with ring have accepted.

mod private_keys;
mod signatures;

use rustls::crypto::CryptoProvider;
use rustls::crypto::aws_lc_rs::{default_provider, kx_group};

/// X25519MLKEM768 comes first. The other groups have the order of rustls, which regards curves of 256 bits as weakened.
pub fn provider() -> CryptoProvider {
    CryptoProvider {
        kx_groups: vec![kx_group::X25519MLKEM768, kx_group::SECP384R1, kx_group::X25519, kx_group::SECP256R1],
        signature_verification_algorithms: signatures::algorithms(),
        key_provider: &private_keys::Loader,
        ..default_provider()
    }
}
