//! Ports for programs that cannot choose one and tell it.
//!
//! A port that a test has bound and released may be in use again when the program starts.

use std::sync::atomic::{AtomicU16, Ordering};

/// A suite has its own network namespace, in which the kernel assigns only ports from 32768.
static NEXT: AtomicU16 = AtomicU16::new(20_000);

pub fn unused() -> u16 {
    NEXT.fetch_add(1, Ordering::Relaxed)
}
