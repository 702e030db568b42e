//! Durations in Go's syntax: `1h30m`, `1.5h`, `500ms`, `0`, `-1s`.
//!
//! Existing pod specs and configurations contain them, so the grammar and the limits are those of Go's
//! `time.ParseDuration`. Text that Go rejects (`30`, `1d`, `5M`) is rejected here, too. The available crates differ
//! from Go in some cases.

use std::fmt;

use jiff::SignedDuration;

const SECOND: u64 = 1_000_000_000;

/// Go's units in nanoseconds. U+00B5 and U+03BC are both used for micro.
const UNITS: [(&str, u64); 8] = [
    ("ns", 1),
    ("us", 1_000),
    ("\u{b5}s", 1_000),
    ("\u{3bc}s", 1_000),
    ("ms", 1_000_000),
    ("s", SECOND),
    ("m", 60 * SECOND),
    ("h", 3_600 * SECOND),
];

/// Go counts nanoseconds in an `int64`; this is the magnitude of its minimum.
const LIMIT: u64 = 1 << 63;

/// The text does not match the grammar, or the duration is too long.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Error;

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("write a duration such as 500ms, 90s or 1h30m, with h as the largest unit")
    }
}

impl std::error::Error for Error {}

/// Parses a duration by Go's grammar: `[-+]?([0-9]*(\.[0-9]*)?[a-z]+)+`, or `0` with an optional sign.
///
/// # Errors
///
/// Go's `time.ParseDuration` rejects the text.
pub fn parse(text: &str) -> Result<SignedDuration, Error> {
    let (negative, mut rest) = match text.as_bytes().first() {
        Some(b'-') => (true, &text[1..]),
        Some(b'+') => (false, &text[1..]),
        _ => (false, text),
    };

    if rest == "0" {
        return Ok(SignedDuration::ZERO);
    }
    if rest.is_empty() {
        return Err(Error);
    }

    let mut total = 0_u64;
    while !rest.is_empty() {
        let (nanos, after) = parse_term(rest)?;
        // Go's sum overflows to zero at twice the limit. Rejecting that is the only difference.
        total = total.checked_add(nanos).filter(|&sum| sum <= LIMIT).ok_or(Error)?;
        rest = after;
    }

    let nanos = if negative { 0_i64.checked_sub_unsigned(total) } else { 0_i64.checked_add_unsigned(total) };
    nanos.map(SignedDuration::from_nanos).ok_or(Error)
}

/// Parses a number with its unit and returns the rest.
fn parse_term(rest: &str) -> Result<(u64, &str), Error> {
    let (whole_digits, rest) = split_digits(rest);
    let mut whole = 0_u64;
    for digit in whole_digits.bytes() {
        whole = whole
            .checked_mul(10)
            .and_then(|tens| tens.checked_add(u64::from(digit - b'0')))
            .filter(|&number| number <= LIMIT)
            .ok_or(Error)?;
    }

    let (fraction_digits, rest) = rest.strip_prefix('.').map_or(("", rest), split_digits);
    if whole_digits.is_empty() && fraction_digits.is_empty() {
        return Err(Error);
    }

    let unit_len = rest.find(|c: char| c == '.' || c.is_ascii_digit()).unwrap_or(rest.len());
    let (unit, rest) = rest.split_at(unit_len);
    let &(_, scale) = UNITS.iter().find(|(name, _)| *name == unit).ok_or(Error)?;

    let nanos = whole.checked_mul(scale).filter(|&n| n <= LIMIT).ok_or(Error)?;
    let nanos = nanos.checked_add(fraction_of(fraction_digits, scale)).filter(|&n| n <= LIMIT).ok_or(Error)?;
    Ok((nanos, rest))
}

fn split_digits(text: &str) -> (&str, &str) {
    text.split_at(text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len()))
}

/// `0.<digits>` of a unit, truncated to nanoseconds.
///
/// Computed with `f64` as in Go: exact integers would differ in the last nanosecond.
fn fraction_of(digits: &str, unit: u64) -> u64 {
    let mut number = 0_u64;
    let mut scale = 1_f64;
    for digit in digits.bytes() {
        // As in Go, digits beyond the range of an int64 are ignored.
        if number > (LIMIT - 1) / 10 {
            break;
        }

        let next = number * 10 + u64::from(digit - b'0');
        if next > LIMIT {
            break;
        }

        number = next;
        scale *= 10.0;
    }

    (number as f64 * (unit as f64 / scale)) as u64
}

/// Formats a duration as Go's `Duration.String` does: `1h30m0s`, `1.5s`, `100ms`, `0s`. Saturates at Go's limits.
#[must_use]
pub fn format(duration: SignedDuration) -> String {
    let nanos = i64::try_from(duration.as_nanos()).unwrap_or(if duration.is_negative() { i64::MIN } else { i64::MAX });
    let sign = if nanos < 0 { "-" } else { "" };
    let nanos = nanos.unsigned_abs();

    let number = |whole: u64, rest: u64, width: usize| {
        if rest == 0 {
            return whole.to_string();
        }
        let text = format!("{whole}.{rest:0width$}");
        text.trim_end_matches('0').to_owned()
    };

    match nanos {
        0 => "0s".to_owned(),
        1..1_000 => format!("{sign}{nanos}ns"),
        1_000..1_000_000 => format!("{sign}{}\u{b5}s", number(nanos / 1_000, nanos % 1_000, 3)),
        1_000_000..SECOND => format!("{sign}{}ms", number(nanos / 1_000_000, nanos % 1_000_000, 6)),
        _ => {
            let seconds = nanos / SECOND;
            let tail = format!("{}s", number(seconds % 60, nanos % SECOND, 9));
            match (seconds / 3_600, seconds / 60 % 60) {
                (0, 0) => format!("{sign}{tail}"),
                (0, minutes) => format!("{sign}{minutes}m{tail}"),
                (hours, minutes) => format!("{sign}{hours}h{minutes}m{tail}"),
            }
        }
    }
}

#[cfg(test)]
mod tests;
