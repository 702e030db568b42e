//! A replica's certificate and CAs as Vault's PKI issued them, and their format on disk. They are stored so that a
//! replica can restart and rejoin its peers while Vault is sealed.

use std::mem::take;
use std::time::Duration;

use rustls::CertificateError;
use rustls::pki_types::{CertificateDer, UnixTime};
use secrecy::{ExposeSecret, SecretString};
use serde::{Deserialize, Serialize};
use zeroize::{Zeroize, ZeroizeOnDrop, Zeroizing};

use super::configured_file;
use super::error::Error;
use super::peer_files::Credentials;
use super::verify::{PeerVerifier, Scope};
use crate::pem::{append, certificate_blocks, certificates};
use crate::x509;
use domain::ids::Timestamp;

/// More than a certificate, its key and a few CAs need.
const TYPICAL_BYTES: usize = 64 * 1024;

/// Of the format on disk.
const VERSION: u8 = 1;

/// All PEM. No `Debug`: it holds a key.
#[derive(Clone)]
pub struct IssuedPeer {
    /// The PKI mount and role that issued it. A stored certificate of another origin is not used.
    pub origin: String,
    pub certificate: String,
    /// The intermediates.
    pub ca_chain: Vec<String>,
    pub key: SecretString,
    /// The peers' CAs that Vault has now.
    pub cas: String,
    pub former: Vec<FormerCa>,
}

/// A CA that Vault no longer returns. Replicas trust it until its last certificate has expired: peers renew at
/// different times, and one that cannot reach Vault must stay connected.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct FormerCa {
    pub certificate: String,
    /// In Unix seconds.
    pub until: u64,
}

/// The requested lifetime of peer certificates, and so how long a former CA stays trusted. A Vault that is sealed over
/// a weekend must not separate the replicas.
pub const PEER_TTL: Duration = Duration::from_secs(3 * 24 * 3600);

#[derive(Serialize, Deserialize, Zeroize, ZeroizeOnDrop)]
struct StoredPeer {
    version: u8,
    origin: String,
    certificate: String,
    ca_chain: Vec<String>,
    key: String,
    cas: String,
    #[zeroize(skip)]
    former: Vec<FormerCa>,
}

impl IssuedPeer {
    /// The caller must make the file readable only by this user.
    pub fn to_bytes(&self) -> Zeroizing<Vec<u8>> {
        let stored = StoredPeer {
            version: VERSION,
            origin: self.origin.clone(),
            certificate: self.certificate.clone(),
            ca_chain: self.ca_chain.clone(),
            key: self.key.expose_secret().to_owned(),
            cas: self.cas.clone(),
            former: self.former.clone(),
        };

        // Growing the buffer would leave copies of the key that are not wiped.
        let mut bytes = Zeroizing::new(Vec::with_capacity(TYPICAL_BYTES));
        // Serialising fails only for maps with keys that are no strings, and there are none.
        if serde_json::to_writer(&mut *bytes, &stored).is_err() {
            bytes.clear();
        }

        bytes
    }

    /// Errors do not quote the content.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, Error> {
        let stored: Result<StoredPeer, _> = serde_json::from_slice(bytes);
        let mut stored = stored.map_err(|_| Error::issued("the copy on disk cannot be read"))?;
        if stored.version != VERSION {
            return Err(Error::issued("the copy on disk is from another version"));
        }

