//! The keys of one secret. A value is decoded only when it is needed, and all is wiped when dropped.
//!
//! A key with the JSON value `null` has no value. It must never reach an application as that word.

use std::borrow::Cow;

use references::key::{self, DEPTH_MAX};
use zeroize::Zeroizing;

use super::index::{Index, ROOT, value_at};
use super::json;

pub(crate) struct Keys {
    /// The JSON of the secret, and after it the members of [`Keys::insert`].
    text: Zeroizing<String>,
    json_bytes: usize,
    index: Index,
}

impl Keys {
    /// `None`: `text` is not a JSON object.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let text = text.trim_ascii();
        let index = Index::new(text, DEPTH_MAX)?;

        Some(Self { text: text.to_owned().into(), json_bytes: text.len(), index })
    }

    /// The whole secret, as Vault sent it.
    pub(crate) fn json(&self) -> &str {
        &self.text[..self.json_bytes]
    }

    /// Returns the content of a string, or the JSON of any other value. A dot in `key` may follow an object.
    pub(crate) fn get(&self, key: &str) -> Option<Zeroizing<String>> {
        self.as_written(self.find(key)?)
    }

    /// Whether the key exists, and is not null.
    pub(crate) fn contains(&self, key: &str) -> bool {
        self.find(key).is_some_and(|at| !self.is_null_at(at))
    }

    pub(crate) fn is_null(&self, key: &str) -> bool {
        self.find(key).is_some_and(|at| self.is_null_at(at))
    }

    /// They are sorted, and those that are null are left out.
    pub(crate) fn names(&self) -> impl Iterator<Item = Cow<'_, str>> {
        self.index.members(&self.text).filter(|(_, at)| !self.is_null_at(*at)).map(|(name, _)| name)
    }

    /// Each of [`Keys::names`] with its value.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (Cow<'_, str>, Zeroizing<String>)> {
        self.index.members(&self.text).filter_map(|(name, at)| Some((name, self.as_written(at)?)))
    }

    /// Adds or replaces a key. [`Keys::json`] stays as it is.
    pub(super) fn insert(&mut self, key: &str, value: &str) {
        let [key, value] = [key, value].map(|text| serde_json::to_string(text).expect("a string can be encoded"));
        let at = self.text.len();

        self.text = [self.text.as_str(), &key, ":", &Zeroizing::new(value)].concat().into();
        self.index.add(&self.text, at);
    }

    fn find(&self, key: &str) -> Option<usize> {
        key::find(ROOT, key, |object, name| self.index.find(&self.text, *object, name))
    }

    fn is_null_at(&self, at: usize) -> bool {
        self.text[at..].starts_with("null")
    }

    fn as_written(&self, at: usize) -> Option<Zeroizing<String>> {
        match value_at(&self.text, at) {
            "null" => None,
            string if string.starts_with('"') => json::string(string),
            other => Some(other.to_owned().into()),
        }
    }
}
