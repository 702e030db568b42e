//! Errors of `kubernetes-vault manifests`: each is one line that says what to do.

use std::io;
use std::path::PathBuf;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Invalid or contradictory flags.
    #[error("{0}")]
    Usage(String),
    /// An existing file that this command did not write.
    #[error(
        "{} exists, and this command did not generate it. Nothing was written; use another --output-dir, or move it",
        .0.display()
    )]
    NotGenerated(PathBuf),
    #[error("cannot write {}", path.display())]
    Write {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    #[error("a built-in template has an error; report this as a bug")]
    Template(#[from] minijinja::Error),
}

impl Error {
    /// Whether the command line must change (exit code 2).
    pub fn is_usage(&self) -> bool {
        matches!(self, Self::Usage(_) | Self::NotGenerated(_))
    }
}

pub(super) fn usage<T>(why: impl Into<String>) -> Result<T, Error> {
    Err(Error::Usage(why.into()))
}
