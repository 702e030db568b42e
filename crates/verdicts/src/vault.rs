//! What Vault says about a secret, without its values.

use std::collections::BTreeMap;

use references::summary::Version;
use references::{Source, encode, key};
use serde_json::Value;

use crate::verdict::{Advice, State, Verdict, path_of};

#[derive(Default)]
pub struct Answers {
    pub address: String,
    pub namespace: String,
    pub by_source: BTreeMap<String, Answer>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answer {
    /// This is the accessor of the mount.
    pub mount: Option<String>,
    pub content: Content,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Content {
    Present {
        version: Version,
        /// These are the objects of the secret, with `null` in place of each other value.
        keys: Value,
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
        self.by_source.get(&source.to_string()).unwrap_or(&Answer { mount: None, content: Content::NotAsked })
    }
}

impl Content {
    /// Returns the version that a new pod would get, or why there is none.
    pub(crate) fn version_with<'a>(&self, mut wanted: impl Iterator<Item = &'a str>) -> Result<Version, Verdict> {
        let unknown = |detail: &str, advice| Err(Verdict::new(State::Unknown, detail, advice));
        match self {
            Self::Present { version, keys } => match wanted.find(|name| !has_key(keys, name)) {
                Some(key) => {
                    let detail = format!("version {} has no key {}", version.number, encode(key));
                    Err(Verdict::new(State::Missing, detail, Advice::Restore))
                }
                None => Ok(*version),
            },
            Self::Gone(how) => Err(Verdict::new(State::Missing, how, Advice::Restore)),
            Self::KvVersion1 => unknown("KV version 1 shows neither versions nor keys", Advice::Unversioned),
            Self::OtherEngine => unknown("this Vault has no KV store at that path", Advice::OtherVault),
            Self::Denied => unknown("Vault denies your token (403)", Advice::SubkeysRule),
            Self::Unavailable(why) => unknown(why, Advice::VaultAccess),
            Self::NotAsked => unknown("you have no token for Vault", Advice::NoVault),
        }
    }
}

fn has_key(keys: &Value, name: &str) -> bool {
    key::find(keys, name, |object, member| object.get(member)).is_some()
}

/// Judges a reference in a release that is not installed yet. Returns `None` if it does not name a KV secret.
pub fn of_release(source: &Source, key: Option<&str>, answers: &Answers) -> Option<Verdict> {
    let Answer { mount, content } = answers.about(source);
    // Vault does not name the engine to a token that has no permission on the mount.
    if *content == Content::OtherEngine || mount.is_none() && source.looks_dynamic() {
        return None;
    }
    Some(content.version_with(key.into_iter()).err().unwrap_or(Verdict::CURRENT).about(source))
}

/// Whether the source is the secret that the user has named, or below it.
pub fn is_at(source: &Source, wanted: &str) -> bool {
    is_path_at(&path_of(source), wanted)
}

/// Either path may have the `data/` of KV version 2, whose place only Vault knows.
pub(crate) fn is_path_at(path: &str, wanted: &str) -> bool {
    let forms = |path: &str| {
        let whole = format!("{}/", path.trim_end_matches('/'));
        let without = |(start, found): (usize, &str)| format!("{}/{}", &whole[..start], &whole[start + found.len()..]);
        whole.match_indices("/data/").map(without).chain([whole.clone()]).collect::<Vec<_>>()
    };
    let matches = |own: &String, other: &String| own == other || wanted.ends_with('/') && own.starts_with(other);
    forms(path).iter().any(|own| forms(wanted).iter().any(|other| matches(own, other)))
}
