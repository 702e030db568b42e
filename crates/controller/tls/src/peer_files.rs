//! A replica's certificate, key and CA in PEM files. Checks at startup what peers would reject.

use std::path::{Path, PathBuf};
use std::time::Duration;

use rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use rustls::{CertificateError, RootCertStore};

use super::configured_file::ConfiguredFile;
use super::error::Error;
use super::verify::{PeerVerifier, Scope};
use crate::x509::refused_key;
use domain::ids::Timestamp;

const CERT: &str = "raft.tls.certFile";
const KEY: &str = "raft.tls.certKey";
const CA: &str = "raft.tls.caCert";

/// PEM files that are renewed outside of the controller.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PeerFiles {
    /// `raft.tls.certFile`: the certificate, followed by its intermediates.
    pub cert: PathBuf,
    /// `raft.tls.certKey`, unencrypted.
    pub key: PathBuf,
    /// `raft.tls.caCert`: the CA of all peers; two CAs during a rotation.
    pub ca: PathBuf,
}

pub(super) struct Credentials {
    pub(super) chain: Vec<CertificateDer<'static>>,
    pub(super) key: PrivateKeyDer<'static>,
    pub(super) roots: RootCertStore,
    pub(super) cas: Vec<CertificateDer<'static>>,
}

pub(super) fn read(paths: &PeerFiles) -> Result<Credentials, Error> {
    let chain = ConfiguredFile::new(CERT, &paths.cert).certificates()?;
    let key = ConfiguredFile::new(KEY, &paths.key).private_key()?;
    let cas = ConfiguredFile::new(CA, &paths.ca).certificates()?;
    let roots = crate::x509::roots(cas.clone()).map_err(|why| unusable(CA, &paths.ca, why.to_string()))?;
    Ok(Credentials { chain, key, roots, cas })
}

/// Checks the certificate as a peer with the same CA file would at `now`.
pub(super) fn check(
    paths: &PeerFiles,
    scope: &Scope,
    verifier: &PeerVerifier,
    chain: &[CertificateDer<'static>],
    now: Timestamp,
) -> Result<(), Error> {
    let now = UnixTime::since_unix_epoch(Duration::from_millis(now.0));
    verifier.check_own(chain, now).map_err(|error| {
        let why = match &error {
            rustls::Error::InvalidCertificate(cause) => describe(cause, paths, scope),
            other => other.to_string(),
        };
        unusable(CERT, &paths.cert, why)
    })
}

fn describe(cause: &CertificateError, paths: &PeerFiles, scope: &Scope) -> String {
    match cause {
        CertificateError::Expired | CertificateError::ExpiredContext { .. } => {
            format!("it or a certificate in its chain has expired: renew it ({cause})")
        }
        CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => {
            format!("it is not valid yet: check the clock ({cause})")
        }
        CertificateError::NotValidForName => {
            format!("it does not name this service: peers accept it only with {}", scope.required())
        }
        CertificateError::UnknownIssuer | CertificateError::BadSignature => {
            format!("{CA} ({}) did not issue it, or an intermediate certificate is missing", paths.ca.display())
        }
        CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => {
            "peers connect to each other, so it must allow both server and client authentication".to_owned()
        }
        other => other.to_string(),
    }
}

pub(super) fn unusable_key(paths: &PeerFiles, cause: &rustls::Error) -> Error {
    unusable(KEY, &paths.key, refused_key(cause, CERT, &paths.cert))
}

fn unusable(key: &'static str, path: &Path, why: String) -> Error {
    ConfiguredFile::new(key, path).unusable(why)
}
