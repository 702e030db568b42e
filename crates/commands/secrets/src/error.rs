//! Why the command has no result. A Vault or a node that fails is no error: its secrets are `unknown`.

use util::output::{EXIT_FAILURE, EXIT_UNKNOWN, EXIT_USAGE};

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("cannot start")]
    Runtime(#[from] std::io::Error),
    #[error("cannot ask {0} of the sidecars to refresh. You need the permission patch on pods. The first error: {1}")]
    Refresh(usize, String),
    #[error(transparent)]
    Release(#[from] lint::ReleaseError),
    #[error(transparent)]
    Client(#[from] api_clients::error::Error),
}

impl Error {
    pub(crate) fn exit_code(&self) -> u8 {
        match self {
            Self::Runtime(_) => EXIT_UNKNOWN,
            Self::Refresh(..) => EXIT_FAILURE,
            Self::Release(_) => EXIT_USAGE,
            Self::Client(error) => error.exit_code(),
        }
    }
}
