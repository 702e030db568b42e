//! Interprets Vault's answers. `retry.rs` decides what follows a failure.
//!
//! Texts from Vault are shown without the secrets of the request.

use std::time::Duration;

use hyper::StatusCode;
use hyper::header::{AGE, DATE, HeaderMap, LOCATION, RETRY_AFTER};
use jiff::Timestamp;
use jiff::fmt::rfc2822::DateTimeParser;
use serde::Deserialize;
use wire::words;

use crate::net::endpoint::{Endpoint, EndpointError};
use crate::net::http_client::{Problem, Reply, SCHEME_REMEDY};

/// The longest Retry-After that is passed on.
const RETRY_AFTER_SECS_MAX: u64 = 3600;

/// How much of Vault's error text is logged and answered.
pub(super) const WORDS_CHARS_MAX: usize = 300;

/// Vault's errors for an unknown wrapping token, in old and new versions.
const UNKNOWN_TOKEN: [&str; 2] = ["wrapping token is not valid or does not exist", "bad token"];

const STANDBY_REMEDY: &str = "A standby does that while Vault elects a new active node. If it lasts, use the address of \
                              the active node, or let standbys forward requests.";

const PROXY_REMEDY: &str =
    "Check whether Vault is running, and what is between this pod and Vault: a proxy, a load balancer or an ingress.";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum VaultError {
    /// No connection, or a broken one.
    Unreachable(Problem),
    /// The time limit of the try passed.
    Timeout(Problem),
    /// Vault's certificate was rejected.
    Untrusted(Problem),
    /// A standby redirects to the active node, or to the one that was active last.
    Redirected(Problem),
    /// A proxy in front of Vault refuses the request, or has no route for it.
    NotFromVault {
        status: u16,
        hint: &'static str,
    },
    /// A retry cannot help until an operator changes something.
    Permanent(Problem),
    /// Vault is sealed, overloaded or failing. Without `words` the answer is not from Vault.
    Unavailable {
        status: u16,
        retry_after: Option<u64>,
        words: Option<String>,
    },
    /// A standby has not replicated the login yet.
    Lagging,
    /// Vault refused the request.
    Refused {
        status: u16,
        words: String,
    },
    MfaRequired,
}

impl VaultError {
    pub(crate) fn text(&self) -> String {
        match self {
            Self::Unreachable(why)
            | Self::Timeout(why)
            | Self::Untrusted(why)
            | Self::Redirected(why)
            | Self::Permanent(why) => why.text.clone(),
            Self::Unavailable { status, words: None, .. } => not_from_vault(*status),
            Self::NotFromVault { status, hint } => not_from_vault(*status) + hint,
            Self::Unavailable { status, words: Some(words), .. } | Self::Refused { status, words } => {
                format!("Vault answered {status}: {words}")
            }
            Self::Lagging => "a standby node of Vault has not replicated the last write yet".to_owned(),
            Self::MfaRequired => words::MFA.to_owned(),
        }
    }

    pub(crate) fn remedy(&self) -> Option<&'static str> {
        match self {
            Self::Unreachable(why) | Self::Timeout(why) => why.remedy.or(Some(PROXY_REMEDY)),
            Self::Untrusted(why) | Self::Permanent(why) => why.remedy,
            Self::Redirected(_) => Some(STANDBY_REMEDY),
            Self::Unavailable { words: None, .. } | Self::NotFromVault { .. } => Some(PROXY_REMEDY),
            Self::Unavailable { .. } | Self::Lagging => Some("Check Vault. This pod is not the cause."),
            Self::Refused { .. } | Self::MfaRequired => None,
        }
    }

    pub(crate) fn retry_after(&self) -> Option<u64> {
        if let Self::Unavailable { retry_after, .. } = self { *retry_after } else { None }
    }

    /// Whether Vault's error contains one of `words`.
    pub(crate) fn contains(&self, words: &[&str]) -> bool {
        let (Self::Refused { words: text, .. } | Self::Unavailable { words: Some(text), .. }) = self else {
            return false;
        };
        words.iter().any(|words| text.contains(words))
    }

    pub(crate) fn is_unknown_token(&self) -> bool {
        self.contains(&UNKNOWN_TOKEN)
    }
}

fn not_from_vault(status: u16) -> String {
    format!("the answer {status} does not come from Vault, but from a proxy in front of it")
}

/// An error from Vault. `lost`: Vault may have processed the request, or an earlier try of it, although no answer
/// came.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct CallError {
    pub(crate) error: VaultError,
    pub(crate) lost: bool,
}

#[derive(Deserialize)]
struct Errors {
    errors: Vec<String>,
}

