//! `vault.wrappingTTL`, checked at startup with Vault's own syntax. Vault gets the text as written.

use std::time::Duration;

/// What [`WrappingTtl::parse`] accepts, for messages.
pub(crate) const ACCEPTED: &str =
    "must be a number of seconds such as 60, or a duration such as 60s or 1m30s, and at least one second";

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct WrappingTtl(String);

impl WrappingTtl {
    /// `None` if Vault would reject it, and for 0: Vault would then return the `secret_id` unwrapped.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        parse(text).filter(|ttl| *ttl >= Duration::from_secs(1)).map(|_| Self(text.to_owned()))
    }

    /// The value of Vault's `X-Vault-Wrap-TTL` header.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    pub(crate) fn duration(&self) -> Duration {
        parse(&self.0).expect("it was parsed when it was created")
    }
}

/// Reads a TTL as Vault does: whole seconds, whole days (`1d`) or a Go duration.
pub(crate) fn parse(text: &str) -> Option<Duration> {
    let seconds = match text.strip_suffix('d') {
        Some(days) => days.parse::<u64>().ok().and_then(|days| days.checked_mul(24 * 60 * 60)),
        None => text.parse::<u64>().ok(),
    };
    let duration = match seconds {
        Some(seconds) => Duration::from_secs(seconds),
        None => Duration::try_from(wire::duration::parse(text).ok()?).ok()?,
    };

    // Go stores a duration as 63 bits of nanoseconds, so a longer one would overflow in Vault.
    (duration.as_nanos() <= i64::MAX as u128).then_some(duration)
}

impl Default for WrappingTtl {
    fn default() -> Self {
        Self("60s".to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_what_vault_reads() {
        for text in ["60", "60s", "1m30s", "1.5h", "1h", "1500ms", "1d", "1"] {
            let ttl = WrappingTtl::parse(text);
            assert_eq!(ttl.as_ref().map(WrappingTtl::as_str), Some(text));
        }
    }

    #[test]
    fn refuses_the_rest() {
        for text in [
            "",
            "0",
            "0s",
            "-1",
            "-60s",
            "999ms",
            "5M",
            "60 s",
            "abc",
            "1.5",
            "1.5d",
            "d",
            "1y",
            "s",
            "18446744073709551615",
            "300000000000",
            "213503982334602d",
            "9999999h",
        ] {
            assert_eq!(WrappingTtl::parse(text), None, "{text}");
        }
    }
}
