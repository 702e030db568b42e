//! Keeps the history of each source in step with the volumes, for the tasks that write them.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use references::summary::{Origin, Secret, Version};

use crate::clock;
use crate::exit::ExitError;
use crate::secrets::history::{Digests, History};
use crate::secrets::plan::Plan;
use crate::secrets::write_files::Volumes;

pub(crate) struct Histories(Mutex<Inner>);

struct Inner {
    /// In the order of the plan's sources.
    all: Vec<History>,
    revision: u64,
    has_new_read_time: bool,
}

impl Histories {
    pub(super) fn resume(mut saved: BTreeMap<String, History>, volumes: &Volumes) -> Result<Self, ExitError> {
        let digests = volumes.digests()?;
        let now = clock::now().as_millisecond();
        let names = volumes.plan.sources.iter().map(ToString::to_string).zip(digests);
        let all = names.map(|(name, digests)| History::resume(saved.remove(&name), digests, now)).collect();

        Ok(Self(Mutex::new(Inner { all, revision: 0, has_new_read_time: false })))
    }

    /// It grows with each change, so the summary and the state file need not compare all histories after each read.
    pub(crate) fn revision(&self) -> u64 {
        self.lock().revision
    }

    /// They are in the order of the plan's sources.
    pub(super) fn all(&self) -> Vec<History> {
        self.lock().all.clone()
    }

    pub(crate) fn describe(&self, plan: &Plan, source: usize) -> Secret {
        self.lock().all[source].describe(plan, source)
    }

    pub(super) fn version(&self, source: usize) -> Option<Version> {
        self.lock().all[source].version()
    }

    /// This must run before each write, which resets the access times. Returns whether a changed variable is unread.
    pub(crate) fn note_reads(&self, volumes: &Volumes) -> bool {
        let mut known = BTreeMap::new();
        let mut was_read = |container: &str| {
            *known.entry(container.to_owned()).or_insert_with(|| volumes.has_started_with_current_variables(container))
        };

        let mut inner = self.lock();
        let mut has_unread = false;
        for history in &mut inner.all {
            has_unread |= history.note_reads(&mut was_read);
        }

        // A history asks only about a variable that was unread so far.
        if known.into_values().any(|was_read| was_read) {
            inner.revision += 1;
        }

        has_unread
    }

    /// The volumes now have the values of `origin`.
    pub(super) fn record(&self, source: usize, origin: Origin, digests: Digests) {
        self.set_read_time(source, origin.read_seconds);
        self.change(source, |history| history.record(origin, digests, clock::now().as_millisecond()));
    }

    /// This makes no new revision. Otherwise each read would write the state file and a summary of all sources.
    fn set_read_time(&self, source: usize, seconds: Option<i64>) {
        let mut inner = self.lock();

        if inner.all[source].set_read_time(seconds) {
            inner.has_new_read_time = true;
        }
    }

    /// Returns whether the time of a read has changed since the last call.
    pub(crate) fn take_new_read_time(&self) -> bool {
        std::mem::take(&mut self.lock().has_new_read_time)
    }

    pub(super) fn hold_back(&self, source: usize) {
        self.change(source, |history| history.is_held_back = true);
    }

    /// All containers have restarted with the current values.
    pub(crate) fn forget_earlier_values(&self) {
        let mut inner = self.lock();

        inner.all.iter_mut().for_each(History::forget_earlier_values);
        inner.revision += 1;
    }

    fn change(&self, source: usize, change: impl FnOnce(&mut History)) {
        let mut inner = self.lock();
        let before = inner.all[source].clone();

        change(&mut inner.all[source]);
        if inner.all[source] != before {
            inner.revision += 1;
        }
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
