//! Verifies signatures, also those of RSA keys that lack a few of their 2048 bits.

use std::sync::LazyLock;

use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{AlgorithmIdentifier, InvalidSignature, SignatureVerificationAlgorithm};
use short_rsa::Hash::{Sha256, Sha384, Sha512};
use short_rsa::Scheme::{self, Pkcs1, Pss};
use webpki::aws_lc_rs as usual;

type Algorithm = &'static dyn SignatureVerificationAlgorithm;

static RSA: [Rsa; 9] = [
    Rsa { usual: usual::RSA_PSS_2048_8192_SHA256_LEGACY_KEY, scheme: Pss(Sha256) },
    Rsa { usual: usual::RSA_PSS_2048_8192_SHA384_LEGACY_KEY, scheme: Pss(Sha384) },
    Rsa { usual: usual::RSA_PSS_2048_8192_SHA512_LEGACY_KEY, scheme: Pss(Sha512) },
    Rsa { usual: usual::RSA_PKCS1_2048_8192_SHA256, scheme: Pkcs1(Sha256) },
    Rsa { usual: usual::RSA_PKCS1_2048_8192_SHA384, scheme: Pkcs1(Sha384) },
    Rsa { usual: usual::RSA_PKCS1_2048_8192_SHA512, scheme: Pkcs1(Sha512) },
    Rsa { usual: usual::RSA_PKCS1_2048_8192_SHA256_ABSENT_PARAMS, scheme: Pkcs1(Sha256) },
    Rsa { usual: usual::RSA_PKCS1_2048_8192_SHA384_ABSENT_PARAMS, scheme: Pkcs1(Sha384) },
    Rsa { usual: usual::RSA_PKCS1_2048_8192_SHA512_ABSENT_PARAMS, scheme: Pkcs1(Sha512) },
];

/// Those of rustls, in which ours replace those for RSA. rustls wants static lists, so they are made once.
pub(super) fn algorithms() -> WebPkiSupportedAlgorithms {
    static ALGORITHMS: LazyLock<WebPkiSupportedAlgorithms> = LazyLock::new(|| {
        let usual = rustls::crypto::aws_lc_rs::default_provider().signature_verification_algorithms;

        let mut mapping = Vec::new();
        for (scheme, algorithms) in usual.mapping {
            mapping.push((*scheme, replace_rsa(algorithms)));
        }

        WebPkiSupportedAlgorithms { all: replace_rsa(usual.all), mapping: mapping.leak() }
    });

    *ALGORITHMS
}

fn replace_rsa(algorithms: &[Algorithm]) -> &'static [Algorithm] {
    let mut replaced: Vec<Algorithm> = Vec::new();
    for algorithm in algorithms {
        match RSA.iter().find(|ours| ours.signature_alg_id() == algorithm.signature_alg_id()) {
            Some(ours) => replaced.push(ours),
            None => replaced.push(*algorithm),
        }
    }

    replaced.leak()
}

#[derive(Debug)]
struct Rsa {
    usual: Algorithm,
    scheme: Scheme,
}

impl SignatureVerificationAlgorithm for Rsa {
    fn verify_signature(&self, key: &[u8], message: &[u8], signature: &[u8]) -> Result<(), InvalidSignature> {
        if self.usual.verify_signature(key, message, signature).is_ok() {
            return Ok(());
        }

        match short_rsa::Key::from_public_der(key) {
            Some(key) if key.has_signed(self.scheme, message, signature) => Ok(()),
            _ => Err(InvalidSignature),
        }
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        self.usual.public_key_alg_id()
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.usual.signature_alg_id()
    }
}
