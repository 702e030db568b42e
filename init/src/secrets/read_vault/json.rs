//! Splits JSON into the texts of its values.
//!
//! `serde_json::Value` would round big numbers. No function returns the parser's error, which may quote the content.

use serde_json::value::RawValue;
use zeroize::Zeroizing;

use super::index::{Index, ROOT, value_at};

/// The members of an object, with their values as JSON.
pub(super) struct Object<'a> {
    text: &'a str,
    index: Index,
}

impl<'a> Object<'a> {
    pub(super) fn parse(text: &'a str) -> Option<Self> {
        let text = text.trim_ascii();

        Some(Self { text, index: Index::new(text, 1)? })
    }

    pub(super) fn get(&self, name: &str) -> Option<&'a str> {
        Some(value_at(self.text, self.index.find(self.text, ROOT, name)?))
    }

    pub(super) fn object(&self, name: &str) -> Option<Self> {
        Self::parse(self.get(name)?)
    }

    /// `None` also for an empty string.
    pub(super) fn text(&self, name: &str) -> Option<String> {
        string(self.get(name)?).filter(|text| !text.is_empty()).map(|text| text.to_string())
    }

    pub(super) fn number(&self, name: &str) -> Option<i64> {
        self.get(name)?.parse().ok()
    }

    pub(super) fn is_true(&self, name: &str) -> bool {
        self.get(name) == Some("true")
    }
}

/// The strings in a list. Anything else has none.
pub(super) fn strings(text: &str) -> Vec<Zeroizing<String>> {
    let items: Vec<&RawValue> = serde_json::from_str(text).unwrap_or_default();
    items.into_iter().filter_map(|item| string(item.get())).collect()
}

/// The allocator zeroes the parser's buffer.
pub(super) fn string(text: &str) -> Option<Zeroizing<String>> {
    serde_json::from_str(text).ok().map(Zeroizing::new)
}
