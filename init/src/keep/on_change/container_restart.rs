//! When `keep` exits, so that the kubelet restarts all containers of the pod. No I/O, no clock.
//!
//! The application is down until the init container has succeeded. So `keep` first reads the secrets again, and checks the
//! login.

use std::time::Duration;

use crate::clock::Time;
use crate::keep::health::{Health, Replaced};
use crate::keep::report::reporter::MERGE_TIME;
use crate::keep::retry::{Jitter, Retry};
use crate::keep::secrets::schedule::CALL_INTERVAL;

/// Replicas do not coordinate, so each waits a random part of it.
const WAIT_MAX: Duration = Duration::from_secs(60);

/// Between two restarts. The kubelet has no back-off for them.
pub(crate) const INTERVAL_MIN: Duration = Duration::from_secs(60);

/// After the kubelet has restarted only `keep`. More exits would put `keep` into its back-off.
pub(crate) const INTERVAL_AFTER_MISS: Duration = Duration::from_secs(3_600);

/// For the check of the login.
const CHECK_MAX: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, Default)]
pub(crate) struct Situation {
    pub(crate) is_outdated: bool,
    pub(crate) health: Health,
    /// When a call has last brought a token, if the init container may have to call too.
    pub(crate) called: Option<Time>,
    /// The start of the oldest finished read of a secret that does not expire.
    pub(crate) read_since: Time,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// Read the secrets that were last read before this time.
    Read(Time),
    CheckLogin(Duration),
    Exit,
}

pub(crate) struct ContainerRestart {
    not_before: Time,
    /// This pod's part of the wait, in thousandths.
    wait_part: u32,
    situation: Situation,
    outdated_since: Option<Time>,
    /// Of the attempt that is under way.
    started: Option<Time>,
    login_works: bool,
    check: Retry,
    jitter: Jitter,
}

impl ContainerRestart {
    pub(crate) fn new(not_before: Time, seed: u64) -> Self {
        Self {
            not_before,
            wait_part: (seed % 1_000) as u32,
            situation: Situation::default(),
            outdated_since: None,
            started: None,
            login_works: false,
            check: Retry::default(),
            jitter: Jitter(seed),
        }
    }

    pub(crate) fn step(&mut self, situation: Situation, now: Time) -> Option<Step> {
        self.situation = situation;
        self.outdated_since = situation.is_outdated.then(|| self.outdated_since.unwrap_or(now));
        if !situation.is_outdated || situation.health.failure.is_some() {
            self.started = None;
            self.login_works = false;
            return None;
        }
        if self.login_works {
            return Some(Step::Exit);
        }
        if self.due().is_none_or(|due| now < due) {
            return None;
        }
        let started = *self.started.get_or_insert(now);
        if situation.read_since < started {
            return Some(Step::Read(started));
        }
        Some(Step::CheckLogin(self.check.start(now, None, CHECK_MAX)))
    }

    pub(crate) fn on_login_checked(&mut self, works: bool, now: Time) {
        self.login_works = works && self.started.is_some();
        self.started = None;
        if works {
            self.check.succeed();
        } else {
            self.check.fail(now, Duration::ZERO, &mut self.jitter);
        }
    }

    /// Whether the application's credentials need a warning, because the restart has not come in time.
    pub(crate) fn is_late(&self, now: Time) -> bool {
        self.situation.health.replaced.is_some_and(|replaced| half_time(replaced) <= now)
    }

    /// `now`: the time of the last step.
    pub(crate) fn wake_at(&self, now: Time) -> Option<Time> {
        let times = [self.due(), self.situation.health.replaced.map(half_time)];
        times.into_iter().flatten().filter(|at| now < *at).min()
    }

    /// `None` during a check, too.
    fn due(&self) -> Option<Time> {
        let since = self.outdated_since?;
        let Situation { health, called, .. } = self.situation;
        let time_left = health.replaced.map_or(Duration::MAX, |replaced| replaced.expires.saturating_sub(since));
        let wait = WAIT_MAX.min(time_left / 4) / 1_000 * self.wait_part;
        // The controller would refuse an earlier call of the init container.
        let may_call = called.map_or(Time::ZERO, |called| called + CALL_INTERVAL);
        let may_call = health.replaced.map_or(may_call, |replaced| may_call.min(half_time(replaced)));
        Some((since + wait.max(MERGE_TIME)).max(may_call).max(self.not_before).max(self.check.earliest(None)?))
    }
}

fn half_time(replaced: Replaced) -> Time {
    replaced.since + replaced.expires.saturating_sub(replaced.since) / 2
}

#[cfg(test)]
mod tests {
    use wire::report::Failure;

    use super::*;

    const OUTDATED: Situation = Situation {
        is_outdated: true,
        health: Health { failure: None, expiry: None, replaced: None },
        called: None,
        read_since: Time::ZERO,
    };

    fn secs(count: u64) -> Time {
        Duration::from_secs(count)
    }

    /// The second of the first step after a change at 100 s.
    fn start(not_before: u64, seed: u64, situation: Situation) -> u64 {
        let mut restart = ContainerRestart::new(secs(not_before), seed);
        assert_eq!(restart.step(situation, secs(100)), None);
        restart.wake_at(secs(100)).unwrap().as_secs()
    }

    #[test]
    fn wait_is_random_and_ends_well_before_the_expiry() {
        assert_eq!([0, 500, 999].map(|seed| start(0, seed, OUTDATED)), [101, 130, 159]);
        let mut expiring = OUTDATED;
        expiring.health.replaced = Some(Replaced { since: secs(100), expires: secs(140) });
        assert_eq!(start(0, 999, expiring), 109);
        assert_eq!(start(0, 0, Situation { called: Some(secs(99)), ..expiring }), 120);
    }

    #[test]
    fn last_restart_and_last_call_delay_it() {
        assert_eq!(start(150, 0, OUTDATED), 150);
        assert_eq!(start(0, 0, Situation { called: Some(secs(80)), ..OUTDATED }), 140);
    }

    #[test]
    fn exit_needs_a_new_read_and_a_login() {
        let mut restart = ContainerRestart::new(Time::ZERO, 0);
        let read_at = |second| Situation { read_since: secs(second), ..OUTDATED };
        restart.step(OUTDATED, secs(0));
        for (second, works) in [(1, false), (5, true)] {
            assert_eq!(restart.step(OUTDATED, secs(second)), Some(Step::Read(secs(second))));
            assert_eq!(restart.step(read_at(second), secs(second)), Some(Step::CheckLogin(CHECK_MAX)));
            assert_eq!(restart.step(read_at(second), secs(second)), None);
            restart.on_login_checked(works, secs(second));
            assert_eq!(restart.step(read_at(second), secs(second)), works.then_some(Step::Exit));
        }
    }

    #[test]
    fn failure_or_a_value_that_is_changed_back_stops_it() {
        let mut failing = OUTDATED;
        failing.health.failure = Some(Failure::Refused);
        for situation in [failing, Situation { is_outdated: false, ..OUTDATED }] {
            let mut restart = ContainerRestart::new(Time::ZERO, 0);
            restart.step(OUTDATED, secs(0));
            restart.step(Situation { read_since: secs(1), ..OUTDATED }, secs(1));
            restart.step(situation, secs(2));
            restart.on_login_checked(true, secs(3));
            assert_ne!(restart.step(OUTDATED, secs(3)), Some(Step::Exit));
        }
    }
}
