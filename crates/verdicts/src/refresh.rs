//! Decides whether a refresh would bring a sidecar a newer value.
//!
//! Must never happen: a refresh for a pin, or for a version that is older than the pod's, as after a restore of Vault.

use jiff::Timestamp;
use references::Source;
use references::summary::{Kind, Origin, refresh_mark};

use crate::pod::{Evidence, Pod};
use crate::selection::Selection;
use crate::vault::{Answer, Answers, Content};

impl Pod {
    /// Returns the KV secrets and static roles that the sidecar reads again at a refresh, as Vault must be asked for them.
    pub fn refreshed_sources(&self, selection: &Selection) -> Vec<Source> {
        self.refreshed(selection).into_iter().map(|(source, ..)| source).collect()
    }

    /// Returns the value for `vault-refresh`, if the sidecar has an older version and the pod lacks that value.
    ///
    /// The value is the time of the latest change in Vault. So the pod itself records which change it was told of.
    pub fn wanted_refresh(&self, selection: &Selection, answers: &Answers) -> Option<String> {
        let mut is_behind = false;
        let mut latest = i64::MIN;
        let mut deletions = 0;

        for (source, origin, is_optional) in self.refreshed(selection) {
            let answer = answers.about(&source);
            // The value would change with the missing answer, and the pod would get a second patch.
            if answer.content == Content::NotAsked {
                return None;
            }

            let own = changed_in_pod(origin)?;
            latest = latest.max(own);

            // Another accessor alone may be that of a mount that was created again. A needless refresh costs one read.
            let is_other_vault =
                self.uses_other_vault(Some(origin), answer, answers) && self.names_other_vault(answers);
            if let Some(in_vault) = changed_in_vault(answer)
                && !is_other_vault
            {
                is_behind |= in_vault > own;
                latest = latest.max(in_vault);
            }

            // Vault gives no time for a deletion. So each missing secret adds to the value, also one that the pod knows of.
            if matches!(answer.content, Content::Gone(_)) && is_optional && !is_other_vault {
                is_behind |= origin.kind == Kind::Versioned;
                deletions += 1;
            }
        }

        let value = format!("{:.6}", Timestamp::from_microsecond(latest + deletions).ok()?);
        (is_behind && refresh_mark(value.as_bytes()) != self.refresh).then_some(value)
    }

    /// Also says whether each is optional.
    fn refreshed(&self, selection: &Selection) -> Vec<(Source, &Origin, bool)> {
        if !self.follows_refresh || self.is_terminating || !matches!(self.evidence, Evidence::OfSidecar(_)) {
            return Vec::new();
        }

        let mut found = Vec::new();
        for (source, secret) in self.sources(selection) {
            if let Some(secret) = secret
                && source.version().is_none()
                && changed_in_pod(&secret.origin).is_some()
            {
                let is_optional = self.declared.is_optional(&source, Some(secret));
                found.push((selection.for_user(&source, self.shown_vault_namespace()), &secret.origin, is_optional));
            }
        }

        found
    }
}

/// A static role has no time if Vault's response lacked `last_vault_rotation`.
fn changed_in_pod(origin: &Origin) -> Option<i64> {
    match origin.kind {
        Kind::Versioned => origin.version.map(|version| version.created_micros),
        Kind::StaticRole => origin.rotated_micros,
        // Each version is newer.
        Kind::Absent => Some(0),
        _ => None,
    }
}

fn changed_in_vault(answer: &Answer) -> Option<i64> {
    match answer.content {
        Content::Present { version, .. } => Some(version.created_micros),
        Content::StaticRole { rotated_micros } => Some(rotated_micros),
        _ => None,
    }
}
