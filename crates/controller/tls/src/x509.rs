//! Reads X.509 certificates: fingerprint, validity, and whether they are usable for a server or a client.

use std::fmt;
use std::path::Path;

use aws_lc_rs::digest::{SHA256, digest};
use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use x509_parser::prelude::{ExtendedKeyUsage, FromDer, X509Certificate};

use domain::ids::Timestamp;

#[derive(Debug, PartialEq, thiserror::Error)]
pub enum CertificateError {
    #[error("there is no certificate")]
    Missing,
    #[error("it is not an X.509 certificate")]
    NotX509,
    #[error("its extended key usage cannot be read")]
    InvalidUsage,
    #[error("it is not for {0}s: its extended key usage lacks {0} authentication")]
    NotFor(&'static str),
    #[error("it expired {0} s ago: renew it")]
    Expired(i64),
    #[error("it is not valid for another {0} s: check the clock")]
    NotYetValid(i64),
    #[error("a certificate in it: {0}")]
    InvalidRoot(#[source] rustls::Error),
}

/// The SHA-256 of a certificate's DER.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Fingerprint(pub [u8; 32]);

impl Fingerprint {
    pub fn of(certificate: &CertificateDer<'_>) -> Self {
        let mut bytes = [0; 32];
        bytes.copy_from_slice(digest(&SHA256, certificate).as_ref());
        Self(bytes)
    }

    /// Reads 64 hexadecimal digits, with or without colons, after an optional `sha256 Fingerprint=` (as openssl prints)
    /// or `SHA256:`.
    pub fn parse(text: &str) -> Option<Self> {
        let tail = text.rsplit('=').next()?.trim();
        let digits = tail.get(..7).filter(|head| head.eq_ignore_ascii_case("sha256:")).map_or(tail, |_| &tail[7..]);
        let digits: Vec<u8> = digits
            .chars()
            .filter(|&c| c != ':')
            .map(|c| c.to_digit(16).and_then(|digit| u8::try_from(digit).ok()))
            .collect::<Option<_>>()?;
        let bytes: Vec<u8> = digits.as_chunks::<2>().0.iter().map(|pair| pair[0] << 4 | pair[1]).collect();
        if digits.len() == 64 { bytes.try_into().ok().map(Self) } else { None }
    }
}

impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let pairs: Vec<String> = self.0.iter().map(|byte| format!("{byte:02X}")).collect();
        f.write_str(&pairs.join(":"))
    }
}

/// In Unix seconds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Validity {
    pub not_before: i64,
    pub not_after: i64,
}

impl Validity {
    fn of(certificate: &X509Certificate<'_>) -> Self {
        let validity = certificate.validity();
        Self { not_before: validity.not_before.timestamp(), not_after: validity.not_after.timestamp() }
    }

    /// In seconds.
    pub fn lifetime(self) -> i64 {
        self.not_after.saturating_sub(self.not_before)
    }

    /// When the certificate is due for renewal.
    pub fn middle(self) -> i64 {
        self.not_after - self.lifetime() / 2
    }

    fn check(self, now: Timestamp) -> Result<(), CertificateError> {
        let seconds = i64::try_from(now.0 / 1000).unwrap_or(i64::MAX);
        if seconds > self.not_after {
            return Err(CertificateError::Expired(seconds - self.not_after));
        }
        if seconds < self.not_before {
            return Err(CertificateError::NotYetValid(self.not_before - seconds));
        }

        Ok(())
    }
}

pub fn roots(certificates: Vec<CertificateDer<'static>>) -> Result<RootCertStore, CertificateError> {
    let mut roots = RootCertStore::empty();
    for certificate in certificates {
        roots.add(certificate).map_err(CertificateError::InvalidRoot)?;
    }
    Ok(roots)
}

