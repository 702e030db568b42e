//! The format of a cluster, and when its leader raises it. One number stands for the stored records, the frames between
//! replicas and the rules of the ledger: docs/contributing/architecture.md lists what each format has changed.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Format(pub u8);

impl Format {
    /// Every cluster begins with this one, so that replicas of any version can join it.
    pub const V1: Self = Self(1);
    pub const V2: Self = Self(2);
    pub const NEWEST: Self = Self::V2;

    pub fn is_known(self) -> bool {
        (Self::V1..=Self::NEWEST).contains(&self)
    }
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Delays an upgrade, because older versions cannot join afterwards. Each leader starts a new window.
#[derive(Debug)]
pub struct RollbackWindow {
    length: Duration,
    /// The newest format that all replicas know, and since when.
    common: Option<(Format, Duration)>,
}

impl RollbackWindow {
    pub fn new(length: Duration) -> Self {
        Self { length, common: None }
    }

    /// The format that all replicas have known for the whole window. `replicas` has the newest one of each, or `None`
    /// for one that is down: it may come back with an older version. `now` is from a monotonic clock.
    pub fn observe(&mut self, replicas: &[Option<Format>], now: Duration) -> Option<Format> {
        let oldest = *replicas.iter().flatten().min()?;
        if replicas.contains(&None) {
            self.common.take_if(|(common, _)| oldest < *common);
            return None;
        }

        self.common.take_if(|(common, _)| oldest != *common);
        let (_, since) = *self.common.get_or_insert((oldest, now));
        (now.saturating_sub(since) >= self.length).then_some(oldest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OLD: Option<Format> = Some(Format::V1);
    const NEW: Option<Format> = Some(Format::V2);

    /// The first hour in which format 2 is due, with a window of two hours.
    fn due_in(hours: &[[Option<Format>; 2]]) -> Option<usize> {
        let mut window = RollbackWindow::new(Duration::from_hours(2));
        (0..).zip(hours).position(|(hour, replicas)| window.observe(replicas, Duration::from_hours(hour)) == NEW)
    }

    #[test]
    fn window_starts_with_the_last_updated_replica() {
        assert_eq!(due_in(&[[NEW, OLD]; 9]), None);
        assert_eq!(due_in(&[[NEW, OLD], [NEW, None], [NEW; 2], [NEW; 2], [NEW; 2]]), Some(4));
    }

    #[test]
    fn rollback_starts_the_window_again() {
        for rollback in [[NEW, OLD], [None, OLD]] {
            assert_eq!(due_in(&[[NEW; 2], rollback, [NEW; 2], [NEW; 2], [NEW; 2]]), Some(4));
        }
    }

    #[test]
    fn upgrade_waits_for_a_replica_that_is_down() {
        assert_eq!(due_in(&[[NEW; 2], [NEW, None], [NEW, None], [NEW; 2]]), Some(3));
    }
}
