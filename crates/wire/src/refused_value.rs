//! A value in Vault that the sidecar cannot write exactly. A report names its key, and says nothing of the value.

/// A longer key is cut. With a fixed size, a report can still be copied.
const KEY_BYTES_MAX: usize = 64;

/// The key of such a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct RefusedValue {
    /// Zeros fill the rest.
    key: [u8; KEY_BYTES_MAX],
}

impl RefusedValue {
    /// The key goes into a URL and an Event, so `_` replaces each unusual character.
    #[must_use]
    pub fn new(key: &str) -> Self {
        let mut bytes = [0; KEY_BYTES_MAX];
        for (place, byte) in bytes.iter_mut().zip(key.bytes()) {
            *place = if byte.is_ascii_alphanumeric() || b"-._%".contains(&byte) { byte } else { b'_' };
        }

        Self { key: bytes }
    }

    /// The cause and the remedy, for the Event.
    #[must_use]
    pub fn text(&self) -> String {
        format!(
            "The key {} is missing or null, or its new value cannot be written exactly. This pod keeps its last files, \
             but new pods will not start. The log of vault-keep names the secret, the place and the remedy.",
            self.key()
        )
    }

    fn key(&self) -> &str {
        str::from_utf8(&self.key).unwrap_or_default().trim_end_matches('\0')
    }

    /// Part of the protocol: a word, a colon and the key. The word has no meaning.
    pub(crate) fn code(&self) -> String {
        format!("other:{}", self.key())
    }

    pub(crate) fn parse(code: &str) -> Option<Self> {
        code.split_once(':').map(|(_, key)| Self::new(key))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_stays_short_text() {
        let refused = RefusedValue::new(&format!("a&b\né{}", "x".repeat(99)));

        assert_eq!(refused.code(), format!("other:a_b___{}", "x".repeat(58)));
        assert_eq!(RefusedValue::parse(&refused.code()), Some(refused));
    }
}
