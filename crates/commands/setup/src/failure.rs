//! Why a command stops, and with which exit code.

use util::causes::with_causes;
use util::output::{EXIT_FAILURE, EXIT_UNKNOWN, EXIT_USAGE};

pub(crate) type Result<T> = std::result::Result<T, Failure>;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Failure {
    pub(crate) code: u8,
    pub(crate) message: String,
}

impl Failure {
    pub(crate) fn refused(message: impl Into<String>) -> Self {
        Self { code: EXIT_FAILURE, message: message.into() }
    }

    pub(crate) fn invalid(message: impl Into<String>) -> Self {
        Self { code: EXIT_USAGE, message: message.into() }
    }

    pub(crate) fn unknown(message: impl Into<String>) -> Self {
        Self { code: EXIT_UNKNOWN, message: message.into() }
    }
}

impl From<api_clients::error::Error> for Failure {
    fn from(error: api_clients::error::Error) -> Self {
        Self { code: error.exit_code(), message: format!("{}.", with_causes(&error)) }
    }
}

/// Returns from the function with a refusal, whose message has the arguments of `format!`.
macro_rules! refuse {
    ($($message:tt)*) => {
        return Err($crate::failure::Failure::refused(format!($($message)*)))
    };
}
pub(crate) use refuse;
