//! Finds out from an error of reqwest how far a connection has got.

use std::error::Error;
use std::io::{self, ErrorKind};

/// reqwest has one time limit and one kind of error for TCP and TLS. So this excludes only what is certain.
pub fn may_be_handshake(error: &reqwest::Error) -> bool {
    error.is_connect() && !error.is_dns() && !has_kind(error, ErrorKind::ConnectionRefused)
}

/// Whether one of the causes is an I/O error of this kind.
pub fn has_kind(error: &reqwest::Error, kind: ErrorKind) -> bool {
    find(error).any(|cause: &io::Error| cause.kind() == kind)
}

/// The causes of `error` that have the type `T`.
pub fn find<T: Error + 'static>(error: &reqwest::Error) -> impl Iterator<Item = &T> {
    fn cause<'e>(error: &&'e (dyn Error + 'static)) -> Option<&'e (dyn Error + 'static)> {
        // The `source` of an I/O error skips the error that it wraps.
        match error.downcast_ref().and_then(io::Error::get_ref) {
            Some(wrapped) => Some(wrapped),
            None => (*error).source(),
        }
    }

    std::iter::successors(error.source(), cause).filter_map(<dyn Error>::downcast_ref)
}
