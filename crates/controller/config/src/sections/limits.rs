//! The section `limits`. [`domain::limits`] explains what each limit is for, and its default.

use std::ops::RangeInclusive;
use std::time::Duration;

use super::timing::time;
use crate::yaml::section::{Context, Located, Section};
use domain::limits::{Limits, Rate};

const RATE_ACCEPTED: &str = "must be a rate per second such as 200 or 0.5, from 0.01 to 1000000, with at most three \
                             decimals; to disable a limit, set a high value";

/// The first wait is one second. With waits above four minutes, an init container reaches its default timeout of five
/// minutes before its turn. Its next start waits again, so it would never be served.
const CRASH_LOOP_MAX: RangeInclusive<Duration> = Duration::from_secs(1)..=Duration::from_mins(4);

pub(crate) fn read(section: &Section<'_>, cx: &mut Context<'_>) -> Limits {
    let defaults = Limits::default();
    Limits {
        in_flight: in_flight(section, "deliveries", Limits::MAX_IN_FLIGHT, cx).unwrap_or(defaults.in_flight),
        vault: rate(section, "vaultRequestsPerSecond", defaults.vault, cx),
        role: rate(section, "perRolePerSecond", defaults.role, cx),
        namespace: rate(section, "perNamespacePerSecond", defaults.namespace, cx),
        crash_loop: time(section, "crashLoopMax", defaults.crash_loop, &CRASH_LOOP_MAX, cx)
            .unwrap_or(defaults.crash_loop),
    }
}

/// The key `inFlight`. `None` if it is absent or invalid.
pub(super) fn in_flight(section: &Section<'_>, unit: &str, max: usize, cx: &mut Context<'_>) -> Option<usize> {
    let Located { value, location } = section.text("inFlight", cx)?;
    let whole = digits(&value).and_then(|digits| digits.parse().ok());
    let accepted = whole.filter(|count| (1..=max).contains(count));
    if accepted.is_none() {
        cx.problem(&location, format!("must be a whole number of {unit}, from 1 to {max}"));
    }

    accepted
}

fn rate(section: &Section<'_>, name: &str, default: Rate, cx: &mut Context<'_>) -> Rate {
    let Some(Located { value, location }) = section.text(name, cx) else { return default };
    let accepted = thousandths(&value).and_then(Rate::from_thousandths);
    if accepted.is_none() {
        cx.problem(&location, RATE_ACCEPTED);
    }
    accepted.unwrap_or(default)
}

/// `12.5` is 12500. A sign, an exponent or a fourth decimal is an error.
fn thousandths(text: &str) -> Option<u64> {
    let (whole, decimals) = text.split_once('.').unwrap_or((text, "0"));
    let whole = digits(whole)?;
    let decimals = digits(decimals).filter(|decimals| decimals.len() <= 3)?;
    let whole: u64 = whole.parse().ok()?;
    whole.checked_mul(1_000)?.checked_add(format!("{decimals:0<3}").parse().ok()?)
}

/// `parse` accepts a sign.
fn digits(text: &str) -> Option<&str> {
    (!text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())).then_some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_decimal_numbers_and_nothing_else() {
        for (text, want) in [
            ("1", Some(1_000)),
            ("0.5", Some(500)),
            ("12.25", Some(12_250)),
            ("0.001", Some(1)),
            ("007", Some(7_000)),
            ("0", Some(0)),
            ("", None),
            (".5", None),
            ("5.", None),
            ("0.0005", None),
            ("-1", None),
            ("+1", None),
            ("1e3", None),
            ("1_000", None),
            ("1,5", None),
            ("NaN", None),
            ("١", None),
            ("18446744073709551615", None),
            ("99999999999999999999", None),
        ] {
            assert_eq!(thousandths(text), want, "{text:?}");
        }
    }
}