        Ok(Self {
            origin: take(&mut stored.origin),
            certificate: take(&mut stored.certificate),
            ca_chain: take(&mut stored.ca_chain),
            key: SecretString::from(stored.key.as_str()),
            cas: take(&mut stored.cas),
            former: take(&mut stored.former),
        })
    }

    /// Replaces the CAs. The previous ones stay trusted for [`PEER_TTL`].
    pub fn with_cas(&self, cas: &str, now: Timestamp) -> Self {
        let seconds = now.0 / 1000;
        let gone = |block: &&str| !certificate_blocks(cas).any(|new| new == *block);
        let until = seconds + PEER_TTL.as_secs();

        let mut former: Vec<FormerCa> = self.former.iter().filter(|ca| ca.until > seconds).cloned().collect();
        former.retain(|ca| gone(&ca.certificate.as_str()));
        former.extend(
            certificate_blocks(&self.cas).filter(gone).map(|block| FormerCa { certificate: block.to_owned(), until }),
        );
        Self { cas: cas.to_owned(), former, ..self.clone() }
    }

    pub(super) fn read(&self, now: Timestamp) -> Result<Credentials, Error> {
        let (chain, key) = configured_file::parse_issued(&self.certificate, &self.ca_chain, &self.key)?;
        let mut cas = self.cas.clone();
        let trusted = self.former.iter().filter(|former| former.until > now.0 / 1000);
        trusted.for_each(|former| append(&mut cas, &former.certificate));
        let cas = certificates(cas.as_bytes()).map_err(|why| Error::issued(format!("the CAs of peers: {why}")))?;
        Ok(Credentials { chain, key, roots: x509::roots(cas.clone()).map_err(Error::issued)?, cas })
    }
}

/// Checks the certificate as peers would at `now`.
pub(super) fn check(
    scope: &Scope,
    verifier: &PeerVerifier,
    chain: &[CertificateDer<'static>],
    now: Timestamp,
) -> Result<(), Error> {
    let now = UnixTime::since_unix_epoch(Duration::from_millis(now.0));
    verifier.check_own(chain, now).map_err(|error| {
        let why = match &error {
            rustls::Error::InvalidCertificate(CertificateError::NotValidForName) => format!(
                "the certificate lacks the URI {} that identifies peers: add it to allowed_uri_sans of the role in \
                 raft.tls.vaultCertRole",
                scope.uri()
            ),
            rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::BadSignature) => {
                "no CA of raft.tls.vaultCABackends issued the certificate".to_owned()
            }
            rustls::Error::InvalidCertificate(
                CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. },
            ) => "peers connect to each other, so the role in raft.tls.vaultCertRole needs server_flag and client_flag"
                .to_owned(),
            other => other.to_string(),
        };
        Error::Issued { why }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn block(text: &str) -> String {
        format!("-----BEGIN CERTIFICATE-----\n{text}\n-----END CERTIFICATE-----\n")
    }

    fn mk_issued() -> IssuedPeer {
        IssuedPeer {
            origin: "pki/issue/peer".to_owned(),
            certificate: block("leaf"),
            ca_chain: vec![block("ca")],
            key: SecretString::from("the key"),
            cas: block("one"),
            former: Vec::new(),
        }
    }

    #[test]
    fn disk_format_keeps_all_fields() {
        let issued = mk_issued().with_cas(&block("two"), Timestamp(1_000));
        let read = IssuedPeer::from_bytes(&issued.to_bytes()).unwrap();
        assert_eq!((&read.origin, &read.certificate, &read.cas), (&issued.origin, &issued.certificate, &issued.cas));
        assert_eq!((&read.ca_chain, &read.former), (&issued.ca_chain, &issued.former));
        assert_eq!(read.key.expose_secret(), "the key");

        for bad in ["", "{}", &String::from_utf8_lossy(&issued.to_bytes()).replace("\"version\":1", "\"version\":9")] {
            let error = IssuedPeer::from_bytes(bad.as_bytes()).err().unwrap().to_string();
            assert!(error.contains("on disk"), "{error}");
        }
    }

    #[test]
    fn former_ca_is_trusted_until_its_certificates_expire() {
        let at = |seconds: u64| Timestamp(seconds * 1000);
        let issued = mk_issued().with_cas(&block("two"), at(100));
        let until = 100 + PEER_TTL.as_secs();
        assert_eq!(issued.former, [FormerCa { certificate: block("one").trim_end().to_owned(), until }]);
        assert_eq!(issued.with_cas(&block("two"), at(until - 1)).former.len(), 1);
        assert_eq!(issued.with_cas(&block("two"), at(until)).former, []);

        let back = issued.with_cas(&(block("one") + &block("two")), at(200));
        assert_eq!(back.former, [], "Vault has it again");
    }
}
