//! What Vault says about a secret, without its values.

use std::collections::BTreeMap;

use references::summary::Version;
use references::{Source, encode, key};
use serde_json::Value;

use crate::verdict::{Advice, State, Verdict};

/// Vault gives even the root token this answer for a mount that does not exist.
pub(crate) const DENIED: &str = "Vault denies your token (403), or the mount is gone";

#[derive(Default)]
pub struct Answers {
    pub address: String,
    pub namespace: String,
    pub by_source: BTreeMap<String, Answer>,
    /// Vault's clock is at least this far ahead of the user's. It is `None` if no response has had a date.
    pub clock_lead_seconds: Option<i64>,
    /// A response has come from a cache, so Vault may have a newer version.
    pub is_from_cache: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answer {
    /// This is the accessor of the mount.
    pub mount: Option<String>,
    pub content: Content,
    /// The number of the newest version of a KV secret, even if that one is deleted.
    pub newest_version: Option<i64>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Content {
    Present {
        version: Version,
        /// These are the objects of the secret, with `null` in place of each other value. Metadata has none.
        keys: Option<Value>,
    },
    StaticRole {
        rotated_micros: i64,
    },
    /// The text says whether it is deleted, destroyed or unknown to Vault.
    Gone(String),
    KvVersion1,
    OtherEngine,
    Denied,
    Unavailable(String),
    /// The user has no token.
    NotAsked,
}

impl Answers {
    pub(crate) fn about(&self, source: &Source) -> &Answer {
        const NOT_ASKED: &Answer = &Answer::only(Content::NotAsked);

        self.by_source.get(&source.to_string()).unwrap_or(NOT_ASKED)
    }

    /// Returns the names at the top of a KV secret, or why they are unknown.
    pub fn key_names(&self, source: &Source) -> Result<Vec<String>, Verdict> {
        let content = &self.about(source).content;
        let unknown = |detail: &str, advice| Err(Verdict::new(State::Unknown, detail, advice));

        match content {
            Content::Present { keys: Some(Value::Object(keys)), .. } => Ok(keys.keys().cloned().collect()),
            Content::KvVersion1 | Content::OtherEngine => {
                unknown("only KV version 2 shows the keys without their values", Advice::WriteReferences)
            }
            _ => content.version_with([].into_iter()).and(unknown("Vault does not show the keys", Advice::SubkeysRule)),
        }
    }

    /// Takes a verdict that relies on an answer.
    pub(crate) fn unless_cached(&self, verdict: Verdict) -> Verdict {
        if self.is_from_cache && verdict.is_proven() {
            return Verdict::doubt("a cache has answered in place of Vault", Advice::Cache);
        }

        verdict
    }
}

impl Answer {
    pub const fn only(content: Content) -> Self {
        Self { mount: None, content, newest_version: None }
    }

    /// Judges a source whose version exists. A pin is often intended, so an older one is `current` too.
    pub(crate) fn by_pin(&self, source: &Source) -> Verdict {
        let Some(pinned) = source.version() else { return Verdict::PROVEN };

        match self.newest_version {
            Some(newest) if pinned.parse() == Ok(newest) => Verdict::PROVEN,
            Some(newest) => {
                Verdict::doubt(format!("version {pinned} is pinned, and Vault has {newest}"), Advice::Unpin)
            }
            None => Verdict::doubt(format!("version {pinned} is pinned, and the newest one is unknown"), Advice::Unpin),
        }
    }
}

impl Content {
    /// Returns the version that a new pod would get, or why there is none.
    pub(crate) fn version_with<'a>(&self, mut wanted: impl Iterator<Item = &'a str>) -> Result<Version, Verdict> {
        let unknown = |detail: &str, advice| Err(Verdict::new(State::Unknown, detail, advice));
        match self {
            Self::Present { version, keys: None } => Ok(*version),
            Self::Present { version, keys: Some(keys) } => match wanted.find(|name| !has_key(keys, name)) {
                Some(key) => {
                    let detail = format!("version {} has no key {}", version.number, encode(key));
                    Err(Verdict::new(State::Missing, detail, Advice::Restore))
                }
                None => Ok(*version),
            },
            Self::Gone(how) => Err(Verdict::new(State::Missing, how, Advice::Restore)),
            Self::KvVersion1 => unknown("KV version 1 shows neither versions nor keys", Advice::UncheckedKeys),
            Self::OtherEngine | Self::StaticRole { .. } => {
                unknown("this Vault has no KV store at that path", Advice::OtherVault)
            }
            Self::Denied => unknown(DENIED, Advice::SubkeysRule),
            Self::Unavailable(why) => unknown(why, Advice::VaultAccess),
            Self::NotAsked => unknown("you have no token for Vault", Advice::NoVault),
        }
    }
}

fn has_key(keys: &Value, name: &str) -> bool {
    key::find(keys, name, |object, member| object.get(member)).is_some()
}
