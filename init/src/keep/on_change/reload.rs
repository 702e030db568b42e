//! When to ask the application to reload its files. No I/O, no clock.

use std::time::Duration;

use crate::clock::Time;
use crate::keep::retry::{Jitter, Retry};

/// For one request. Prometheus answers only when it has read all its files.
const REQUEST_MAX: Duration = Duration::from_secs(30);

pub(crate) struct Reload {
    merge_time: Duration,
    due: Option<Time>,
    retry: Retry,
    jitter: Jitter,
}

impl Reload {
    pub(crate) fn new(merge_time: Duration, seed: u64) -> Self {
        Self { merge_time, due: None, retry: Retry::default(), jitter: Jitter(seed) }
    }

    /// `outdated`: the files have changed since the start of the last request that the application accepted. Returns the
    /// time limit of a request that must start now.
    pub(crate) fn step(&mut self, outdated: bool, now: Time) -> Option<Duration> {
        self.due = outdated.then(|| self.due.unwrap_or(now + self.merge_time));
        if self.wake_at().is_none_or(|at| now < at) {
            return None;
        }
        Some(self.retry.start(now, None, REQUEST_MAX))
    }

    pub(crate) fn answered(&mut self, is_accepted: bool, now: Time) {
        if is_accepted {
            self.retry.succeed();
            self.due = None;
        } else {
            self.retry.fail(now, Duration::ZERO, &mut self.jitter);
        }
    }

    pub(crate) fn is_failing(&self) -> bool {
        self.retry.is_failing()
    }

    pub(crate) fn wake_at(&self) -> Option<Time> {
        Some(self.due?.max(self.retry.earliest(None)?))
    }
}
