//! The keys of the configuration that name certificates. An error has its key.

use std::path::Path;

use domain::ids::Timestamp;
use tls::{ConfiguredFile, ScraperCas, ServerCertificate};

pub const METRICS_CA_BACKENDS: &str = "prometheus.tls.vaultCABackends";
pub const PEERS_CA_BACKENDS: &str = "raft.tls.vaultCABackends";

/// Reads the certificate of the metrics, which must be valid at `now`.
pub fn read_certificate(cert: &Path, key: &Path, now: Timestamp) -> Result<ServerCertificate, tls::Error> {
    let cert = ConfiguredFile::new("prometheus.tls.certFile", cert);

    ServerCertificate::from_files(&cert, &ConfiguredFile::new("prometheus.tls.certKey", key), now)
}

/// Reads the CAs of the scrapers.
pub fn read_cas(path: &Path) -> Result<ScraperCas, tls::Error> {
    ScraperCas::from_file(&ConfiguredFile::new("prometheus.tls.caCert", path))
}