/// The validity of the certificate that expires first. Fails if the list is empty or holds something else.
pub fn validity(chain: &[CertificateDer<'_>]) -> Result<Validity, CertificateError> {
    let all = chain.iter().map(|one| parse(one).map(|parsed| Validity::of(&parsed)));
    let all: Vec<Validity> = all.collect::<Result<_, CertificateError>>()?;
    all.into_iter().min_by_key(|one| one.not_after).ok_or(CertificateError::Missing)
}

pub fn validity_in(pem: &str) -> Option<Validity> {
    validity(&crate::pem::certificates(pem.as_bytes()).ok()?).ok()
}

/// Checks the first certificate as clients would, and returns the validity of the chain.
pub fn check_server(chain: &[CertificateDer<'_>], now: Timestamp) -> Result<Validity, CertificateError> {
    check(chain, now, "server", |usage| usage.server_auth)
}

/// Checks the first certificate as servers would, and returns the validity of the chain.
pub fn check_client(chain: &[CertificateDer<'_>], now: Timestamp) -> Result<Validity, CertificateError> {
    check(chain, now, "client", |usage| usage.client_auth)
}

fn check(
    chain: &[CertificateDer<'_>],
    now: Timestamp,
    role: &'static str,
    allows: impl FnOnce(&ExtendedKeyUsage<'_>) -> bool,
) -> Result<Validity, CertificateError> {
    let leaf = parse(chain.first().ok_or(CertificateError::Missing)?)?;
    let usage = leaf.extended_key_usage().map_err(|_| CertificateError::InvalidUsage)?;
    if usage.is_some_and(|usage| !usage.value.any && !allows(usage.value)) {
        return Err(CertificateError::NotFor(role));
    }

    // Other certificates are not checked: they may include a root that the peer does not need.
    Validity::of(&leaf).check(now)?;
    validity(chain)
}

/// Explains why TLS rejected a key. Its certificate is in the file at `path`, which the configuration key `key` names.
pub fn refused_key(cause: &rustls::Error, key: &str, path: &Path) -> String {
    match cause {
        rustls::Error::InconsistentKeys(_) => {
            format!("it is not the key of the certificate in {key} ({})", path.display())
        }
        rustls::Error::General(_) => crypto::REFUSED_KEY.to_owned(),
        other => other.to_string(),
    }
}

fn parse<'a>(certificate: &'a CertificateDer<'_>) -> Result<X509Certificate<'a>, CertificateError> {
    X509Certificate::from_der(certificate).map(|(_, parsed)| parsed).map_err(|_| CertificateError::NotX509)
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, KeyPair, date_time_ymd};

    use super::*;

    #[test]
    fn short_rsa_key_is_refused_with_the_least_size() {
        // This key protects nothing.
        let key = crate::pem::private_key(include_bytes!("tests/rsa-2047.key")).unwrap();
        let cause = crypto::provider().key_provider.load_private_key(key).unwrap_err();

        assert!(refused_key(&cause, "cert", Path::new("tls.crt")).contains("RSA with 2048 to"));
    }

    #[test]
    fn fingerprints_are_read_in_their_usual_forms() {
        let plain = "00ff".repeat(16);
        let colons = ["00", "FF"].repeat(16).join(":");
        let parsed = Fingerprint::parse(&plain).unwrap();
        for form in [colons.clone(), format!(" sha256:{plain} "), format!("sha256 Fingerprint={colons}")] {
            assert_eq!(Fingerprint::parse(&form), Some(parsed), "{form}");
        }

        assert_eq!(parsed.to_string(), colons);
        for bad in ["", "00ff", &"0".repeat(63), &"0".repeat(65), &"g".repeat(64)] {
            assert_eq!(Fingerprint::parse(bad), None, "{bad}");
        }
    }

    #[test]
    fn chain_validity_is_that_of_the_first_to_expire() {
        let made = |from, until| {
            let mut params = CertificateParams::new(Vec::new()).unwrap();
            (params.not_before, params.not_after) = (date_time_ymd(from, 1, 1), date_time_ymd(until, 1, 1));
            params.self_signed(&KeyPair::generate().unwrap()).unwrap().der().clone()
        };

        let (old, new) = (made(2016, 2026), made(2025, 2035));
        let first = validity(&[new, old]).unwrap();
        assert_eq!(first.not_after, date_time_ymd(2026, 1, 1).unix_timestamp());
        assert_eq!(
            first.not_before,
            date_time_ymd(2016, 1, 1).unix_timestamp(),
            "of the same certificate, not the common period"
        );
        assert!(validity(&[]).is_err());
    }

    #[test]
    fn middle_is_half_of_the_lifetime() {
        let validity = Validity { not_before: 1_000, not_after: 5_000 };
        assert_eq!((validity.lifetime(), validity.middle()), (4_000, 3_000));
    }
}
