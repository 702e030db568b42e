//! Reads an HTTP body up to a limit, into memory that is wiped when dropped.

use std::fmt;

use http_body_util::BodyExt as _;
use hyper::body::{Body, Bytes, Incoming};
use zeroize::Zeroizing;

use super::budget::Reservation;

#[derive(Debug)]
pub(crate) enum Error {
    TooLarge,
    Http(hyper::Error),
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TooLarge => f.write_str("it is too long"),
            Self::Http(e) => e.fmt(f),
        }
    }
}

/// Reads the whole body, up to `limit` bytes.
///
/// `discard`: up to this many bytes of a longer body are read and dropped. A socket that is closed with unread bytes
/// resets the connection, and the sender could not read the answer.
pub(crate) async fn read(body: Incoming, limit: usize, discard: Option<usize>) -> Result<Zeroizing<Vec<u8>>, Error> {
    read_within(body, limit, discard, &mut Reservation::default()).await
}

/// Like [`read`], but the body must also fit into a budget. It replaces an earlier body in `reservation`.
pub(super) async fn read_within(
    mut body: Incoming,
    limit: usize,
    discard: Option<usize>,
    reservation: &mut Reservation,
) -> Result<Zeroizing<Vec<u8>>, Error> {
    let promised = body.size_hint().upper().and_then(|n| usize::try_from(n).ok());
    if promised.is_some_and(|n| n > limit.max(discard.unwrap_or(0))) {
        return Err(Error::TooLarge);
    }

    // Allocated once if the length is known: a buffer that grows leaves copies of the secret in memory.
    let capacity = promised.unwrap_or(0).min(limit);
    if !reservation.resize(capacity) {
        return Err(Error::TooLarge);
    }
    let mut content = Zeroizing::new(Vec::with_capacity(capacity));
    let mut seen = 0_usize;

    while let Some(frame) = body.frame().await {
        let Ok(data): Result<Bytes, _> = frame.map_err(Error::Http)?.into_data() else {
            continue;
        };
        seen = seen.saturating_add(data.len());

        if seen <= limit {
            if !reservation.resize(seen.max(capacity)) {
                return Err(Error::TooLarge);
            }

            if seen > content.capacity() {
                // Vault sends a long answer without its length. `Vec` would not wipe the smaller buffer.
                let mut larger = Zeroizing::new(Vec::with_capacity((2 * seen).min(limit)));
                larger.extend_from_slice(&content);
                content = larger;
            }

            content.extend_from_slice(&data);
        } else if seen > discard.unwrap_or(0) {
            break;
        }
    }

    if seen > limit { Err(Error::TooLarge) } else { Ok(content) }
}
