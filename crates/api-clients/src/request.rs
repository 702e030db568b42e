//! Sends a request within limits, and repeats it while the server asks for that.

use std::error::Error;
use std::time::Duration;

use http::header::{AGE, DATE, RETRY_AFTER};
use http::{Response, StatusCode};
use http_body_util::{BodyExt, LengthLimitError, Limited};
use jiff::Timestamp;
use jiff::fmt::rfc2822::DateTimeParser;
use tokio::time::{sleep, timeout};
use util::causes::with_causes;

/// Some firewalls refuse a request without one.
pub const USER_AGENT: &str = concat!("kubernetes-vault-client/", env!("CARGO_PKG_VERSION"));

/// A page of pods has a few MiB. One pod has at most 9 MiB as JSON.
pub(crate) const BODY_BYTES_MAX: usize = 16 << 20;

/// The waits for one request add up to at most this time. A user is waiting for the result.
const WAITS_MAX: Duration = Duration::from_secs(60);

/// Vault's rate limit sends Retry-After only if an operator has turned that on.
const WAIT_MIN: Duration = Duration::from_secs(1);

/// A wrong Retry-After must not stop the watcher for days.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(3_600);

pub(crate) struct Reply {
    pub(crate) status: StatusCode,
    pub(crate) body: Vec<u8>,
    /// The time on the server's clock.
    pub(crate) date: Option<Timestamp>,
    /// A cache has stored it at least a second ago.
    pub(crate) is_from_cache: bool,
    /// The server is still busy, and has asked for this pause.
    pub(crate) retry_after: Option<Duration>,
}

/// `time` and `bytes` apply to each try.
#[derive(Clone, Copy)]
pub(crate) struct Limits {
    pub(crate) time: Duration,
    pub(crate) bytes: usize,
    /// The sum of the waits for a busy server.
    pub(crate) waits: Duration,
}

#[derive(Debug, thiserror::Error)]
pub enum RequestError {
    #[error("no response within {} s", .0.as_secs())]
    Timeout(Duration),
    #[error("the response has more than {} MiB", .0 >> 20)]
    TooLarge(usize),
    #[error("{0}")]
    Connection(String),
}

impl Limits {
    pub(crate) const fn time(time: Duration) -> Self {
        Self { time, bytes: BODY_BYTES_MAX, waits: WAITS_MAX }
    }

    fn error(self, error: &(dyn Error + 'static)) -> RequestError {
        if error.is::<LengthLimitError>() {
            return RequestError::TooLarge(self.bytes);
        }

        RequestError::Connection(with_causes(error))
    }
}

pub(crate) async fn send<B, E>(
    limits: Limits,
    start: impl AsyncFn() -> Result<Response<B>, E>,
) -> Result<Reply, RequestError>
where
    B: BodyExt<Error: Error + Send + Sync + 'static>,
    E: Error + 'static,
{
    let mut waited = Duration::ZERO;
    loop {
        let one_try = async {
            let (head, body) = start().await.map_err(|error| limits.error(&error))?.into_parts();
            let body = Limited::new(body, limits.bytes).collect().await.map_err(|error| limits.error(&*error))?;
            Ok((head, body.to_bytes()))
        };
        let (head, body) = timeout(limits.time, one_try).await.map_err(|_| RequestError::Timeout(limits.time))??;

        let asked = head.headers.get(RETRY_AFTER).and_then(|seconds| seconds.to_str().ok()?.parse().ok());
        let wait = Duration::from_secs(asked.unwrap_or(0)).max(WAIT_MIN);
        waited = waited.saturating_add(wait);

        let is_busy = head.status == StatusCode::TOO_MANY_REQUESTS || head.status.is_server_error() && asked.is_some();
        if !is_busy || waited > limits.waits {
            let date = head.headers.get(DATE).and_then(|date| DateTimeParser::new().parse_timestamp(date).ok());
            let age = head.headers.get(AGE).map(http::HeaderValue::as_bytes);

            return Ok(Reply {
                status: head.status,
                body: body.into(),
                date,
                is_from_cache: age.is_some_and(|seconds| seconds.iter().any(|digit| *digit != b'0')),
                retry_after: is_busy.then_some(wait.min(RETRY_AFTER_MAX)),
            });
        }
        sleep(wait).await;
    }
}
