//! Searches texts for known secrets.

use std::collections::BTreeSet;

use k8s_openapi::ByteString;
use serde_json::Value;

/// Compares the end of a secret, because its beginning may be shown and is often the same.
const END: usize = 15;

/// The ends of secrets, as plain text and as base64 at each of the three offsets.
#[derive(Default)]
pub struct KnownSecrets {
    all: BTreeSet<String>,
    count: usize,
}

impl KnownSecrets {
    /// Adds a secret. Short ones are ignored.
    pub fn add(&mut self, secret: &str) {
        let Some(end) = secret.len().checked_sub(END).and_then(|start| secret.get(start..)) else { return };
        if !self.all.insert(end.to_owned()) {
            return;
        }

        self.count += 1;
        for offset in 0..3 {
            let whole = &end.as_bytes()[offset..];
            let whole = &whole[..whole.len() / 3 * 3];
            if let Ok(Value::String(encoded)) = serde_json::to_value(ByteString(whole.to_vec())) {
                self.all.insert(encoded.replace('+', "-").replace('/', "_"));
                self.all.insert(encoded);
            }
        }
    }

    /// The number of different secrets.
    #[must_use]
    pub fn len(&self) -> usize {
        self.count
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// The secret text that was found in `text`.
    #[must_use]
    pub fn find(&self, text: &str) -> Option<&str> {
        self.all.iter().map(String::as_str).find(|needle| text.contains(needle))
    }

    /// The line in `text` with a secret, which is masked.
    #[must_use]
    pub fn line(&self, text: &str) -> Option<String> {
        let needle = self.find(text)?;
        let line = text.lines().find(|line| line.contains(needle)).unwrap_or_default();
        Some(line.replace(needle, "<SECRET>").chars().take(600).collect())
    }
}
