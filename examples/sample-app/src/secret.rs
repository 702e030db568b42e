//! A secret that is only shown shortened.

use serde::Deserialize;
use zeroize::Zeroizing;

/// Enough to compare two tokens, but useless to an attacker. Four of these characters are the prefix of a token.
const SHOWN_CHARS: usize = 6;

/// A secret must be longer than this many times the shown part. Otherwise nothing is shown.
const HIDDEN_FACTOR: usize = 2;

/// A token or secret_id. It has no `Debug`, so that it is never printed in full.
#[derive(Clone)]
pub(crate) struct Secret(Zeroizing<String>);

impl Secret {
    /// The full secret, for requests to Vault.
    pub(crate) fn expose(&self) -> &str {
        &self.0
    }

    pub(crate) fn shortened(&self) -> String {
        let shown = match self.0.char_indices().nth(SHOWN_CHARS * HIDDEN_FACTOR) {
            Some(_) => self.0.chars().take(SHOWN_CHARS).collect(),
            None => String::new(),
        };
        shown + "…"
    }
}

impl From<String> for Secret {
    fn from(text: String) -> Self {
        Self(Zeroizing::new(text))
    }
}

impl<'de> Deserialize<'de> for Secret {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer).map(Self::from)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn at_most_six_characters_are_shown() {
        for (secret, expected) in [
            ("hvs.CAESIJ-the-rest-of-it", "hvs.CA…"),
            ("0ac2cb2f-2fb3-921f-ed00-4fb57f4024e5", "0ac2cb…"),
            ("äöüäöüäöüäöüä", "äöüäöü…"),
        ] {
            assert_eq!(Secret::from(secret.to_owned()).shortened(), expected);
        }
    }

    #[test]
    fn short_secrets_are_hidden() {
        for secret in ["", "hvs.CA", "123456789012"] {
            assert_eq!(Secret::from(secret.to_owned()).shortened(), "…", "{secret}");
        }
        assert_eq!(Secret::from("1234567890123".to_owned()).shortened(), "123456…");
    }
}
