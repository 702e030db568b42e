//! How a push ends: the answer to its sender, and whether the process exits.

use wire::answer::{self, TokenFault, with_remedy};

use super::push_slot::PushResult;
use crate::exit::ExitError;

/// The answer to the sender, and whether the process exits.
pub(crate) struct PushOutcome {
    pub(crate) status: u16,
    pub(crate) body: String,
    pub(crate) retry_after: Option<u64>,
    pub(crate) result: PushResult,
    /// Set if no push can succeed.
    pub(crate) failure: Option<ExitError>,
}

impl PushOutcome {
    pub(crate) fn is_final(&self) -> bool {
        !matches!(self.result, PushResult::Refused)
    }
}

/// Why a push is refused, with the remedy if there is one.
pub(super) enum PushError {
    Token(TokenFault, String, Option<String>),
    Unavailable(String, Option<&'static str>, Option<u64>),
    Fatal(ExitError),
}

impl From<ExitError> for PushError {
    fn from(failure: ExitError) -> Self {
        Self::Fatal(failure)
    }
}

impl PushError {
    pub(super) fn into_outcome(self) -> PushOutcome {
        let again = |status, body, retry_after| PushOutcome {
            status,
            body,
            retry_after,
            result: PushResult::Refused,
            failure: None,
        };

        match self {
            Self::Token(error, text, remedy) => {
                let cause = error.body(&format!("{text}."));
                again(answer::TOKEN_REFUSED, with_remedy(&cause, remedy.as_deref()), None)
            }
            Self::Unavailable(text, remedy, retry_after) => {
                again(answer::CANNOT_NOW, with_remedy(&format!("{text}."), remedy), retry_after)
            }
            Self::Fatal(failure) => PushOutcome {
                status: answer::NO_PUSH_CAN_MEND,
                body: with_remedy(&failure.what, Some(failure.cause.advice())),
                retry_after: None,
                result: PushResult::Fatal { why: failure.what.clone() },
                failure: Some(failure),
            },
        }
    }
}
