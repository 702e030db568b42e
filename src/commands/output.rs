//! The cells that the tables of `status` and `recover` share.

use util::print::tail;

/// The length of node ids in tables: enough to distinguish a few random ids.
const SHORT_ID: usize = 8;

/// The Raft port, which tables omit.
const RAFT_PORT: &str = ":45679";

pub(super) fn short_id(id: &str) -> String {
    id.chars().take(SHORT_ID).collect()
}

pub(super) fn host(address: &str) -> String {
    let host = address.strip_suffix(RAFT_PORT).unwrap_or(address);
    // An IPv6 address needs brackets only before a port. Long addresses are shortened.
    tail(host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host), 21)
}
