//! Stores the peer certificate from Vault in `raftDir`, so that a replica can start while Vault is sealed. Only the
//! controller's user may read its key.

use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use tokio::sync::watch;

use tls::IssuedPeer;
use util::files;

/// The file in `raftDir`.
pub(super) const CERTIFICATE_FILE: &str = "peer-certificate.json";

#[derive(Debug, thiserror::Error)]
pub(super) enum StoredError {
    #[error("raftDir has none")]
    Missing,
    #[error("{}", .0.display())]
    Read(PathBuf, #[source] io::Error),
    #[error(transparent)]
    Unusable(#[from] tls::Error),
    #[error("the one in raftDir is from {0}")]
    AnotherOrigin(String),
}

/// Reads the stored certificate, if it came from `origin`.
pub(super) fn read(path: &Path, origin: &str) -> Result<IssuedPeer, StoredError> {
    let bytes = files::read(path).map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => StoredError::Missing,
        _ => StoredError::Read(path.to_owned(), error),
    })?;
    let stored = IssuedPeer::from_bytes(&bytes)?;
    if stored.origin == origin { Ok(stored) } else { Err(StoredError::AnotherOrigin(stored.origin.clone())) }
}

/// Writes the state to disk: immediately if `is_new`, and after each change. A slow disk blocks only this task.
pub(super) async fn write_changes(path: PathBuf, mut issued: watch::Receiver<IssuedPeer>, is_new: bool) {
    if is_new {
        issued.mark_changed();
    }

    while let Ok(()) = issued.changed().await {
        let path = path.clone();
        let issued = issued.borrow_and_update().clone();
        let _ = tokio::task::spawn_blocking(move || store(&path, &issued)).await;
    }
}

/// Stores `issued`. If that fails, the replica continues without it.
fn store(path: &Path, issued: &IssuedPeer) {
    if let Err(error) = write(path, &issued.to_bytes()) {
        tracing::warn!(
            path = %path.display(),
            %error,
            "cannot store the certificate for peers; after a restart this replica must wait for Vault"
        );
    }
}

fn write(path: &Path, bytes: &[u8]) -> io::Result<()> {
    if let Some(directory) = path.parent() {
        std::fs::create_dir_all(directory)?;
    }

    // Replace the file atomically: a partly written one would be found only when Vault is sealed.
    let new = path.with_extension("new");
    let _ = std::fs::remove_file(&new);

    let mut file = std::fs::OpenOptions::new().write(true).create_new(true).mode(0o600).open(&new)?;
    file.write_all(bytes)?;
    file.sync_all()?;
    std::fs::rename(&new, path)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn stored_certificate_is_private_and_atomic() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("raft").join(CERTIFICATE_FILE);
        for content in ["one", "two"] {
            write(&path, content.as_bytes()).unwrap();
            assert_eq!(std::fs::read_to_string(&path).unwrap(), content);
            assert_eq!(std::fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        }

        assert_eq!(std::fs::read_dir(path.parent().unwrap()).unwrap().count(), 1);
    }

    #[test]
    fn stored_certificate_of_another_role_is_ignored() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join(CERTIFICATE_FILE);
        assert_eq!(read(&path, "pki/issue/peer").err().unwrap().to_string(), "raftDir has none");

        let issued = IssuedPeer {
            origin: "pki/issue/peer".to_owned(),
            certificate: String::new(),
            ca_chain: Vec::new(),
            key: "key".into(),
            cas: String::new(),
            former: Vec::new(),
        };

        store(&path, &issued);
        assert!(read(&path, "pki/issue/peer").is_ok());
        assert_eq!(
            read(&path, "pki/issue/other").err().unwrap().to_string(),
            "the one in raftDir is from pki/issue/peer"
        );
    }
}
