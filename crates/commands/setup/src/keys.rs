//! Turns the keys that a cluster publishes into the PEM format that Vault takes.

use aws_lc_rs::encoding::{AsDer as _, PublicKeyX509Der};
use aws_lc_rs::rsa::PublicKeyComponents;
use aws_lc_rs::signature::{
    ECDSA_P256_SHA256_FIXED, ECDSA_P384_SHA384_FIXED, ECDSA_P521_SHA512_FIXED, ParsedPublicKey,
};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use pem::{EncodeConfig, LineEnding, Pem};
use serde_json::Value;

use crate::failure::{Failure, Result};
use crate::observed::strings;

pub(crate) const PATH: &str = "/openid/v1/jwks";

/// The first byte of a point with both coordinates.
const UNCOMPRESSED: u8 = 4;

/// The issuers of EKS, GKE and AKS.
const ROTATING_ISSUERS: [&str; 4] =
    ["https://oidc.eks.", "https://oidc-eks.", "https://container.googleapis.com/", ".oic.prod-aks.azure.com/"];

pub(crate) fn pem(tag: &str, der: &[u8]) -> String {
    pem::encode_config(&Pem::new(tag, der), EncodeConfig::new().set_line_ending(LineEnding::LF))
}

pub(crate) fn of_jwks(jwks: &Value) -> Result<Vec<String>> {
    let keys = jwks["keys"].as_array().filter(|keys| !keys.is_empty());
    let keys = keys.and_then(|keys| keys.iter().map(|key| Some(pem("PUBLIC KEY", der(key)?.as_ref()))).collect());

    keys.ok_or_else(|| {
        Failure::unknown(format!(
            "{PATH} has no keys, or one that is neither RSA nor EC. Pass --jwks-url with their URL."
        ))
    })
}

fn der(key: &Value) -> Option<PublicKeyX509Der<'static>> {
    let bytes = |name: &str| BASE64_URL_SAFE_NO_PAD.decode(key[name].as_str()?).ok();
    if key["kty"] == "RSA" {
        return PublicKeyComponents { n: bytes("n")?, e: bytes("e")? }.as_der().ok();
    }

    let curve = match key["crv"].as_str()? {
        "P-256" => &ECDSA_P256_SHA256_FIXED,
        "P-384" => &ECDSA_P384_SHA384_FIXED,
        "P-521" => &ECDSA_P521_SHA512_FIXED,
        _ => return None,
    };
    ParsedPublicKey::new(curve, [vec![UNCOMPRESSED], bytes("x")?, bytes("y")?].concat()).ok()?.as_der().ok()
}

/// Returns the keys in the configuration of a JWT mount, in the form of [`of_jwks`].
pub(crate) fn of_config(config: &Value) -> Vec<String> {
    let texts = strings(&config["jwt_validation_pubkeys"]).into_iter();

    texts.filter_map(|text| pem::parse(text).ok()).map(|key| pem(key.tag(), key.contents())).collect()
}

pub(crate) fn rotates_by_itself(issuer: &str) -> bool {
    ROTATING_ISSUERS.iter().any(|part| issuer.contains(part))
}
