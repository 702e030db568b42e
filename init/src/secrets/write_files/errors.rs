//! What the files lack in a pod that writes Kubernetes Secrets. Any other pod gets all of its secrets or none.
//!
//! The list is itself one of the files, so it changes together with them.

use std::collections::BTreeMap;

use references::line::MODE;
use serde::{Deserialize, Serialize};

use crate::secrets::plan::Plan;
use crate::secrets::tree::{File, Tree};

/// The name of a Secret has no `_`.
const ERRORS_FILE: &str = "_errors.json";

/// An empty message means that Vault has not been asked yet.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Errors {
    /// By the index of the plan's entry.
    pub(super) entries: BTreeMap<usize, String>,
    /// By the name of the Secret.
    pub(crate) secrets: BTreeMap<String, String>,
}

impl Errors {
    pub(crate) fn read(files: &Tree) -> Option<Self> {
        serde_json::from_slice(&files.get(ERRORS_FILE)?.content).ok()
    }

    /// In any other pod, a file with that name is the user's own.
    pub(super) fn of(plan: &Plan, files: &Tree) -> Self {
        plan.writes_secrets.then(|| Self::read(files)).flatten().unwrap_or_default()
    }

    pub(super) fn write(&self, files: &mut Tree) {
        let content = serde_json::to_vec(self).expect("strings and numbers can be encoded").into();

        files.insert(ERRORS_FILE.to_owned(), File { mode: MODE, content });
    }

    pub(crate) fn mark_all_as_unread(&mut self, plan: &Plan) {
        self.entries = (0..plan.entries.len()).map(|index| (index, String::new())).collect();
    }

    /// During an outage an entry keeps its values, so that a deleted Secret still comes back.
    pub(crate) fn add_failed_read(&mut self, plan: &Plan, source: usize, message: &str, is_outage: bool) {
        for (index, entry) in plan.entries.iter().enumerate() {
            if entry.source == source && (!is_outage || self.entries.contains_key(&index)) {
                self.entries.insert(index, message.to_owned());
            }
        }
    }

    pub(super) fn has_source(&self, plan: &Plan, source: usize) -> bool {
        self.entries.keys().any(|index| plan.entries.get(*index).is_some_and(|entry| entry.source == source))
    }
}
