//! Reads and writes PEM, and finds the issuers of a certificate. It verifies no signature, because each peer does that.

use std::collections::HashSet;

use jiff::Timestamp;
use pem::{EncodeConfig, LineEnding, Pem, encode_config};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use x509_parser::extensions::ParsedExtension;
use zeroize::Zeroizing;

use super::CertificateError;

/// One value may have several times as many as there are public roots. The search for issuers compares all pairs.
pub(super) const CERTIFICATES_MAX: usize = 1_000;

/// A list may have one item for each line of PEM. Each item takes over 50 bytes of memory, even if it is empty.
const LIST_ITEMS_MAX: usize = 100 * CERTIFICATES_MAX;

/// OpenSSL reads these blocks too. The first may forbid uses of its certificate, which our files could not express.
const OTHER_LABELS: [&str; 2] = ["TRUSTED CERTIFICATE", "X509 CERTIFICATE"];

pub(super) struct Certificate {
    pub(super) der: CertificateDer<'static>,
    /// This is the SubjectPublicKeyInfo.
    pub(super) public_key: Vec<u8>,
    /// The key alone, without the first byte, which says whether an elliptic point is compressed.
    pub(super) key_numbers: Vec<u8>,
    subject: Vec<u8>,
    issuer: Vec<u8>,
    key_id: Option<Vec<u8>>,
    issuer_key_id: Option<Vec<u8>>,
    /// Both are Unix times, and the certificate is valid in both seconds.
    not_before: i64,
    pub(super) not_after: i64,
    pub(super) is_ca: bool,
}

impl Certificate {
    /// `value` is PEM, or a JSON list of it as Vault sends a chain. The result is not empty.
    pub(super) fn parse_all(value: &[u8]) -> Result<Vec<Self>, CertificateError> {
        if value.starts_with(b"[") && value.split(|byte| *byte == b',').count() > LIST_ITEMS_MAX {
            return Err(CertificateError::TooMany);
        }

        let text = match serde_json::from_slice::<Vec<String>>(value) {
            Ok(list) => normalized(&list.join("\n")),
            Err(_) => normalized(&String::from_utf8_lossy(value)),
        };

        let mut all = Vec::new();
        for der in CertificateDer::pem_slice_iter(text.as_bytes()) {
            if all.len() == CERTIFICATES_MAX {
                return Err(CertificateError::TooMany);
            }
            all.push(der.ok().and_then(Self::parse).ok_or(CertificateError::Damaged)?);
        }

        // The parser skips a block with a damaged first line, and a truststore would then lack a root without a word.
        if text.matches("CERTIFICATE-----").count() > 2 * all.len() {
            let label = OTHER_LABELS.into_iter().find(|label| text.contains(&format!("-----BEGIN {label}-----")));
            return Err(label.map_or(CertificateError::Damaged, CertificateError::OtherLabel));
        }

        if all.is_empty() { Err(CertificateError::NoCertificate) } else { Ok(all) }
    }

    fn parse(der: CertificateDer<'static>) -> Option<Self> {
        let (_, parsed) = x509_parser::parse_x509_certificate(&der).ok()?;
        let mut key_id = None;
        let mut issuer_key_id = None;
        for extension in parsed.extensions() {
            match extension.parsed_extension() {
                ParsedExtension::SubjectKeyIdentifier(id) => key_id = Some(id.0.to_vec()),
                ParsedExtension::AuthorityKeyIdentifier(authority) => {
                    issuer_key_id = authority.key_identifier.as_ref().map(|id| id.0.to_vec());
                }
                _ => {}
            }
        }

        Some(Self {
            key_numbers: parsed.public_key().subject_public_key.data.iter().skip(1).copied().collect(),
            public_key: parsed.public_key().raw.to_vec(),
            subject: parsed.subject().as_raw().to_vec(),
            issuer: parsed.issuer().as_raw().to_vec(),
            key_id,
            issuer_key_id,
            not_before: parsed.validity().not_before.timestamp(),
            not_after: parsed.validity().not_after.timestamp(),
            is_ca: parsed.is_ca(),
            der,
        })
    }

    /// A rotated CA often keeps its name, so the identifier of its key counts too.
    fn is_issued_by(&self, other: &Self) -> bool {
        let ids = self.issuer_key_id.as_ref().zip(other.key_id.as_ref());
        self.issuer == other.subject && ids.is_none_or(|(wanted, own)| wanted == own)
    }

    fn is_root(&self) -> bool {
        self.is_issued_by(self)
    }

    fn is_valid_at(&self, now: Timestamp) -> bool {
        (self.not_before..=self.not_after).contains(&now.as_second())
    }

    /// Whether the same CA has signed the same name and key again, for longer.
    fn is_renewal_of(&self, other: &Self) -> bool {
        self.subject == other.subject
            && self.public_key == other.public_key
            && self.key_id == other.key_id
            && self.issuer == other.issuer
            && self.issuer_key_id == other.issuer_key_id
            && self.not_after > other.not_after
    }
}

