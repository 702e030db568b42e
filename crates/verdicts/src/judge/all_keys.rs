//! Finds the keys that Vault has, and that a pod with `vault-all-keys` lacks.

use std::collections::BTreeSet;

use references::encode;
use references::line::Line;
use references::summary::Secret;

use super::SourceInPod;
use crate::pod::{Pod, is_same};
use crate::selection::Selection;
use crate::vault::Content;
use crate::verdict::{Advice, State, Verdict};

impl Pod {
    /// With a wrong line, a new key would go unnoticed.
    pub(super) fn of_wrong_all_keys(&self) -> Option<Verdict> {
        let unknown = |detail: String| Verdict::new(State::Unknown, detail, Advice::CorrectAllKeys);
        let Ok(all) = &self.all_keys else { return Some(unknown("vault-all-keys has an invalid line".to_owned())) };
        if all.is_empty() || !self.has_summary() {
            return None;
        }

        let read = self.sources(&Selection::default());
        let unread = all.iter().find(|wanted| !read.iter().any(|(source, _)| is_same(source, &wanted.source)))?;
        Some(unknown(format!("vault-all-keys names {}, which the pod has not read", unread.source)))
    }
}

impl SourceInPod<'_> {
    pub(super) fn of_added_keys(&self, secret: &Secret) -> Option<Verdict> {
        let wanted = self.pod.all_keys.iter().flatten().find(|wanted| is_same(&wanted.source, self.source))?;
        let Content::Present { version, keys } = &self.answer.content else { return None };
        if self.in_vault(Some(secret)).is_err() {
            return None;
        }
        let Some(keys) = keys.as_ref().and_then(|keys| keys.as_object()) else {
            return Some(Verdict::new(State::Unknown, "Vault does not show the secret's keys", Advice::SubkeysRule));
        };

        let in_objects = secret.keys.iter().chain(&secret.optional_keys).map(String::as_str);
        let read: BTreeSet<&str> = self.references().flat_map(Line::keys).chain(in_objects).collect();
        let is_unread = |key: &&String| !read.contains(key.as_str()) && wanted.wants(key);
        let mut lacking = keys.keys().filter(is_unread).filter(|key| !self.pod.variables.replace(key, &read));

        let mut detail = format!("the pod lacks the key {} of version {}", encode(lacking.next()?), version.number);
        if let more @ 1.. = lacking.count() {
            detail += &format!(", and {more} more");
        }
        Some(Verdict::new(State::Outdated, detail, Advice::AddKey))
    }
}
