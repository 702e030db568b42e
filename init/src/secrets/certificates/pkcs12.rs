//! Writes keystores and truststores for Java, with AES-256 and HMAC-SHA-256.

use aws_lc_rs::digest::{SHA256, digest};
use p12_keystore::{KeyStore, KeyStoreEntry, Pkcs12Archive, Pkcs12Limits, PrivateKey, PrivateKeyChain};
use pkcs8::der::Encode as _;
use pkcs8::der::asn1::OctetStringRef;
use pkcs8::{PrivateKeyInfoRef, SubjectPublicKeyInfoRef};
use rustls::pki_types::PrivateKeyDer;

use super::chain::Certificate;
use super::{CertificateError, Content, Identity};

/// This is Java's default. It protects nothing, but many programs refuse a store without a password.
pub(super) const PASSWORD: &str = "changeit";

/// PostgreSQL's JDBC driver accepts no other alias. Other programs take the only key.
const KEY_ALIAS: &str = "user";

/// More would only cost time, because everyone knows the password. OpenSSL's FIPS provider refuses fewer.
const ITERATIONS: u32 = 1_000;

/// A store that another container has put into the volume must not keep the sidecar busy. Ours needs less than half.
const READ_ITERATIONS_MAX: u64 = 10 * ITERATIONS as u64;

pub(crate) fn keystore(identity: &Identity) -> Result<Content, CertificateError> {
    let key = as_pkcs8(identity).and_then(|der| PrivateKey::from_der(&der).ok()).ok_or(CertificateError::InvalidKey)?;
    let path = identity.chain.one_path().into_iter().map(entry).collect::<Result<Vec<_>, _>>()?;
    let mut store = KeyStore::new();
    store.add_entry(KEY_ALIAS, KeyStoreEntry::PrivateKeyChain(PrivateKeyChain::new(KEY_ALIAS, key, path)));
    write(&store)
}

/// The alias of a certificate is its fingerprint, because the old and the new root may have the same name.
pub(crate) fn truststore(value: &[u8]) -> Result<Content, CertificateError> {
    let mut store = KeyStore::new();
    for certificate in Certificate::parse_all(value)? {
        let fingerprint = digest(&SHA256, &certificate.der);
        let alias: String = fingerprint.as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
        store.add_entry(&alias, KeyStoreEntry::Certificate(entry(&certificate)?));
    }

    write(&store)
}

/// Each store has other random salts, so only this shows whether two are the same. A key changes with its certificate.
pub(crate) fn certificates_in(store: &[u8]) -> Option<Vec<u8>> {
    let limits = Pkcs12Limits::default().max_kdf_cost(READ_ITERATIONS_MAX).allow_scrypt(false);
    let archive = Pkcs12Archive::from_pkcs12_with_limits(store, PASSWORD, &limits).ok()?;
    Some(archive.certs.iter().flat_map(|bag| bag.cert.as_der()).copied().collect())
}

/// Vault sends PKCS#1 or SEC1 by default. PKCS#8 adds the algorithm, which is that of the certificate's public key.
fn as_pkcs8(identity: &Identity) -> Option<Content> {
    let der = identity.key.secret_der();
    if matches!(*identity.key, PrivateKeyDer::Pkcs8(_)) {
        return Some(der.to_vec().into());
    }
    let public_key = SubjectPublicKeyInfoRef::try_from(identity.chain.leaf.public_key.as_slice()).ok()?;
    PrivateKeyInfoRef::new(public_key.algorithm, OctetStringRef::new(der).ok()?).to_der().ok().map(Content::from)
}

fn entry(certificate: &Certificate) -> Result<p12_keystore::Certificate, CertificateError> {
    p12_keystore::Certificate::from_der(&certificate.der).map_err(|_| CertificateError::Damaged)
}

fn write(store: &KeyStore) -> Result<Content, CertificateError> {
    let writer = store.writer(PASSWORD).encryption_iterations(ITERATIONS).mac_iterations(ITERATIONS);
    writer.write().map(Content::from).map_err(|_| CertificateError::NotEncodable)
}