pub(super) struct Chain {
    pub(super) leaf: Certificate,
    /// They are in Vault's order. With a cross-signed CA, they form several paths.
    issuers: Vec<Certificate>,
    /// The time at which the issuers of a path must be valid.
    now: Timestamp,
}

impl Chain {
    pub(super) fn new(certificates: Vec<Certificate>, now: Timestamp) -> Result<Self, CertificateError> {
        let mut seen = HashSet::new();
        let mut distinct = certificates.into_iter().filter(|certificate| seen.insert(certificate.der.clone()));
        let leaf = distinct.next().ok_or(CertificateError::NoCertificate)?;

        Ok(Self { leaf, issuers: distinct.collect(), now })
    }

    /// A server sends these, so that a client finds a path to whichever root it trusts.
    pub(super) fn without_roots(&self) -> Vec<&Certificate> {
        [&self.leaf].into_iter().chain(self.issuers.iter().filter(|issuer| !issuer.is_root())).collect()
    }

    /// Returns the roots. If Vault has none, it returns the highest intermediate.
    pub(super) fn highest_issuers(&self) -> Vec<&Certificate> {
        let roots: Vec<_> = [&self.leaf].into_iter().chain(&self.issuers).filter(|one| one.is_root()).collect();
        if roots.is_empty() { Vec::from_iter(self.one_path()[1..].last().copied()) } else { roots }
    }

    /// Java accepts a chain only if each certificate is followed by its issuer.
    pub(super) fn one_path(&self) -> Vec<&Certificate> {
        let mut path = self.first_path(self.issuers.iter().collect());
        if !path[1..].iter().all(|issuer| issuer.is_valid_at(self.now)) {
            path = self.valid_path().unwrap_or_else(|| self.best_invalid_path());
        }

        // The keystore of an issued certificate is written once, so its issuers must last as long.
        for issuer in &mut path[1..] {
            if issuer.not_after < self.leaf.not_after {
                *issuer = self.latest_renewal(issuer);
            }
        }

        path
    }

    /// Takes the first issuer that fits at each step.
    fn first_path<'a>(&'a self, mut unused: Vec<&'a Certificate>) -> Vec<&'a Certificate> {
        let mut last = &self.leaf;
        let mut path = vec![last];

        while !last.is_root()
            && let Some(index) = unused.iter().position(|issuer| last.is_issued_by(issuer))
        {
            last = unused.remove(index);
            path.push(last);
        }

        path
    }

    /// Returns the first path in Vault's order that has only valid issuers. It tries each issuer once.
    fn valid_path(&self) -> Option<Vec<&Certificate>> {
        let mut untried: Vec<_> = self.issuers.iter().filter(|issuer| issuer.is_valid_at(self.now)).collect();
        let mut path = vec![&self.leaf];

        while let Some(last) = path.last() {
            // Vault may lack the root, and then the path ends with the highest intermediate.
            if last.is_root() || !self.issuers.iter().any(|issuer| last.is_issued_by(issuer)) {
                return Some(path);
            }

            match untried.iter().position(|issuer| last.is_issued_by(issuer)) {
                Some(index) => path.push(untried.remove(index)),
                None => _ = path.pop(),
            }
        }

        None
    }

    /// Prefers a valid issuer at each step, because a peer may trust one below those that have expired.
    fn best_invalid_path(&self) -> Vec<&Certificate> {
        let (valid, invalid): (Vec<_>, Vec<_>) = self.issuers.iter().partition(|issuer| issuer.is_valid_at(self.now));

        self.first_path([valid, invalid].concat())
    }

    fn latest_renewal<'a>(&'a self, issuer: &'a Certificate) -> &'a Certificate {
        let mut latest = issuer;

        for other in &self.issuers {
            if other.is_valid_at(self.now) && other.is_renewal_of(latest) {
                latest = other;
            }
        }

        latest
    }
}

/// Repairs what editors, YAML and `cat` do to PEM. Vault prints no last line break, so two blocks may share a line.
pub(super) fn normalized(text: &str) -> Zeroizing<String> {
    let separated =
        Zeroizing::new(text.replace("-----BEGIN ", "\n-----BEGIN ").replace(wire::byte_order_mark::MARK, ""));
    let lines = separated.split(['\r', '\n']).map(str::trim).filter(|line| !line.is_empty());
    Zeroizing::new(lines.flat_map(|line| [line, "\n"]).collect())
}

/// `encode_many_config` would put an empty line between two certificates.
pub(super) fn pem(certificates: &[&Certificate]) -> String {
    let config = EncodeConfig::new().set_line_ending(LineEnding::LF);

    certificates.iter().map(|one| encode_config(&Pem::new("CERTIFICATE", one.der.to_vec()), config)).collect()
}
