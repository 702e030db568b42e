//! Decides which secrets are read a second time after a refresh. It has no I/O and no clock.
//!
//! A standby of Vault may not have the change yet. So a secret is read again if an early read has found nothing new. A second
//! read of the others could bring their old version back.

use std::collections::BTreeSet;
use std::time::Duration;

use super::schedule::SourceId;
use crate::clock::Time;

/// A read that starts within this time after a refresh is early.
const REPLICATION_WAIT: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(crate) struct Repeats {
    due_at: Time,
    /// An early read of these sources is under way.
    reading: BTreeSet<SourceId>,
    /// An early read of these has found nothing new. None of them is being read, so the schedule cannot lose the repeat.
    unchanged: BTreeSet<SourceId>,
    /// An early read of these has found a new version. A later one, as before a restart, then finds nothing new.
    changed: BTreeSet<SourceId>,
}

impl Repeats {
    /// A read that has started earlier says nothing about this refresh.
    pub(crate) fn on_refresh(&mut self, now: Time) {
        *self = Self { due_at: now + REPLICATION_WAIT, ..Self::default() };
    }

    pub(crate) fn on_read_started(&mut self, source: SourceId, now: Time) {
        self.unchanged.remove(&source);
        if now < self.due_at && !self.changed.contains(&source) {
            self.reading.insert(source);
        }
    }

    pub(crate) fn on_read_finished(&mut self, source: SourceId, is_new: bool) {
        if !self.reading.remove(&source) {
            return;
        }

        if is_new {
            self.changed.insert(source);
        } else {
            self.unchanged.insert(source);
        }
    }

    /// Returns the next source that needs its second read now.
    pub(crate) fn take(&mut self, now: Time) -> Option<SourceId> {
        if now < self.due_at {
            return None;
        }

        self.unchanged.pop_first()
    }

    pub(crate) fn wake_at(&self) -> Option<Time> {
        (!self.unchanged.is_empty()).then_some(self.due_at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_version_from_a_read_before_the_refresh_does_not_cancel_the_repeat() {
        let mut repeats = Repeats::default();
        repeats.on_read_started(0, Time::ZERO);
        repeats.on_refresh(Time::ZERO);
        repeats.on_read_finished(0, true);

        repeats.on_read_started(0, Duration::from_secs(1));
        repeats.on_read_finished(0, false);
        assert_eq!([1, 2, 3].map(|second| repeats.take(Duration::from_secs(second))), [None, Some(0), None]);
    }

    #[test]
    fn new_version_cancels_the_repeat_for_the_whole_refresh() {
        let mut repeats = Repeats::default();
        repeats.on_refresh(Time::ZERO);

        for is_new in [true, false] {
            repeats.on_read_started(0, Time::ZERO);
            repeats.on_read_finished(0, is_new);
        }
        assert_eq!(repeats.wake_at(), None);
    }

    #[test]
    fn late_read_is_not_repeated() {
        let mut repeats = Repeats::default();
        repeats.on_refresh(Time::ZERO);

        repeats.on_read_started(0, REPLICATION_WAIT);
        repeats.on_read_finished(0, false);
        assert_eq!(repeats.wake_at(), None);
    }
}
