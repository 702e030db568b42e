//! TLS between replicas and for scrapers of the metrics, and the reading of PEM files.
//!
//! Replicas use mutual TLS 1.3 without resumption and without early data, so nothing can be replayed. A peer's
//! certificate must name this service: a certificate of the same CA is not enough. No key is written to disk here, and
//! no error holds a secret.
//!
//! Two facts for callers. In TLS 1.3 the client's handshake ends before the server has checked the client's
//! certificate, so a rejection arrives with the first read: pass those errors to [`explain`] as well. And anyone who
//! can reach the port sees the server's certificate. It names namespace and service, and lets an attacker test guesses
//! of the secret offline; `config` therefore refuses secrets that can be guessed.

mod configured_file;
pub mod crypto;
mod derived_ca;
mod error;
mod go_version;
mod handshake_error;
mod identity;
mod issued_peer;
mod peer_connections;
mod peer_files;
pub mod pem;
mod scrapers;
mod vault_settings;
mod verify;
pub mod x509;

#[cfg(test)]
mod fuzz;
#[cfg(test)]
mod tests;

pub use self::configured_file::ConfiguredFile;
pub use self::error::Error;
pub use self::go_version::speaks_go_version;
pub use self::handshake_error::{PeerTlsError, explain};
pub use self::identity::{Channel, ClusterIdentity};
pub use self::issued_peer::{FormerCa, IssuedPeer, PEER_TTL};
pub use self::peer_connections::PeerStream;
pub use self::peer_files::PeerFiles;
pub use self::scrapers::{ScraperCas, ServerCertificate, scraper_config, scraper_error_label};
pub use self::vault_settings::{Ca, ClientCertificate};
pub use self::verify::Scope;
