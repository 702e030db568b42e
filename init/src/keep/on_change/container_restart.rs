//! When `keep` exits, so that the kubelet restarts all containers of the pod. No I/O, no clock.
//!
//! The containers start with the files that `keep` leaves. So it first reads the secrets again, and writes them.

use std::time::Duration;

use crate::clock::Time;
use crate::keep::health::Replaced;
use crate::keep::report::reporter::MERGE_TIME;

/// Replicas do not coordinate, so each waits a random part of this time. The old value may no longer work.
const URGENT_WAIT_MAX: Duration = Duration::from_secs(60);

/// While the old credentials work, replicas spread over this part of their remaining time.
const EXPIRY_PART: u32 = 4;

/// The pause after an attempt that could not write a change. Each attempt reads all KV secrets.
const RETRY_AFTER: Duration = Duration::from_secs(25);

/// With this seed, the random wait is the shortest.
pub(super) const NO_WAIT: u64 = 0;

#[derive(Clone, Copy)]
pub(super) struct Situation {
    pub(super) is_outdated: bool,
    pub(super) is_urgent: bool,
    pub(super) replaced: Option<Replaced>,
    /// The start of the oldest finished read of a secret that does not expire.
    pub(super) read_since: Time,
    /// The token and the secrets would outlast a restart.
    pub(super) are_files_valid: bool,
    pub(super) are_changes_written: bool,
}

pub(super) struct ContainerRestart {
    not_before: Time,
    /// This pod's part of the wait, in thousandths.
    wait_part: u32,
    replaced: Option<Replaced>,
    outdated_since: Option<Time>,
    urgent_since: Option<Time>,
    /// During an attempt, the secrets are read again, and no value is held back.
    pub(super) attempt_since: Option<Time>,
}

impl ContainerRestart {
    pub(super) fn new(not_before: Time, seed: u64) -> Self {
        let wait_part = (seed % 1_000) as u32;
        Self { not_before, wait_part, replaced: None, outdated_since: None, urgent_since: None, attempt_since: None }
    }

    /// Returns whether `keep` must exit now.
    pub(super) fn step(&mut self, situation: Situation, now: Time) -> bool {
        let Situation { is_outdated, is_urgent, replaced, .. } = situation;
        self.replaced = replaced;
        self.outdated_since = is_outdated.then(|| self.outdated_since.unwrap_or(now));
        self.urgent_since =
            (is_outdated && (is_urgent || replaced.is_none())).then(|| self.urgent_since.unwrap_or(now));

        if self.due().is_none_or(|due| now < due) {
            self.attempt_since = None;
            return false;
        }

        if !situation.are_files_valid || situation.read_since < *self.attempt_since.get_or_insert(now) {
            return false;
        }
        if !situation.are_changes_written {
            self.postpone(now);
        }

        situation.are_changes_written
    }

    pub(super) fn postpone(&mut self, now: Time) {
        self.attempt_since = None;
        self.not_before = now + RETRY_AFTER;
    }

    /// Whether the credentials were revoked right after the last restart. The application may do that whenever it exits.
    pub(super) fn may_be_a_loop(&self) -> bool {
        self.replaced.is_some_and(|replaced| replaced.expires <= replaced.since && replaced.since < self.not_before)
    }

    /// Whether the application's credentials need a warning, because the restart has not come in time.
    pub(super) fn is_late(&self, now: Time) -> bool {
        self.replaced.is_some_and(|replaced| half_time(replaced) <= now)
    }

    pub(super) fn wake_at(&self, last_step: Time) -> Option<Time> {
        [self.due(), self.replaced.map(half_time)].into_iter().flatten().filter(|at| last_step < *at).min()
    }

    fn due(&self) -> Option<Time> {
        let after = |since: Time, longest: Duration| since + (longest / 1_000 * self.wait_part).max(MERGE_TIME);
        let since = self.outdated_since?;
        let for_expiry =
            self.replaced.map(|replaced| after(since, replaced.expires.saturating_sub(since) / EXPIRY_PART));
        let for_change = self.urgent_since.map(|since| after(since, URGENT_WAIT_MAX));
        Some(for_expiry.into_iter().chain(for_change).min()?.max(self.not_before))
    }
}

fn half_time(replaced: Replaced) -> Time {
    replaced.since + replaced.expires.saturating_sub(replaced.since) / 2
}

#[cfg(test)]
mod tests {
    use super::*;

    const CHANGED: Situation = Situation {
        is_outdated: true,
        is_urgent: true,
        replaced: None,
        read_since: Time::MAX,
        are_files_valid: true,
        are_changes_written: true,
    };
    const EXPIRING: Situation =
        Situation { is_urgent: false, replaced: Some(Replaced { since: secs(0), expires: secs(2_400) }), ..CHANGED };

    const fn secs(count: u64) -> Time {
        Duration::from_secs(count)
    }

    /// The second of the exit, if `first` holds for 100 s, and `later` from then on.
    fn exit(seed: u64, first: Situation, later: Situation) -> Option<u64> {
        let mut restart = ContainerRestart::new(Time::ZERO, seed);
        (0..1_000).find(|second| restart.step(if *second < 100 { first } else { later }, secs(*second)))
    }

    #[test]
    fn replicas_spread_over_a_minute_or_a_quarter_of_the_time_left() {
        for (situation, expected) in [(CHANGED, [1, 30, 60]), (EXPIRING, [1, 300, 600])] {
            assert_eq!([0, 500, 999].map(|seed| exit(seed, situation, situation)), expected.map(Some));
        }
    }

    #[test]
    fn changed_password_does_not_wait_for_an_expiry() {
        assert_eq!(exit(500, EXPIRING, Situation { is_urgent: true, ..EXPIRING }), Some(130));
    }

    #[test]
    fn only_a_revocation_right_after_a_restart_may_be_a_loop() {
        for (since, expires, expected) in [(2, 2, true), (2, 20, false), (70, 70, false)] {
            let mut restart = ContainerRestart::new(secs(60), 0);
            let replaced = Some(Replaced { since: secs(since), expires: secs(expires) });
            restart.step(Situation { replaced, ..EXPIRING }, secs(since));
            assert_eq!(restart.may_be_a_loop(), expected);
        }
    }

    #[test]
    fn last_restart_delays_it() {
        let mut restart = ContainerRestart::new(secs(50), 0);
        assert!(!restart.step(CHANGED, secs(0)));
        assert_eq!(restart.wake_at(secs(0)), Some(secs(50)));
    }

    #[test]
    fn exit_needs_a_new_read_and_valid_files_with_all_changes() {
        for (first, expected) in [
            (Situation { read_since: secs(0), ..CHANGED }, 100),
            (Situation { are_files_valid: false, ..CHANGED }, 100),
            (Situation { are_changes_written: false, ..CHANGED }, 101),
        ] {
            assert_eq!(exit(0, first, CHANGED), Some(expected));
            assert_eq!(exit(0, first, Situation { is_outdated: false, ..CHANGED }), None);
        }
    }
}