/// The error in an answer that is neither a success nor a redirect.
pub(super) fn classify(reply: &Reply, own: &Endpoint, handshake_hint: &'static str, secrets: &[&str]) -> CallError {
    let status = reply.status.as_u16();
    let errors = serde_json::from_slice::<Errors>(&reply.body).ok();
    if words::is_lagging(status, errors.as_ref().is_some_and(|list| list.errors.is_empty())) {
        return CallError { error: VaultError::Lagging, lost: false };
    }

    let is_temporary = errors.iter().flat_map(|list| &list.errors).any(|error| words::is_temporary(error));
    let words = errors.map(|errors| one_line(&errors.errors, secrets));

    let retry_after = reply
        .headers
        .get(RETRY_AFTER)
        .and_then(|value| value.to_str().ok()?.trim().parse().ok())
        .map(|secs: u64| secs.min(RETRY_AFTER_SECS_MAX));

    let cannot = is_temporary || reply.status.is_server_error() || matches!(status, 408 | 429 | 472..=474);
    let error = match words {
        // Vault answers 500 if the secret_id belongs to another role.
        Some(words) if words.contains("invalid secret id") || words.contains("invalid secret_id") => {
            VaultError::Refused { status, words }
        }
        words if cannot => VaultError::Unavailable { status, retry_after, words },
        Some(words) => VaultError::Refused { status, words },
        // A server that expects TLS answers plain HTTP with its own error.
        None if status == 400 && !own.https && words::asks_for_https(&reply.body) => {
            VaultError::Permanent(Problem::new(words::speaks_https(&own.to_string()), SCHEME_REMEDY))
        }
        None if crypto::is_misrouted(status, &reply.body) => VaultError::NotFromVault { status, hint: handshake_hint },
        None => VaultError::NotFromVault { status, hint: "" },
    };

    let lost = match error {
        // A proxy also answers 503 if its connection breaks, and a standby if the active node has not answered.
        VaultError::Unavailable { status: 503, .. } => !error.contains(&[words::SEALED]),
        VaultError::Unavailable { .. } => status != 429,
        _ => false,
    };
    CallError { error, lost }
}

/// A successful answer with unexpected content. Without the parser's error, which may quote the content.
pub(super) fn unexpected(what: &str) -> Problem {
    Problem::new(format!("the answer to the {what} does not come from Vault"), PROXY_REMEDY)
}

/// Vault's time when it answered, from the `Date` header: `Wed, 23 Dec 2026 03:10:02 GMT`.
pub(super) fn date(headers: &HeaderMap) -> Option<Timestamp> {
    DateTimeParser::new().relaxed_weekday(true).parse_timestamp(headers.get(DATE)?.as_bytes()).ok()
}

pub(super) fn age(headers: &HeaderMap) -> Duration {
    Duration::from_secs(headers.get(AGE).and_then(|value| value.to_str().ok()?.parse().ok()).unwrap_or(0))
}

/// Vault's errors as one short line, without the secrets.
fn one_line(errors: &[String], secrets: &[&str]) -> String {
    let mut text = errors.join("; ");
    for secret in secrets.iter().filter(|secret| !secret.is_empty()) {
        text = text.replace(secret, "(withheld)");
    }

    let text: String = text.trim().chars().map(|c| if c.is_control() { ' ' } else { c }).collect();
    let words: Vec<_> = text.split(' ').map(|word| if words::has_token(word) { "(withheld)" } else { word }).collect();
    let text: String = words.join(" ").chars().take(WORDS_CHARS_MAX).collect();
    if text.is_empty() { "no reason given".to_owned() } else { text }
}

/// Continues a sentence that begins with Vault's address.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum RedirectError {
    #[error("answers {0}, which Vault does not do")]
    Status(u16),
    #[error("redirects to an invalid address: {0}")]
    Invalid(#[from] EndpointError),
    #[error("redirects to {0}; the token is not sent to another host")]
    AnotherHost(String),
    #[error("redirects in a loop")]
    Loop,
}

impl RedirectError {
    pub(super) fn into_error(self, own: &Endpoint) -> VaultError {
        let problem = format!("{own} {self}").into();
        match self {
            Self::AnotherHost(_) | Self::Loop => VaultError::Redirected(problem),
            Self::Status(_) | Self::Invalid(_) => VaultError::Permanent(problem),
        }
    }
}

/// The path of a redirect, if it stays on the same server and keeps the method.
pub(super) fn same_server_path(reply: &Reply, own: &Endpoint) -> Result<String, RedirectError> {
    let target = reply.headers.get(LOCATION).and_then(|value| value.to_str().ok()).unwrap_or_default();
    if !matches!(reply.status, StatusCode::TEMPORARY_REDIRECT | StatusCode::PERMANENT_REDIRECT) {
        return Err(RedirectError::Status(reply.status.as_u16()));
    }
    if target.starts_with('/') && !target.starts_with("//") {
        return Ok(target.to_owned());
    }

    let other = Endpoint::parse(target)?;
    if other.same_server(own) {
        let uri: hyper::Uri = target.parse().map_err(|_| EndpointError::NoUrl)?;
        return Ok(uri.path_and_query().map_or_else(|| "/".to_owned(), ToString::to_string));
    }

    Err(RedirectError::AnotherHost(other.authority))
}

#[cfg(test)]
mod tests;
