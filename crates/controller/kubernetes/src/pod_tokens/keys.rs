//! The API server's public keys, and the rules for a token. The key decides the algorithm, never the token.

use std::collections::HashMap;
use std::sync::Arc;

use jsonwebtoken::dangerous::insecure_decode_claims;
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::{Algorithm, DecodingKey, DecodingKeyKind, Validation};
use serde::Deserialize;
use serde::de::IgnoredAny;
use wire::verifier::RSA_BITS_MIN;

use domain::proof::TokenError;

/// The API server's own tolerance for clocks.
const LEEWAY_SECS: u64 = 60;

#[derive(Deserialize)]
pub(super) struct KeySet {
    keys: Vec<Key>,
}

/// Not the library's type, with which one key of an unknown algorithm would make the whole set unreadable.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Key {
    kid: String,
    alg: String,
    n: String,
    e: String,
    x: String,
    y: String,
}

pub(super) struct Keys {
    by_id: HashMap<String, (DecodingKey, Validation)>,
    audience: Arc<str>,
}

/// Not the library's type, which rejects the algorithm ES512.
#[derive(Deserialize)]
struct Header {
    #[serde(default)]
    kid: String,
}

impl Keys {
    pub(super) fn new(set: KeySet, issuer: &str, audience: Arc<str>) -> Self {
        let usable = |key: Key| {
            let algorithm = key.alg.parse().ok()?;
            let public = match algorithm {
                Algorithm::RS256 => DecodingKey::from_rsa_components(&key.n, &key.e),
                Algorithm::ES256 | Algorithm::ES384 => DecodingKey::from_ec_components(&key.x, &key.y),
                _ => return None,
            };

            let mut validation = Validation::new(algorithm);
            // Otherwise a token without one of these passes.
            validation.set_required_spec_claims(&["exp", "nbf", "aud", "iss"]);
            validation.set_audience(&[&audience]);
            validation.set_issuer(&[issuer]);
            validation.validate_nbf = true;
            validation.leeway = LEEWAY_SECS;
            Some((key.kid, (public.ok()?, validation)))
        };

        let by_id = set.keys.into_iter().filter_map(usable).collect();
        Self { by_id, audience }
    }

    /// [`TokenError::Unverifiable`] if only the API server can tell whether the token is valid.
    pub(super) fn verify(&self, token: &[u8]) -> Result<(), TokenError> {
        let unknown = "the API server publishes no key for RS256, ES256 or ES384 with the token's key id";
        let (key, validation) =
            self.by_id.get(&key_id(token)?).ok_or_else(|| TokenError::Unverifiable(unknown.into()))?;
        if let Some(bits) = rsa_bits(key).filter(|bits| *bits < RSA_BITS_MIN) {
            let why = format!("the API server's RSA key has {bits} bits, and the controller needs {RSA_BITS_MIN}");
            return Err(TokenError::Unverifiable(why.into()));
        }

        let Err(error) = jsonwebtoken::decode::<IgnoredAny>(token, key, validation) else { return Ok(()) };
        Err(match error.kind() {
            ErrorKind::ExpiredSignature | ErrorKind::ImmatureSignature => TokenError::Expired,
            ErrorKind::InvalidAudience => TokenError::Audience(self.audience.clone()),
            ErrorKind::InvalidSignature | ErrorKind::InvalidAlgorithm => TokenError::Signature,
            // The API server may accept several issuers, but publishes only the first.
            ErrorKind::InvalidIssuer => {
                TokenError::Unverifiable("the token's issuer is not the one that the API server publishes".into())
            }
            _ => TokenError::Unreadable,
        })
    }
}

fn rsa_bits(key: &DecodingKey) -> Option<usize> {
    let DecodingKeyKind::RsaModulusExponent { n, .. } = key.kind() else { return None };

    Some(n.len() * 8 - n.first()?.leading_zeros() as usize)
}

fn key_id(token: &[u8]) -> Result<String, TokenError> {
    let header = token.split(|byte| *byte == b'.').next().unwrap_or_default();
    // A header is encoded like the claims, which the library reads into any type.
    let header: Header = insecure_decode_claims([b".", header, b"."].concat()).map_err(|_| TokenError::Unreadable)?;
    Ok(header.kid)
}
