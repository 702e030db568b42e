//! Derives the replicas' CA from their shared secret, so that they need no files, no server and no synchronised clocks.
//!
//! HKDF-SHA256 turns the secret and the cluster's scope into the seed of the CA's Ed25519 key. Each replica issues a
//! certificate for a key of its own. Versions that derive differently cannot talk to each other, so a test pins the
//! derivation. `raft.secrets` and `vault.token` are derived alike: a cluster can move from one to the other by listing
//! both.
//!
//! The seed is wiped. The libraries do not wipe the keys, but the process's memory holds the secret itself as well.

use aws_lc_rs::hkdf;
use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair as _};
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, PKCS_ED25519, PublicKeyData, SanType, SignatureAlgorithm, SigningKey, date_time_ymd,
};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};
use secrecy::{ExposeSecret, SecretString};
use zeroize::Zeroizing;

use super::error::Error;
use super::verify::Scope;

/// The DNS name in derived certificates, which connectors require. It is neither resolved nor sent nor checked: peers
/// are identified by URI, see `verify`.
pub(super) const SERVER_NAME: &str = "peer.kubernetes-vault.internal";

/// Includes the version of the derivation. Changing it splits every cluster during its rolling update.
const LABEL: &[u8] = b"kubernetes-vault peer CA v1";

/// The same for all clusters: each handshake sends it unencrypted.
const CA_NAME: &str = "kubernetes-vault peer CA";

/// As in RFC 8032.
const SEED_BYTES: usize = 32;

pub(super) struct DerivedCa {
    key: Ed25519KeyPair,
}

pub(super) struct Leaf {
    pub(super) certificate: CertificateDer<'static>,
    pub(super) key: PrivateKeyDer<'static>,
}

impl DerivedCa {
    pub(super) fn new(secret: &SecretString, scope: &Scope) -> Result<Self, Error> {
        let failed = Error::Make { what: "deriving the CA's key" };
        let seed = seed(secret.expose_secret().as_bytes(), scope).map_err(|_| failed)?;
        let key =
            Ed25519KeyPair::from_seed_unchecked(&*seed).map_err(|_| Error::Make { what: "reading the CA's key" })?;
        Ok(Self { key })
    }

    /// Self-signed. The bytes may differ between versions; peers compare only subject and key.
    pub(super) fn certificate(&self) -> Result<CertificateDer<'static>, Error> {
        let made = ca_params().self_signed(&Signer(&self.key)).map_err(|_| Error::Make { what: "signing the CA" })?;
        Ok(made.der().clone())
    }

    /// A certificate for this replica, with a new key.
    pub(super) fn issue(&self, scope: &Scope) -> Result<Leaf, Error> {
        let failed = |what| move |_| Error::Make { what };
        let key = KeyPair::generate_for(&PKCS_ED25519).map_err(failed("generating a key"))?;
        let issuer = Issuer::new(ca_params(), Signer(&self.key));
        let params = leaf_params(scope)?;
        let made = params.signed_by(&key, &issuer).map_err(failed("signing the certificate"))?;
        let der = PrivateKeyDer::from(PrivatePkcs8KeyDer::from(key.serialize_der()));
        Ok(Leaf { certificate: made.der().clone(), key: der })
    }

    #[cfg(test)]
    pub(super) fn public_key(&self) -> &[u8] {
        self.key.public_key().as_ref()
    }
}

fn seed(secret: &[u8], scope: &Scope) -> Result<Zeroizing<[u8; SEED_BYTES]>, aws_lc_rs::error::Unspecified> {
    // Each part follows its length: otherwise namespace "a" with service "bc" would equal namespace "ab" with service
    // "c".
    let parts = [&scope.namespace, &scope.service, &scope.cluster];
    let lengths = parts.map(|part| u32::try_from(part.len()).unwrap_or(u32::MAX).to_be_bytes());
    let mut info = vec![LABEL];
    for (length, part) in lengths.iter().zip(parts) {
        info.extend([length.as_slice(), part.as_bytes()]);
    }

    // No salt: the secret is random already, and a salt would have to be shared as well.
    let extracted = hkdf::Salt::new(hkdf::HKDF_SHA256, &[]).extract(secret);
    let mut seed = Zeroizing::new([0; SEED_BYTES]);
    extracted.expand(&info, Seed)?.fill(&mut *seed)?;
    Ok(seed)
}

struct Seed;

impl hkdf::KeyType for Seed {
    fn len(&self) -> usize {
        SEED_BYTES
    }
}

/// Lets rcgen sign with this key, so that no PKCS#8 copy has to be wiped.
struct Signer<'k>(&'k Ed25519KeyPair);

impl PublicKeyData for Signer<'_> {
    fn der_bytes(&self) -> &[u8] {
        self.0.public_key().as_ref()
    }

    fn algorithm(&self) -> &'static SignatureAlgorithm {
        &PKCS_ED25519
    }
}

impl SigningKey for Signer<'_> {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, rcgen::Error> {
        Ok(self.0.sign(message).as_ref().to_vec())
    }
}

fn ca_params() -> CertificateParams {
    let mut params = params_without_expiry(CA_NAME);
    // It issues no further CAs.
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    params
}

fn leaf_params(scope: &Scope) -> Result<CertificateParams, Error> {
    let name = |text: &str| text.try_into().map_err(|_| Error::Make { what: "naming the certificate" });
    let mut params = params_without_expiry("kubernetes-vault peer");
    params.subject_alt_names = vec![SanType::DnsName(name(SERVER_NAME)?), SanType::URI(name(&scope.uri())?)];
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];

    // Each replica is both client and server.
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    Ok(params)
}

/// Never expires. A certificate lives as long as its process, and replacing the secret invalidates all of them. Dates
/// would only separate replicas whose clocks differ or that run for long.
fn params_without_expiry(common_name: &str) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, common_name);
    params.not_before = date_time_ymd(1970, 1, 1);

    // RFC 5280's "no well-defined expiration date".
    params.not_after = date_time_ymd(9999, 12, 31);
    params
}
