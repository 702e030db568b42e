//! What a command prints, and its exit code.

use serde::Serialize;

use crate::cli::{EXIT_FAILURE, EXIT_OK};
use util::print::{Paint, View, pretty, tail};

/// The length of node ids in tables: enough to distinguish a few random ids.
const SHORT_ID: usize = 8;

/// The Raft port, which tables omit.
const RAFT_PORT: &str = ":45679";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommandOutput {
    /// Ends with a newline.
    pub text: String,
    pub code: u8,
}

impl CommandOutput {
    pub(super) fn ok(text: String) -> Self {
        Self { text, code: EXIT_OK }
    }

    /// Prints `answer` as JSON, or with `text`.
    pub(super) fn new<T: Serialize>(answer: &T, view: View, text: fn(&T, Paint) -> String, is_ok: bool) -> Self {
        let text = match view {
            View::Json => pretty(answer),
            View::Text(paint) => text(answer, paint),
        };
        Self { text, code: if is_ok { EXIT_OK } else { EXIT_FAILURE } }
    }
}

pub(super) fn short_id(id: &str) -> String {
    id.chars().take(SHORT_ID).collect()
}

pub(super) fn host(address: &str) -> String {
    let host = address.strip_suffix(RAFT_PORT).unwrap_or(address);
    // An IPv6 address needs brackets only before a port. Long addresses are shortened.
    tail(host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host), 21)
}
