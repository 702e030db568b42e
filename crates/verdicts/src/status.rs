//! Sums up the verdicts of one pod for the watcher, whose metrics name no secret.
//!
//! Must never happen: a fault ends without evidence that it is gone. Otherwise an outage of Vault would end its alert.

use std::collections::{BTreeMap, BTreeSet};

use references::summary::Kind;
use references::{Source, encode};

use crate::pod::{Evidence, Pod};
use crate::selection::{Selection, path_of};
use crate::times::Times;
use crate::vault::{Answers, Content};
use crate::verdict::{Advice, State};

/// A pod chooses its paths, and each mount becomes a series. The usual pod has one or two short ones.
const DENIED_MOUNTS_MAX: usize = 4;
const MOUNT_CHARS_MAX: usize = 100;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    /// The worst state of the pod's secrets, including the faults that stay for lack of evidence.
    pub state: State,
    /// It is outdated, but only by a version. Its values may be the same as Vault's.
    pub knows_only_version: bool,
    /// Whether the present evidence shows a fault.
    pub shows_fault: bool,
    /// The earliest expiry that nothing will renew, on the node's clock.
    pub final_expiry_seconds: Option<i64>,
    /// The earliest expiry of a certificate that is stored in one of its secrets.
    pub certificate_expiry_seconds: Option<i64>,
    /// The first segment of each path that the pod has read, and for which Vault denies the watcher.
    pub denied_mounts: BTreeSet<String>,
    /// The request for its log, or for one of its paths, has failed or is still to come. A 403 of Vault does not count,
    /// and neither does a terminating pod: on a lost node, it stays until the node is deleted.
    pub is_unchecked: bool,
    /// The pod has published a summary, now or earlier. A sidecar without secrets never does.
    has_shown_summary: bool,
    faults: BTreeSet<Fault>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Fault {
    state: State,
    /// It is `None` if the pod does not say which secret is concerned.
    path: Option<String>,
    knows_only_version: bool,
}

impl Pod {
    /// Returns `None` if the command `secrets` has no row for the pod.
    pub fn status(
        &self,
        selection: &Selection,
        answers: &Answers,
        times: Times,
        earlier: Option<&Status>,
    ) -> Option<Status> {
        let verdicts = self.verdicts(selection, answers, times);
        let seen_state = verdicts.iter().map(|verdict| verdict.state).max()?;

        let mut expiries = Vec::from_iter(verdicts.iter().filter_map(|verdict| verdict.final_expiry_seconds));

        let mut faults = BTreeSet::new();
        for verdict in verdicts.into_iter().filter(|verdict| verdict.state > State::Unknown) {
            faults.insert(Fault {
                state: verdict.state,
                path: verdict.path,
                knows_only_version: verdict.knows_only_version,
            });
        }

        let mut certificate_expiry_seconds = self.certificate_expiry_seconds();
        let vault_sources = BTreeSet::from_iter(self.vault_sources(selection, Times::default()));
        if let Some(earlier) = earlier {
            faults.extend(self.remaining_faults(earlier, selection, &vault_sources, answers));

            if self.is_silent(earlier) {
                expiries.extend(earlier.final_expiry_seconds);
                certificate_expiry_seconds = earlier.certificate_expiry_seconds;
            }
        }

        let state = faults.last().map_or(seen_state, |fault| fault.state);
        let mut worst = faults.iter().filter(|fault| fault.state == state);

        Some(Status {
            state,
            knows_only_version: state == State::Outdated && worst.all(|fault| fault.knows_only_version),
            certificate_expiry_seconds,
            denied_mounts: self.denied_mounts(selection, answers, earlier),
            shows_fault: seen_state > State::Unknown,
            final_expiry_seconds: expiries.into_iter().min(),
            is_unchecked: !self.is_terminating && self.is_unchecked(&vault_sources, answers),
            has_shown_summary: self.has_summary() || earlier.is_some_and(|earlier| earlier.has_shown_summary),
            faults,
        })
    }

    /// Whether the sidecar's log will soon say more: it has no summary, or none since the last refresh.
    pub fn awaits_summary(&self) -> bool {
        !self.has_summary() || self.refresh.is_some() && self.refresh != self.summary().refresh
    }

    fn certificate_expiry_seconds(&self) -> Option<i64> {
        let of_sidecar = self.summary().sources.iter().filter_map(|secret| secret.origin.certificate_expires_seconds);

        of_sidecar.chain(self.init_certificate_expiry_seconds()).min()
    }

