//! The time of day, as signed Unix times like those of a summary.

use util::clock::unix_millis;

pub fn now_millis() -> i64 {
    unix_millis().cast_signed()
}

pub fn now_seconds() -> i64 {
    now_millis() / 1_000
}
