//! The answers to a push: status codes, and the bodies that the controller parses.
//!
//! Any answer but [`DONE`], [`BUSY`] and [`DONE_EARLIER`] promises that nothing of that push will be used. Bodies
//! never contain a secret.

use crate::limits::ATTEMPT_BYTES_MAX;

/// The credentials are written. Body: [`attempt_body`], empty if the push named no attempt.
pub const DONE: u16 = 200;
/// The request is not a push. Body: [`NOT_A_PUSH_TEXT`].
pub const NOT_A_PUSH: u16 = 400;
/// The path is not [`crate::limits::PATH`]. Empty body.
pub const NOT_FOUND: u16 = 404;
/// The method is not POST. Body: [`METHOD_TEXT`].
pub const METHOD_NOT_ALLOWED: u16 = 405;
/// The sender took too long to send its request.
pub const TOO_SLOW: u16 = 408;
/// Another push is being processed. Send the same attempt again soon.
pub const BUSY: u16 = 409;
/// An earlier push was accepted. Body: [`attempt_body`] of that push, empty if it named no attempt.
pub const DONE_EARLIER: u16 = 410;
/// The init container is about to exit with an error that no push can fix. The body names it.
pub const NO_PUSH_CAN_MEND: u16 = 412;
/// The body is longer than [`crate::limits::BODY_BYTES_MAX`].
pub const TOO_LARGE: u16 = 413;
/// The push names another pod.
pub const NOT_THIS_POD: u16 = 421;
/// The wrapping token cannot be used. The body's first word is a [`TokenFault`].
pub const TOKEN_REFUSED: u16 = 422;
/// Vault is unreachable, sealed or overloaded. May carry `Retry-After`, in seconds.
pub const CANNOT_NOW: u16 = 503;

/// Body of [`NOT_A_PUSH`], the same as in the Go version.
pub const NOT_A_PUSH_TEXT: &str = "Could not decode wrapped secret.";
/// Body of [`METHOD_NOT_ALLOWED`], the same as in the Go version.
pub const METHOD_TEXT: &str = "The / endpoint only support POSTs";

const ATTEMPT_KEY: &str = "attempt=";

/// Why a wrapping token was refused: the first word of a [`TOKEN_REFUSED`] body.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum TokenFault {
    /// Vault does not know the token although it has not expired: another client may have unwrapped it. A security
    /// event.
    Used,
    /// The token has expired.
    Expired,
    /// The token does not wrap the secret_id of an AppRole.
    Path,
    /// Vault refused the token, or the login with its secret_id, for another reason.
    Refused,
}

impl TokenFault {
    /// All variants, for metrics by cause.
    pub const ALL: [Self; 4] = [Self::Used, Self::Expired, Self::Path, Self::Refused];

    /// The first word of the body. Part of the protocol: never changes.
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Used => "used",
            Self::Expired => "expired",
            Self::Path => "path",
            Self::Refused => "refused",
        }
    }

    /// The body of the answer: the word, a colon and a description.
    #[must_use]
    pub fn body(self, detail: &str) -> String {
        format!("{}: {detail}", self.word())
    }

    /// Reads the first word of a [`TOKEN_REFUSED`] body; `None` if it is not a known word.
    #[must_use]
    pub fn parse(body: &str) -> Option<Self> {
        let word = body.split(|c: char| !c.is_ascii_alphabetic()).next()?;
        Self::ALL.into_iter().find(|fault| fault.word() == word)
    }
}

/// The body of an answer: the cause, and on a second line the remedy.
#[must_use]
pub fn with_remedy(cause: &str, remedy: Option<&str>) -> String {
    remedy.map_or_else(|| cause.to_owned(), |remedy| format!("{cause}\n{remedy}"))
}

/// The remedy in a body.
#[must_use]
pub fn parse_remedy(body: &str) -> Option<&str> {
    body.lines().nth(1).filter(|line| !line.is_empty())
}

/// Whether `id` is visible ASCII, not empty and at most [`ATTEMPT_BYTES_MAX`] long. Other characters could forge log
/// lines or termination messages.
#[must_use]
pub fn attempt_is_valid(id: &str) -> bool {
    (1..=ATTEMPT_BYTES_MAX).contains(&id.len()) && id.bytes().all(|b| b.is_ascii_graphic())
}

/// `attempt=<id>`: the body of [`DONE`] and [`DONE_EARLIER`], and the termination message after success.
#[must_use]
pub fn attempt_body(id: &str) -> String {
    format!("{ATTEMPT_KEY}{id}")
}

/// The id in an answer's body or a termination message, if there is one.
#[must_use]
pub fn parse_attempt(text: &str) -> Option<&str> {
    let id = text.strip_prefix(ATTEMPT_KEY)?.trim_end();
    attempt_is_valid(id).then_some(id)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn attempt_is_parsed_from_its_body(id in "[!-~]{1,128}") {
            let body = attempt_body(&id);
            prop_assert_eq!(parse_attempt(&body), Some(id.as_str()));
        }
    }

    #[test]
    fn text_without_attempt_is_none() {
        for text in ["", "attempt=", "attempt=a b", "Attempt=a", "xattempt=a", "attempt=a\nb", "timeout: ..."] {
            assert_eq!(parse_attempt(text), None, "{text:?}");
        }
        assert_eq!(parse_attempt("attempt=a\n"), Some("a"));
    }

    #[test]
    fn remedy_is_on_the_second_line() {
        let body = with_remedy(&TokenFault::Refused.body("a; b."), Some("Do c."));
        assert_eq!((parse_remedy(&body), TokenFault::parse(&body)), (Some("Do c."), Some(TokenFault::Refused)));
        assert_eq!(parse_remedy(&with_remedy("a; b.", None)), None);
    }

    #[test]
    fn first_word_names_the_token_fault() {
        for fault in TokenFault::ALL {
            assert_eq!(TokenFault::parse(&fault.body("some text")), Some(fault));
            assert_eq!(TokenFault::parse(fault.word()), Some(fault));
        }
        assert_eq!(TokenFault::parse("usedcar: no"), None);
        assert_eq!(TokenFault::parse(""), None);
    }
}
