//! Decides which reads compare all files, and which only those of their source. It has no I/O and no clock.
//!
//! A comparison of all files also repairs those that belong to no source, such as a resolved text. One in each round is
//! enough for that, and keeps the work of a round linear in its sources.

use std::sync::{Mutex, MutexGuard, PoisonError};

use super::schedule::SourceId;

/// For each source: whether it was read since all files were last compared.
pub(super) struct Round(Mutex<Vec<bool>>);

impl Round {
    /// The init container has read each source, so the first read of `keep` starts a round.
    pub(super) fn new(sources: usize) -> Self {
        Self(Mutex::new(vec![true; sources]))
    }

    /// Notes the read, and returns whether it is the first one of this source in the round.
    pub(super) fn add_read(&self, source: SourceId) -> bool {
        !std::mem::replace(&mut self.was_read()[source], true)
    }

    /// The reads of these sources have compared and repaired all files.
    pub(super) fn start_with(&self, sources: impl Iterator<Item = SourceId>) {
        let mut was_read = self.was_read();

        was_read.fill(false);
        sources.for_each(|source| was_read[source] = true);
    }

    fn was_read(&self) -> MutexGuard<'_, Vec<bool>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
