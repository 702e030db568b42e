//! Converts certificates and their keys into the files that servers read: PEM files, keystores and truststores.

mod chain;
pub(super) mod pkcs12;
#[cfg(test)]
mod tests;

use jiff::Timestamp;
use references::certificate::{CERTIFICATE, PRIVATE_KEY};
use rustls::InconsistentKeys;
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::sign::CertifiedKey;
use zeroize::Zeroizing;

use self::chain::{CERTIFICATES_MAX, Certificate, Chain, pem};
use super::read_vault::values::Values;

/// Of the three files of `format=tls`, only this one gets the line's mode.
pub(super) const KEY_FILE: &str = "tls.key";

type Content = Zeroizing<Vec<u8>>;

/// No error has the cause from a parser, which could quote a part of the value.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum CertificateError {
    #[error(
        "the secret is not a certificate, because it lacks the key {0}. Use MOUNT/issue/ROLE, or a secret with the keys \
         certificate and private_key. For a truststore, write PATH#KEY encode=pkcs12"
    )]
    MissingKey(&'static str),
    #[error(
        "the value has no certificate in PEM. Store it with its BEGIN CERTIFICATE line and its line breaks, or remove \
         the parameter format=der"
    )]
    NoCertificate,
    #[error("a certificate in the value is damaged. Check each with `openssl x509`, and store them again")]
    Damaged,
    #[error(
        "the value has a block BEGIN {0}, which is a format of OpenSSL. Convert each such block to BEGIN CERTIFICATE \
         with `openssl x509 -in FILE`, and store them again"
    )]
    OtherLabel(&'static str),
    #[error("the value has more than {CERTIFICATES_MAX} certificates. Use fewer")]
    TooMany,
    #[error("private_key is not an unencrypted key in PEM. Convert it with `openssl pkey`, and store it again")]
    InvalidKey,
    #[error("private_key does not belong to the first certificate. Store both together, and the issuers after it")]
    OtherKey,
    #[error("the certificates cannot be encoded as PKCS#12. Use PEM files")]
    NotEncodable,
}

/// Returns the expiry, if `value` is PEM with a certificate. A bundle of CAs works while one of them is valid.
pub(super) fn expiry_seconds(value: &str) -> Option<i64> {
    // The parser would copy each password.
    if !value.contains("-----BEGIN CERTIFICATE-----") {
        return None;
    }

    let all = Certificate::parse_all(value.as_bytes()).ok()?;
    if all[0].is_ca { all.iter().map(|ca| ca.not_after).max() } else { Some(all[0].not_after) }
}

/// A certificate with its issuers and its private key.
pub(crate) struct Identity {
    chain: Chain,
    key: Zeroizing<PrivateKeyDer<'static>>,
    key_pem: Zeroizing<String>,
}

impl Identity {
    pub(super) fn of(values: &Values, now: Timestamp) -> Result<Self, CertificateError> {
        let needed = |name| values.keys.get(name).ok_or(CertificateError::MissingKey(name));
        let mut certificates = Certificate::parse_all(needed(CERTIFICATE)?.as_bytes())?;
        let key_pem = needed(PRIVATE_KEY)?;

        for name in ["ca_chain", "issuing_ca"] {
            // `jq -r` prints the word for a missing chain.
            let issuers = values.keys.get(name).filter(|text| !matches!(text.trim(), "" | "null" | "[]"));
            if let Some(issuers) = issuers {
                certificates.extend(Certificate::parse_all(issuers.as_bytes())?);
            }
        }

        let key = PrivateKeyDer::from_pem_slice(chain::normalized(&key_pem).as_bytes());
        let key = Zeroizing::new(key.map_err(|_| CertificateError::InvalidKey)?);
        let identity = Self { chain: Chain::new(certificates, now)?, key, key_pem };
        if identity.has_other_key() { Err(CertificateError::OtherKey) } else { Ok(identity) }
    }

    /// rustls cannot check some valid keys, such as those of Ed448. They pass.
    fn has_other_key(&self) -> bool {
        let leaf = &self.chain.leaf;
        let Ok(key) = crypto::provider().key_provider.load_private_key(self.key.clone_key()) else { return false };

        let pair = CertifiedKey::new(vec![leaf.der.clone()], key);
        if pair.keys_match() != Err(InconsistentKeys::KeyMismatch.into()) {
            return false;
        }

        // The same key has other bytes if its point is compressed, or if it has the parameters of its curve.
        let public = pair.key.public_key();
        let numbers = leaf.key_numbers.as_slice();
        !public.is_some_and(|public| public.windows(numbers.len().max(1)).any(|part| part == numbers))
    }

    /// As with cert-manager, there is no `ca.crt` if no issuer is known.
    pub(super) fn tls_files(&self) -> Vec<(&'static str, Content)> {
        let key = chain::normalized(&self.key_pem);
        let files = [
            ("tls.crt", pem(&self.chain.without_roots())),
            (KEY_FILE, key.to_string()),
            ("ca.crt", pem(&self.chain.highest_issuers())),
        ];
        let present = files.into_iter().filter(|(_, text)| !text.is_empty());
        present.map(|(name, text)| (name, text.into_bytes().into())).collect()
    }
}
