//! Judges a secret that a pod can do without. It is a change like any other if that secret appears or goes.

use references::summary::{Secret, Version};

use super::SourceInPod;
use crate::vault::Content;
use crate::verdict::{State, Verdict};

impl SourceInPod<'_> {
    /// Vault had no such secret when the pod last read it.
    pub(super) fn of_absent(&self, secret: &Secret, in_vault: &Result<Version, Verdict>) -> Verdict {
        match in_vault {
            _ if self.answer.content == Content::KvVersion1 => self.of_unversioned(secret),
            Ok(latest) => {
                let detail = format!("{} has no value, and Vault now has version {}", self.name(), latest.number);
                self.of_other_version(detail, self.update(secret))
            }
            Err(verdict) if verdict.state == State::Missing => self.answers.unless_cached(Verdict::PROVEN),
            Err(verdict) => verdict.clone(),
        }
    }
}
