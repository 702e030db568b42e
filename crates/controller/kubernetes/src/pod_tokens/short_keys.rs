//! Lets jsonwebtoken verify the tokens of a cluster whose RSA key lacks a few of its 2048 bits.

use jsonwebtoken::crypto::aws_lc::DEFAULT_PROVIDER;
use jsonwebtoken::crypto::{CryptoProvider, JwtVerifier, KeyUtils};
use jsonwebtoken::errors::{self, ErrorKind};
use jsonwebtoken::signature::{Error, Verifier};
use jsonwebtoken::{Algorithm, DecodingKey, DecodingKeyKind};
use short_rsa::{Hash, Key, Scheme};

static PROVIDER: CryptoProvider = CryptoProvider {
    signer_factory: |_, _| Err(ErrorKind::InvalidAlgorithm.into()),
    verifier_factory: verifier,
    key_utils: KeyUtils::new_unimplemented(),
};

pub(super) fn install() {
    // Fails if it is installed already.
    let _ = PROVIDER.install_default();
}

fn verifier(algorithm: &Algorithm, key: &DecodingKey) -> errors::Result<Box<dyn JwtVerifier>> {
    if let (Algorithm::RS256, DecodingKeyKind::RsaModulusExponent { n, e }) = (algorithm, key.kind())
        && let Some(key) = Key::from_public_numbers(n, e)
    {
        return Ok(Box::new(ShortKey(key)));
    }

    (DEFAULT_PROVIDER.verifier_factory)(algorithm, key)
}

struct ShortKey(Key);

impl JwtVerifier for ShortKey {
    fn algorithm(&self) -> Algorithm {
        Algorithm::RS256
    }
}

impl Verifier<Vec<u8>> for ShortKey {
    fn verify(&self, message: &[u8], signature: &Vec<u8>) -> Result<(), Error> {
        if self.0.has_signed(Scheme::Pkcs1(Hash::Sha256), message, signature) { Ok(()) } else { Err(Error::new()) }
    }
}
