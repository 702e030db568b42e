//! How long new KV values stay out of the files of a pod that waits for its restart. No I/O, no clock.
//!
//! A readiness probe may read a password file each time, while the server has read it once. New files would then make all
//! replicas unready before their restart.

use std::time::Duration;

use crate::clock::Time;

/// For the answer to the first report.
pub(crate) const FIRST_ANSWER_MAX: Duration = Duration::from_secs(10);

/// After the last answer that says so. Two reports may get lost.
const CONFIRMED_FOR: Duration = Duration::from_secs(90);

/// Enough for a rollout of ten pods that take three minutes each.
pub(crate) const HOLD_MAX: Duration = Duration::from_secs(1_800);

pub(crate) struct Hold {
    /// Without a confirmation.
    first_wait: Duration,
    outdated_since: Option<Time>,
    until: Time,
}

impl Hold {
    pub(crate) fn new(first_wait: Duration) -> Self {
        Self { first_wait, outdated_since: None, until: Time::ZERO }
    }

    pub(crate) fn step(&mut self, is_outdated: bool, now: Time) {
        if !is_outdated {
            self.outdated_since = None;
        } else if self.outdated_since.is_none() {
            self.outdated_since = Some(now);
            self.until = now + self.first_wait;
        }
    }

    /// The controller has said whether a restart is under way.
    pub(crate) fn answered(&mut self, is_under_way: bool, now: Time) {
        if let Some(since) = self.outdated_since {
            self.until = if is_under_way { (now + CONFIRMED_FOR).min(since + HOLD_MAX) } else { now };
        }
    }

    /// When it ends. `None`: the next change starts it.
    pub(crate) fn end(&self) -> Option<Time> {
        self.outdated_since.map(|_| self.until)
    }

    pub(crate) fn is_active(&self, now: Time) -> bool {
        self.end().is_none_or(|end| now < end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hold_needs_answers_and_has_a_limit() {
        let secs = Duration::from_secs;
        let mut hold = Hold::new(FIRST_ANSWER_MAX);
        hold.step(true, secs(100));
        assert_eq!(hold.end(), Some(secs(110)));

        for (is_under_way, now, end) in [(true, 101, 191), (false, 106, 106), (true, 1_890, 1_900)] {
            hold.answered(is_under_way, secs(now));
            assert_eq!(hold.end(), Some(secs(end)));
        }

        hold.step(false, secs(2_000));
        assert!(hold.is_active(secs(2_000)));
    }
}
