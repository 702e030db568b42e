//! What the writer has achieved, in a file beside the sidecar's files. The sidecar and the readiness probe read it.

use std::path::Path;

use references::summary::Written;
use serde::{Deserialize, Serialize};

use crate::exit::ExitError;
use crate::files::directory::{Directory, read_file};

/// No file of the sidecar starts with `..`.
const FILE: &str = "..written";

/// This is enough for a long cause for each Secret.
const BYTES_MAX: usize = 1 << 20;

#[derive(PartialEq, Serialize, Deserialize)]
pub(crate) struct Status {
    /// The Secrets were compared with this generation of the files.
    pub(crate) generation: String,
    pub(crate) secrets: Vec<Written>,
}

impl Status {
    pub(crate) fn read(volume: &Path) -> Option<Self> {
        serde_json::from_slice(&read_file(&volume.join(FILE), BYTES_MAX).ok()?).ok()
    }

    pub(super) fn write(&self, volume: &Directory) -> Result<(), ExitError> {
        volume.write(FILE, &serde_json::to_vec(self).expect("strings and numbers can be encoded"))
    }
}

/// For the readiness probe, so that `helm --wait` succeeds only once all Secrets are written.
pub(crate) fn problem(volume: &Path) -> Option<String> {
    let Some(status) = Status::read(volume) else { return Some("No Secret is written yet.".to_owned()) };
    let behind = status.secrets.into_iter().filter(|secret| secret.current.is_none());
    let names = Vec::from_iter(behind.map(|secret| secret.name));

    (!names.is_empty()).then(|| format!("These Secrets are not up to date: {}.", names.join(", ")))
}
