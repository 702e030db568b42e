//! The cryptography of all TLS connections of this process.

pub use crypto::{AnyCertificate, InvalidKeyExchange, KeyExchange, OneKeyShare};
use rustls::CipherSuite;
use rustls::crypto::CryptoProvider;

/// Has AES-128 and SHA-256 first, the suite that TLS 1.3 makes mandatory. rustls prefers AES-256 with SHA-384, but CPUs
/// have instructions only for SHA-256; SHA-384 took 2 % of the time of a burst of deliveries. All other suites remain
/// available.
pub fn provider() -> CryptoProvider {
    let mut provider = crypto::provider();
    provider.cipher_suites.sort_by_key(|suite| suite.suite() != CipherSuite::TLS13_AES_128_GCM_SHA256);
    provider
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_suites_remain_and_the_fastest_comes_first() {
        let suites = provider().cipher_suites;
        let usual_suites = crypto::provider().cipher_suites;

        assert_eq!(suites[0].suite(), CipherSuite::TLS13_AES_128_GCM_SHA256);
        assert_eq!(suites.len(), usual_suites.len());
        assert!(usual_suites.iter().all(|suite| suites.contains(suite)));
    }
}
