//! How soon a workload may be restarted again.
//!
//! Must never happen: a secret that keeps changing causes more than one restart a minute on average, unless the user has
//! set a shorter interval.

use std::time::Duration;

use crate::ids::Timestamp;

/// A wrong value and its corrections need this many restarts. They leave half of a Deployment's ten revisions.
const QUICK_RESTARTS: u32 = 5;

/// After this time, a workload may have one more quick restart.
const AVERAGE_INTERVAL: Duration = Duration::from_secs(60);

/// An Argo Rollout takes only whole seconds, and an equal timestamp restarts nothing.
const INTERVAL_MIN: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Default)]
pub(super) struct Pace {
    /// From then on, the workload has all its quick restarts again.
    rested_at: Timestamp,
}

impl Pace {
    pub(super) fn on_restarted(&mut self, now: Timestamp) {
        self.rested_at = self.rested_at.max(now).plus(AVERAGE_INTERVAL);
    }

    /// An earlier leader may have used all quick restarts.
    pub(super) fn on_earlier_restart(&mut self, at: Timestamp) {
        self.rested_at = self.rested_at.max(at.plus(AVERAGE_INTERVAL * QUICK_RESTARTS));
    }

    /// `interval` is `restarts.interval`, which replaces the average.
    pub(super) fn allows(self, last_restart: Option<Timestamp>, interval: Option<Duration>, now: Timestamp) -> bool {
        if last_restart.is_some_and(|at| now < at.plus(interval.unwrap_or(INTERVAL_MIN))) {
            return false;
        }

        interval.is_some() || self.rested_at <= now.plus(AVERAGE_INTERVAL * (QUICK_RESTARTS - 1))
    }
}
