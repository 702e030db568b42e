//! Reads single fields from the JSON of an object. Its author may have written anything into them.

use serde_json::Value;

use crate::truncate;
use domain::ids::Timestamp;

/// Of a name in Kubernetes. A pod's author can write longer text into an owner or an annotation.
const MAX_TEXT_BYTES: usize = 253;

pub(super) fn number(value: &Value) -> u64 {
    value.as_u64().unwrap_or(0)
}

pub(super) fn time(text: &str) -> Option<Timestamp> {
    text.parse::<jiff::Timestamp>().ok()?.as_millisecond().try_into().ok().map(Timestamp)
}

pub(super) fn text(value: &Value) -> Option<&str> {
    value.as_str().map(|text| truncate(text, MAX_TEXT_BYTES))
}

/// Whether the text can be a part of a URL.
pub(super) fn is_name(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.'))
}
