//! The file in VAULT_CACERT. The kubelet updates a mounted file, so it is read again for each use.
//!
//! VAULT_CACERT_BYTES has the certificates themselves.

use std::io::Read as _;
use std::sync::{Mutex, PoisonError};

use crate::log;

/// The limit for a push.
const BYTES_MAX: u64 = wire::limits::BODY_BYTES_MAX as u64;

pub(crate) struct CaFile {
    /// `None` for VAULT_CACERT_BYTES.
    path: Option<String>,
    /// The last valid content, and whether an error was logged since.
    last: Mutex<(Vec<u8>, bool)>,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum CaFileError {
    #[error("Cannot read VAULT_CACERT ({0}): {1}.")]
    Read(String, #[source] std::io::Error),
    #[error("VAULT_CACERT ({0}) is longer than {BYTES_MAX} bytes.")]
    TooLong(String),
    #[error("VAULT_CACERT ({0}): {1}.")]
    Content(String, &'static str),
    #[error("VAULT_CACERT_BYTES: {0}.")]
    Text(&'static str),
}

impl CaFile {
    pub(crate) fn open(path: String) -> Result<Self, CaFileError> {
        Ok(Self { last: Mutex::new((read(&path)?, false)), path: Some(path) })
    }

    pub(crate) fn from_text(text: String) -> Result<Self, CaFileError> {
        let pem = checked((text + "\n").as_bytes()).map_err(CaFileError::Text)?;
        Ok(Self { last: Mutex::new((pem, false)), path: None })
    }

    /// The bundle as PEM. While the file is missing or invalid, the last valid one applies.
    pub(crate) fn current(&self) -> Vec<u8> {
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(path) = &self.path else { return last.0.clone() };
        match read(path) {
            Ok(pem) => *last = (pem, false),
            Err(_) if last.1 => {}
            Err(error) => {
                log::error(&format!("{error} Using its previous content."));
                last.1 = true;
            }
        }

        last.0.clone()
    }
}

fn read(path: &str) -> Result<Vec<u8>, CaFileError> {
    let mut pem = Vec::new();
    std::fs::File::open(path)
        .and_then(|file| file.take(BYTES_MAX + 1).read_to_end(&mut pem))
        .map_err(|e| CaFileError::Read(path.to_owned(), e))?;

    if pem.len() as u64 > BYTES_MAX {
        return Err(CaFileError::TooLong(path.to_owned()));
    }

    checked(&pem).map_err(|why| CaFileError::Content(path.to_owned(), why))
}

fn checked(pem: &[u8]) -> Result<Vec<u8>, &'static str> {
    // It would hide the first certificate from the application.
    let pem = wire::byte_order_mark::strip_from_bytes(pem);
    wire::verifier::certificates(pem)?;

    Ok(pem.to_vec())
}
