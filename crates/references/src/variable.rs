//! Whether the admission policies take the value of an environment variable for a reference.

use crate::text::is_address;

/// Whether a value resembles a reference or contains one.
pub fn is_reference(value: &str) -> bool {
    resembles_reference(value.trim_start()) || contains_reference(value)
}

/// It has `#`, or it has `/` and is not an address. `vault::` is an escape.
fn resembles_reference(value: &str) -> bool {
    let wrapped = value.strip_prefix(['"', '\'']).or(value.strip_prefix(">>")).filter(|inside| inside.contains('#'));
    let Some((prefix, rest)) = wrapped.unwrap_or(value).split_once(':') else {
        return false;
    };
    prefix.eq_ignore_ascii_case("vault")
        && !rest.starts_with(':')
        && (rest == "login" || rest.contains('#') || rest.contains('/') && !is_address(rest))
}

/// `${vault:PATH#KEY}`. `$$` is an escape.
fn contains_reference(value: &str) -> bool {
    let has_key = |rest: &str| rest.split('}').next().is_some_and(|inside| inside.contains('#'));
    value.split("$$").any(|part| part.split("${vault:").skip(1).any(has_key))
}
