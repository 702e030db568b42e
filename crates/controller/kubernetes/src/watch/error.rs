//! Errors of the watch.
//!
//! Each leads to a retry. They differ in whether the watch can continue from its resource version.

use std::time::Duration;

use delivery::ports::ReadError;

#[derive(Debug, thiserror::Error)]
pub(super) enum WatchError {
    /// The server does so by itself every few minutes.
    #[error("the API server ended the watch")]
    Ended,
    #[error("{0}")]
    Connection(String),
    #[error("the API server's response is invalid: {0}")]
    Invalid(String),
    #[error("the API server's answer is too long")]
    TooLarge,
    #[error("the API server did not answer in time")]
    Timeout,
    /// The server's newest version is older than the watch's.
    #[error("the API server's newest version is older than the watch's: its storage was restored from a backup")]
    ServerBehind,
    /// An open watch sent nothing, not even its end.
    #[error("the connection of the watch seems dead: the API server sent nothing, not even its end")]
    Silent,
    /// The resource version is too old.
    #[error("the watch's resource version is too old: {0}")]
    Expired(String),
    /// A streaming list was refused or not completed.
    #[error("no streaming list: {0}")]
    NoStreaming(String),
    #[error("the API server answered {code}: {message}")]
    Status {
        /// The HTTP status, or the `code` of an error in the watch.
        code: u16,
        message: String,
        /// From `Retry-After`.
        after: Option<Duration>,
    },
}

impl WatchError {
    pub(super) fn from_status(code: u16, message: String, after: Option<Duration>) -> Self {
        match code {
            410 => Self::Expired(message),
            _ => Self::Status { code, message, after },
        }
    }

    /// A server without streaming lists calls the request invalid.
    pub(super) fn for_streaming_list(self) -> Self {
        match self {
            Self::Status { code: 400 | 422, message, .. } => Self::NoStreaming(message),
            other => other,
        }
    }

    /// The key that log lines are rate-limited by.
    pub(super) fn log_key(&self) -> &'static str {
        match self {
            Self::Ended => "ended",
            Self::Connection(_) => "connection",
            Self::Invalid(_) => "invalid",
            Self::TooLarge => "too large",
            Self::Timeout => "timeout",
            Self::ServerBehind => "server behind",
            Self::Silent => "silent",
            Self::Expired(_) => "expired",
            Self::NoStreaming(_) => "no streaming list",
            Self::Status { code: 401 | 403, .. } => "refused",
            Self::Status { code: 429 | 503, .. } => "overloaded",
            Self::Status { .. } => "status",
        }
    }

    pub(super) fn remedy(&self) -> &'static str {
        match self {
            Self::Status { code: 403, .. } => {
                " (the service account needs list and watch on pods: a ClusterRole, or a Role where one namespace is served)"
            }
            Self::Status { code: 401, .. } => " (is the service account's token mounted and valid?)",
            _ => "",
        }
    }

    /// Whether the server cannot return a table of pods, or only one that is too large.
    pub(super) fn means_no_table(&self) -> bool {
        matches!(self, Self::TooLarge | Self::Invalid(_) | Self::Status { code: 400 | 404 | 406 | 415 | 422, .. })
    }

    /// Whether the resource version may be the cause, although the server does not say so. A server that was restored
    /// from a backup keeps answering "too large resource version".
    pub(super) fn may_be_bad_version(&self) -> bool {
        matches!(self, Self::Invalid(_) | Self::Status { code: 400 | 422 | 500 | 504, .. })
    }

    pub(super) fn retry_after(&self) -> Option<Duration> {
        match self {
            Self::Status { after, .. } => *after,
            _ => None,
        }
    }
}

impl From<WatchError> for ReadError {
    fn from(error: WatchError) -> Self {
        Self(format!("{error}{}", error.remedy()))
    }
}