    /// A path that the pod has not read may be misspelt, so its 403 does not show a gap in the watcher's policy.
    fn denied_mounts(&self, selection: &Selection, answers: &Answers, earlier: Option<&Status>) -> BTreeSet<String> {
        if let Some(earlier) = earlier.filter(|earlier| self.is_silent(earlier)) {
            return earlier.denied_mounts.clone();
        }

        let own = self.sources(selection).into_iter().filter_map(|(source, secret)| Some((source, secret?)));
        let others = self.other_sources(selection).into_iter().map(|(source, secret, _)| (source, secret));
        let mut mounts = BTreeSet::new();

        for (source, secret) in own.chain(others) {
            // No rule lets the watcher compare the static roles of other engines, such as LDAP's static-cred/.
            let is_database_role = secret.origin.kind == Kind::StaticRole && source.path.contains("/static-creds/");
            let asked = selection.for_user(&source, self.shown_vault_namespace());

            let mount = || {
                let first_segment = encode(asked.path.split('/').next().unwrap_or_default());
                String::from_iter(format!("{}{first_segment}", asked.namespace()).chars().take(MOUNT_CHARS_MAX))
            };

            let is_denied = match answers.about(&asked).content {
                Content::Denied => true,
                Content::NotAsked | Content::Unavailable(_) => {
                    earlier.is_some_and(|earlier| earlier.denied_mounts.contains(&mount()))
                }
                _ => false,
            };

            let is_compared = matches!(secret.origin.kind, Kind::Versioned | Kind::Absent) || is_database_role;
            if is_compared && is_denied && mounts.len() < DENIED_MOUNTS_MAX {
                mounts.insert(mount());
            }
        }

        mounts
    }

    /// Returns the earlier faults that nothing can confirm or rule out now.
    fn remaining_faults(
        &self,
        earlier: &Status,
        selection: &Selection,
        vault_sources: &BTreeSet<Source>,
        answers: &Answers,
    ) -> Vec<Fault> {
        if earlier.faults.is_empty() {
            return Vec::new();
        }

        // Vault is not asked about a lease, so only the pod can end its faults.
        let mut lacks_answer: BTreeMap<String, bool> = BTreeMap::new();
        let others = self.other_sources(selection).into_iter().map(|(source, ..)| source);
        for source in self.sources(selection).into_iter().map(|(source, _)| source).chain(others) {
            let asked = selection.for_user(&source, self.shown_vault_namespace());
            let content = &answers.about(&asked).content;

            let is_lacking = matches!(content, Content::NotAsked | Content::Unavailable(_) | Content::Denied);
            *lacks_answer.entry(path_of(&source)).or_default() |= is_lacking && vault_sources.contains(&asked);
        }

        let mut remaining = Vec::new();
        for fault in &earlier.faults {
            let lacks_answer = fault.path.as_ref().and_then(|path| lacks_answer.get(path).copied());
            let stays = match fault.state {
                State::Missing => lacks_answer.unwrap_or(self.is_silent(earlier)),
                State::Outdated => lacks_answer == Some(true) || self.is_silent(earlier),
                _ => self.is_silent(earlier),
            };

            if stays {
                remaining.push(fault.clone());
            }
        }

        remaining
    }

    /// Whether the pod does not say for now what it has.
    fn is_silent(&self, earlier: &Status) -> bool {
        match &self.evidence {
            Evidence::InLog => true,
            Evidence::Lacking(verdict) => match verdict.advice {
                Some(Advice::CutList) => false,
                // After a restart in place, a log that was just rotated looks like that of a sidecar without secrets.
                Some(Advice::NoSummary) => earlier.has_shown_summary,
                _ => true,
            },
            _ => false,
        }
    }

    fn is_unchecked(&self, vault_sources: &BTreeSet<Source>, answers: &Answers) -> bool {
        let lacks_log = match &self.evidence {
            Evidence::Lacking(verdict) => verdict.advice == Some(Advice::LogAccess),
            evidence => matches!(evidence, Evidence::InLog),
        };

        let mut contents = vault_sources.iter().map(|source| &answers.about(source).content);
        lacks_log || contents.any(|content| matches!(content, Content::NotAsked | Content::Unavailable(_)))
    }
}
