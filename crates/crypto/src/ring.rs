//! The provider of an init container that was built with its package's default features. No image has it.
//!
//! Users' programs get the same features with the library `wire`, and rely on ring in rustls. If rustls also had
//! aws-lc-rs, they would panic. So this build takes only its post-quantum key exchange from aws-lc-rs.

use rustls::crypto::CryptoProvider;

use crate::hybrid::X25519MlKem768;

#[cfg(not(feature = "ring"))]
compile_error!("choose a TLS provider: build with the default features, or with `--features aws-lc-rs`");

/// X25519MLKEM768 comes first.
pub fn provider() -> CryptoProvider {
    #[expect(deprecated, reason = "ring lacks a post-quantum key exchange, which this function adds")]
    let mut provider = rustls::crypto::ring::default_provider();

    provider.kx_groups.insert(0, &X25519MlKem768);
    provider
}
