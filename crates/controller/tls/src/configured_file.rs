//! PEM files that the configuration names: certificates, keys and CA bundles. Errors name the file and its
//! configuration key, but never quote its content, which may be a key.

use std::fmt::Display;
use std::path::{Path, PathBuf};

use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use secrecy::{ExposeSecret, SecretString};
use zeroize::Zeroizing;

use super::error::Error;
use crate::pem::{certificates, private_key};
use util::files;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ConfiguredFile {
    pub key: &'static str,
    pub path: PathBuf,
}

impl ConfiguredFile {
    pub fn new(key: &'static str, path: &Path) -> Self {
        Self { key, path: path.to_owned() }
    }

    pub(super) fn unusable(&self, why: impl Display) -> Error {
        Error::Unusable { key: self.key, path: self.path.clone(), why: why.to_string() }
    }

    /// At least one.
    pub(super) fn certificates(&self) -> Result<Vec<CertificateDer<'static>>, Error> {
        certificates(&self.read()?).map_err(|why| self.unusable(why.to_owned()))
    }

    pub(super) fn private_key(&self) -> Result<PrivateKeyDer<'static>, Error> {
        private_key(&self.read()?).map_err(|why| self.unusable(why.to_owned()))
    }

    fn read(&self) -> Result<Zeroizing<Vec<u8>>, Error> {
        let failed = |source| Error::Read { key: self.key, path: self.path.clone(), source };
        files::read(&self.path).map_err(failed)
    }
}

/// Parses the PEM texts that Vault's PKI returned: the chain, and its key.
pub(super) fn parse_issued(
    certificate: &str,
    ca_chain: &[String],
    key: &SecretString,
) -> Result<(Vec<CertificateDer<'static>>, PrivateKeyDer<'static>), Error> {
    let mut chain = certificates(certificate.as_bytes()).map_err(Error::issued)?;
    for ca in ca_chain {
        chain.extend(certificates(ca.as_bytes()).map_err(|why| Error::issued(format!("its ca_chain: {why}")))?);
    }
    let key = private_key(key.expose_secret().as_bytes());
    Ok((chain, key.map_err(|why| Error::issued(format!("its private_key: {why}")))?))
}
