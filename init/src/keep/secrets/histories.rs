//! Keeps the history of each source in step with the volumes, for the tasks that write them.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use references::summary::Origin;

use crate::clock;
use crate::exit::ExitError;
use crate::secrets::history::{Digests, History};
use crate::secrets::write_files::Volumes;

pub(crate) struct Histories(Mutex<Vec<History>>);

impl Histories {
    pub(super) fn resume(mut saved: BTreeMap<String, History>, volumes: &Volumes) -> Result<Self, ExitError> {
        let digests = volumes.digests()?;
        let now = clock::now().as_millisecond();
        let names = volumes.plan.sources.iter().map(ToString::to_string).zip(digests);
        Ok(Self(Mutex::new(names.map(|(name, digests)| History::resume(saved.remove(&name), digests, now)).collect())))
    }

    /// They are in the order of the plan's sources.
    pub(crate) fn all(&self) -> MutexGuard<'_, Vec<History>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// This must run before each write, which resets the access times. Returns whether a changed variable is unread.
    pub(crate) fn note_reads(&self, volumes: &Volumes) -> bool {
        let mut known = BTreeMap::new();
        let mut was_read = |container: &str| {
            *known.entry(container.to_owned()).or_insert_with(|| volumes.has_started_with_current_variables(container))
        };
        let mut has_unread = false;
        for history in self.all().iter_mut() {
            has_unread |= history.note_reads(&mut was_read);
        }
        has_unread
    }

    /// The volumes now have the values of `origin`.
    pub(super) fn record(&self, source: usize, origin: Origin, digests: Digests) {
        self.all()[source].record(origin, digests, clock::now().as_millisecond());
    }
}
