//! Loads private keys, also two kinds that ring accepts and aws-lc-rs refuses.

use std::fmt;
use std::sync::Arc;

use rustls::crypto::KeyProvider;
use rustls::crypto::aws_lc_rs::sign::{any_eddsa_type, any_supported_type};
use rustls::pki_types::{PrivateKeyDer, SubjectPublicKeyInfoDer, alg_id};
use rustls::sign::{Signer, SigningKey, public_key_to_spki};
use rustls::{Error, SignatureAlgorithm, SignatureScheme};
use short_rsa::Hash::{Sha256, Sha384, Sha512};
use short_rsa::Scheme::{self, Pkcs1, Pss};
use zeroize::Zeroizing;

/// ring 0.16 wrote Ed25519 keys with a wrong tag on the public key. They always start with these bytes and the seed.
const ED25519_OF_OLD_RING: &[u8] = b"\x30\x53\x02\x01\x01\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20";

/// The same without the public key, as in RFC 8410.
const ED25519_SEED_ONLY: &[u8] = b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20";

const ED25519_SEED_BYTES: usize = 32;

/// In the order of rustls.
const RSA_SCHEMES: [(SignatureScheme, Scheme); 6] = [
    (SignatureScheme::RSA_PSS_SHA512, Pss(Sha512)),
    (SignatureScheme::RSA_PSS_SHA384, Pss(Sha384)),
    (SignatureScheme::RSA_PSS_SHA256, Pss(Sha256)),
    (SignatureScheme::RSA_PKCS1_SHA512, Pkcs1(Sha512)),
    (SignatureScheme::RSA_PKCS1_SHA384, Pkcs1(Sha384)),
    (SignatureScheme::RSA_PKCS1_SHA256, Pkcs1(Sha256)),
];

#[derive(Debug)]
pub(super) struct Loader;

impl KeyProvider for Loader {
    fn load_private_key(&self, der: PrivateKeyDer<'static>) -> Result<Arc<dyn SigningKey>, Error> {
        let der = Zeroizing::new(der);
        let error = match any_supported_type(&der) {
            Ok(key) => return Ok(key),
            Err(error) => error,
        };

        if let Some(key) = ed25519_of_old_ring(der.secret_der()) {
            return Ok(key);
        }

        let key = match &*der {
            PrivateKeyDer::Pkcs1(_) => short_rsa::Key::from_pkcs1(der.secret_der()),
            _ => short_rsa::Key::from_pkcs8(der.secret_der()),
        };
        match key {
            Some(key) => Ok(Arc::new(ShortRsaKey(Arc::new(key)))),
            None => Err(error),
        }
    }
}

fn ed25519_of_old_ring(der: &[u8]) -> Option<Arc<dyn SigningKey>> {
    let seed = der.strip_prefix(ED25519_OF_OLD_RING)?.get(..ED25519_SEED_BYTES)?;
    let seed_only = Zeroizing::new([ED25519_SEED_ONLY, seed].concat());

    any_eddsa_type(&seed_only.as_slice().into()).ok()
}

#[derive(Clone)]
struct ShortRsaKey(Arc<short_rsa::Key>);

/// rustls requires this. It shows nothing of the key.
impl fmt::Debug for ShortRsaKey {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("ShortRsaKey")
    }
}

impl SigningKey for ShortRsaKey {
    fn choose_scheme(&self, offered: &[SignatureScheme]) -> Option<Box<dyn Signer>> {
        let (name, scheme) = RSA_SCHEMES.into_iter().find(|(name, _)| offered.contains(name))?;

        Some(Box::new(ShortRsaSigner { key: self.clone(), name, scheme }))
    }

    fn public_key(&self) -> Option<SubjectPublicKeyInfoDer<'_>> {
        Some(public_key_to_spki(&alg_id::RSA_ENCRYPTION, self.0.public_der()?))
    }

    fn algorithm(&self) -> SignatureAlgorithm {
        SignatureAlgorithm::RSA
    }
}

#[derive(Debug)]
struct ShortRsaSigner {
    key: ShortRsaKey,
    name: SignatureScheme,
    scheme: Scheme,
}

impl Signer for ShortRsaSigner {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, Error> {
        self.key.0.sign(self.scheme, message).ok_or_else(|| Error::General("cannot sign with the RSA key".to_owned()))
    }

    fn scheme(&self) -> SignatureScheme {
        self.name
    }
}
