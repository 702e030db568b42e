//! A value in Vault that no environment variable can hold. A report names its key, and never the value.

/// A longer key is cut. With a fixed size, a report can still be copied.
const KEY_BYTES_MAX: usize = 64;

/// Why the kubelet cannot read the value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Reason {
    /// It contains `'`.
    Quote,
    /// It is empty.
    Empty,
    /// It is too long, or is not text.
    Other,
}

impl Reason {
    /// Part of the protocol: never changes.
    const fn code(self) -> &'static str {
        match self {
            Self::Quote => "quote",
            Self::Empty => "empty",
            Self::Other => "other",
        }
    }
}

/// The key of such a value, and the reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct RefusedValue {
    reason: Reason,
    /// Zeros fill the rest.
    key: [u8; KEY_BYTES_MAX],
}

impl RefusedValue {
    /// The key goes into a URL and an Event, so `_` replaces each unusual character.
    #[must_use]
    pub fn new(reason: Reason, key: &str) -> Self {
        let mut bytes = [0; KEY_BYTES_MAX];
        for (place, byte) in bytes.iter_mut().zip(key.bytes()) {
            *place = if byte.is_ascii_alphanumeric() || b"-._%".contains(&byte) { byte } else { b'_' };
        }

        Self { reason, key: bytes }
    }

    /// The cause and the remedy, for the Event.
    #[must_use]
    pub fn text(&self) -> String {
        let problem = match self.reason {
            Reason::Quote => "contains a single quote",
            Reason::Empty => "is empty",
            Reason::Other => "is too long, or is not plain text",
        };

        format!(
            "The new value of the key {} {problem}, so the kubelet cannot put it into a variable. This pod keeps its \
             last value, but new pods will not start. Write another value, or use a file. The log of keep names the secret.",
            self.key()
        )
    }

    fn key(&self) -> &str {
        str::from_utf8(&self.key).unwrap_or_default().trim_end_matches('\0')
    }

    pub(crate) fn code(&self) -> String {
        format!("{}:{}", self.reason.code(), self.key())
    }

    /// The reason of a later version is [`Reason::Other`].
    pub(crate) fn parse(code: &str) -> Option<Self> {
        let (reason, key) = code.split_once(':')?;
        let known = [Reason::Quote, Reason::Empty].into_iter().find(|known| known.code() == reason);

        Some(Self::new(known.unwrap_or(Reason::Other), key))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_stays_short_text() {
        let refused = RefusedValue::new(Reason::Quote, &format!("a&b\né{}", "x".repeat(99)));

        assert_eq!(refused.code(), format!("quote:a_b___{}", "x".repeat(58)));
        assert_eq!(RefusedValue::parse(&refused.code()), Some(refused));
    }
}
