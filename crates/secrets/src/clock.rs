//! The time of day, as signed Unix times like those of a summary.

use util::clock::{Clock as _, SystemClock};

pub(crate) fn now_millis() -> i64 {
    SystemClock.now().0.cast_signed()
}

pub(crate) fn now_seconds() -> i64 {
    now_millis() / 1_000
}
