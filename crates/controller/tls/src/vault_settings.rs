//! The settings of `vault.tls`: the configuration reads them, and Vault's client uses them.

use std::path::PathBuf;

use crate::x509::Fingerprint;

/// The CAs that verify Vault.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub enum Ca {
    #[default]
    Public,
    /// `vault.tls.caCert`: a PEM bundle.
    File(PathBuf),
    /// `vault.tls.vaultCABackends`: the CAs of these PKI mounts.
    Pki {
        mounts: Vec<String>,
        /// `vault.tls.caFingerprint`: each CA must have one of these. If it is empty, the first CAs seen are trusted.
        fingerprints: Vec<Fingerprint>,
    },
}

/// `vault.tls.clientCert` and `vault.tls.clientKey`: PEM files.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ClientCertificate {
    pub certificate: PathBuf,
    pub key: PathBuf,
}
