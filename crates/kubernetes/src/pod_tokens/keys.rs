//! The API server's public keys, and the rules for a token. The key decides the algorithm, never the token.

use std::collections::HashMap;
use std::sync::Arc;

use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::{Algorithm, DecodingKey, Validation};
use serde::Deserialize;

use domain::ids::{PodRef, PodUid};
use domain::problem::Problem;
use domain::proof::{ProvenPod, TokenError};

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

#[derive(Deserialize)]
struct Claims {
    #[serde(rename = "kubernetes.io")]
    kubernetes: Bound,
}

#[derive(Deserialize)]
struct Bound {
    namespace: Arc<str>,
    pod: Object,
    serviceaccount: Object,
}

#[derive(Deserialize)]
struct Object {
    name: Arc<str>,
    uid: String,
}

impl Keys {
    pub(super) fn new(set: KeySet, issuer: &str, audience: Arc<str>) -> Result<Self, Problem> {
        super::signatures::install();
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
        let by_id: HashMap<_, _> = set.keys.into_iter().filter_map(usable).collect();
        if by_id.is_empty() {
            let remedy = "use an RSA, P-256 or P-384 key in its --service-account-signing-key-file";
            return Err(Problem::new("the API server has no key for RS256, ES256 or ES384", remedy));
        }
        Ok(Self { by_id, audience })
    }

    pub(super) fn verify(&self, token: &[u8]) -> Result<ProvenPod, TokenError> {
        let token = token.trim_ascii();
        let header = jsonwebtoken::decode_header(token).map_err(|_| TokenError::Unreadable)?;
        let (key, validation) = header.kid.and_then(|id| self.by_id.get(&id)).ok_or(TokenError::Signature)?;
        let decoded = jsonwebtoken::decode::<Claims>(token, key, validation).map_err(|error| match error.kind() {
            ErrorKind::ExpiredSignature | ErrorKind::ImmatureSignature => TokenError::Expired,
            ErrorKind::InvalidAudience => TokenError::Audience(self.audience.clone()),
            ErrorKind::InvalidSignature | ErrorKind::InvalidAlgorithm | ErrorKind::InvalidIssuer => {
                TokenError::Signature
            }
            _ => TokenError::Unreadable,
        })?;
        let Bound { namespace, pod, serviceaccount } = decoded.claims.kubernetes;
        let pod = PodRef { namespace, name: pod.name, uid: PodUid::from(pod.uid.as_str()) };
        Ok(ProvenPod { pod, service_account: serviceaccount.name })
    }
}
