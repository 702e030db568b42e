//! Sorts the sources into those that each step must visit, and those that only wait for their next read.
//!
//! Each read causes a step. If each step visited all sources, a round would be quadratic in their number.
//!
//! Must never happen: a change of a source while it is idle.

use std::collections::BTreeSet;

use super::SourceId;
use crate::clock::Time;

pub(super) struct Queue {
    active: BTreeSet<SourceId>,
    /// Each has the time of its next read.
    idle: BTreeSet<(Time, SourceId)>,
}

impl Queue {
    pub(super) fn new(sources: usize) -> Self {
        Self { active: (0..sources).collect(), idle: BTreeSet::new() }
    }

    pub(super) fn active(&self) -> impl Iterator<Item = SourceId> {
        self.active.iter().copied()
    }

    /// Returns the idle source whose read comes first.
    pub(super) fn next_idle(&self) -> Option<SourceId> {
        self.idle.first().map(|(_, source)| *source)
    }

    pub(super) fn activate_due(&mut self, now: Time) {
        self.active.extend(self.idle.extract_if(..=(now, SourceId::MAX), |_| true).map(|(_, source)| source));
    }

    pub(super) fn activate(&mut self, source: SourceId) {
        self.idle.retain(|(_, other)| *other != source);
        self.active.insert(source);
    }

    pub(super) fn activate_all(&mut self) {
        self.active.extend(std::mem::take(&mut self.idle).into_iter().map(|(_, source)| source));
    }

    pub(super) fn make_idle(&mut self, source: SourceId, until: Time) {
        self.active.remove(&source);
        self.idle.insert((until, source));
    }
}
