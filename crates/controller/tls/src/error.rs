//! Why certificates, keys or a TLS configuration cannot be used.

/// Never holds a secret, nor any content of a file.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot read {key} ({})", path.display())]
    Read {
        key: &'static str,
        path: std::path::PathBuf,
        #[source]
        source: std::io::Error,
    },
    #[error("{key} ({}) cannot be used: {why}", path.display())]
    Unusable { key: &'static str, path: std::path::PathBuf, why: String },
    #[error("the data from Vault's PKI cannot be used: {why}")]
    Issued { why: String },
    #[error("cannot create this replica's peer certificate ({what})")]
    Make { what: &'static str },
    #[error("cannot set up TLS")]
    Setup(#[source] rustls::Error),
}

impl Error {
    pub(crate) fn issued(why: impl std::fmt::Display) -> Self {
        Self::Issued { why: why.to_string() }
    }
}
