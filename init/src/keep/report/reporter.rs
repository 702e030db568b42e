//! When to report to the controller, and what. No I/O, no clock. A healthy pod sends nothing.

use std::time::Duration;

use wire::report::{Failure, REPEAT_INTERVAL, Report};

use crate::clock::Time;
use crate::controller::leader::REPORT_MAX;
use crate::keep::health::Health;
use crate::keep::retry::{Jitter, Retry};

/// Changes that `keep` notices within this time become one report, or one reload.
pub(crate) const MERGE_TIME: Duration = Duration::from_secs(1);

/// A script may write several secrets in a row, and the application must not start with a part of them. One secret
/// changes in one write.
pub(crate) fn merge_time(secrets: usize) -> Duration {
    if secrets > 1 { MERGE_TIME } else { Duration::ZERO }
}

/// A shorter failure is not reported: the third try of a request comes within it.
pub(crate) const FAILURE_MIN: Duration = Duration::from_secs(5);

/// The shortest time between two equal reports. A restart is urgent if the credentials expire soon.
const REPEAT_MIN: Duration = Duration::from_secs(2);

/// The leader answers the first report of a change before it has read the workload. The second answer is the real one.
const SECOND_REPORT_AFTER: Duration = Duration::from_secs(5);

/// How long an expired variable is reported. The application may have needed it only at its start.
const EXPIRED_VARIABLE_MAX: Duration = Duration::from_secs(300);

/// The controller has long forgotten a report by then, so its end needs no report.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(600);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReportAnswer {
    Accepted,
    Failed { retry_after: Duration },
}

/// A report without its times, which change each second.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct Conditions {
    outdated: bool,
    failure: Option<Failure>,
    expires: bool,
    replaced_expires: bool,
    warnings: Report,
}

impl Conditions {
    fn has_trouble(self) -> bool {
        self.failure.is_some() || self.expires
    }

    fn asks_for_restart(self) -> bool {
        self.outdated && self.failure.is_none()
    }
}

pub(crate) struct Reporter {
    /// The next step adds these. They need an Event, but must not stop a restart.
    pub(crate) warnings: Report,
    /// Before the first request for a restart.
    merge_time: Duration,
    health: Health,
    failing_since: Option<Time>,
    /// What holds since the last step.
    current: Conditions,
    /// What the leader knows.
    accepted: Conditions,
    accepted_at: Time,
    differs_since: Option<Time>,
    repeat_at: Time,
    /// Of the request that is under way, or was last.
    sent: Conditions,
    /// Until then, the leader may have a request for a restart whose answer has not arrived.
    unanswered_until: Time,
    retry: Retry,
    jitter: Jitter,
}

impl Reporter {
    pub(crate) fn new(merge_time: Duration, seed: u64) -> Self {
        Self {
            warnings: Report::default(),
            merge_time,
            health: Health::default(),
            failing_since: None,
            current: Conditions::default(),
            accepted: Conditions::default(),
            accepted_at: Time::ZERO,
            differs_since: None,
            repeat_at: Time::ZERO,
            sent: Conditions::default(),
            unanswered_until: Time::ZERO,
            retry: Retry::default(),
            jitter: Jitter(seed),
        }
    }

    /// Returns the report to send now. `outdated`: the pod has asked for restarts, and its values have changed.
    pub(crate) fn step(&mut self, health: Health, outdated: bool, now: Time) -> Option<Report> {
        self.health = health;
        self.failing_since = health.failure.map(|_| self.failing_since.unwrap_or(now));
        // Any failure must stop a restart.
        let has_lasted = outdated || self.failing_since.is_some_and(|since| since + FAILURE_MIN <= now);
        let previous = self.current;
        self.current = Conditions {
            outdated,
            failure: health.failure.filter(|_| has_lasted),
            expires: health.expiry.is_some_and(|expiry| expiry.warn_from <= now),
            replaced_expires: self.variable_warning_ends().is_some_and(|end| outdated || now < end),
            warnings: self.warnings,
        };

        // Until it hears of this, the leader may restart the workload.
        if previous.asks_for_restart() && !self.current.asks_for_restart() {
            self.retry.reset_back_off();
        }

        if self.accepted_at + FORGOTTEN_AFTER <= now {
            self.accepted = Conditions::default();
        }

        let has_asked = now < self.unanswered_until || self.accepted.asks_for_restart();
        let must_withdraw = has_asked && !self.current.asks_for_restart();

        let differs = must_withdraw || self.current != self.accepted;
        self.differs_since = differs.then(|| self.differs_since.unwrap_or(now));
        if self.send_at().is_none_or(|at| now < at) {
            return None;
        }

        self.retry.start(now, None, REPORT_MAX);
        self.sent = self.current;
        if self.sent.asks_for_restart() {
            self.unanswered_until = now + FORGOTTEN_AFTER;
        }
        Some(self.report(now))
    }

    pub(crate) fn answered(&mut self, answer: ReportAnswer, now: Time) {
        match answer {
            ReportAnswer::Accepted => {
                self.retry.succeed();
                let is_first = self.sent.outdated && !self.accepted.outdated;
                let wait_max = if is_first { SECOND_REPORT_AFTER } else { REPEAT_INTERVAL };

                self.accepted = self.sent;
                self.accepted_at = now;
                self.unanswered_until = Time::ZERO;
                self.differs_since = None;

                let left = self.restart_needed_by().and_then(|expires| expires.checked_sub(now));
                let wait = left.map_or(wait_max, |left| (left / 4).clamp(REPEAT_MIN, wait_max));
                self.repeat_at = now + self.jitter.apply(wait);
            }
            ReportAnswer::Failed { retry_after } => self.retry.fail(now, retry_after, &mut self.jitter),
        }
    }

    /// When the reporter needs a step, unless the health changes first. `now`: the time of the last step.
    pub(crate) fn wake_at(&self, now: Time) -> Option<Time> {
        let changes = [
            self.failing_since.map(|since| since + FAILURE_MIN),
            self.health.expiry.map(|expiry| expiry.warn_from),
            self.variable_warning_ends(),
        ];
        changes.into_iter().flatten().filter(|at| now < *at).chain(self.send_at()).min()
    }

    fn send_at(&self) -> Option<Time> {
        let due = match self.differs_since {
            Some(since) if self.current.asks_for_restart() && !self.accepted.outdated => since + self.merge_time,
            Some(since) => since + MERGE_TIME,
            None if self.current == Conditions::default() => return None,
            None => self.repeat_at,
        };

        Some(due.max(self.retry.earliest(self.restart_needed_by())?))
    }

    fn restart_needed_by(&self) -> Option<Time> {
        self.health.replaced.filter(|_| self.current.outdated).map(|replaced| replaced.expires)
    }

    fn variable_warning_ends(&self) -> Option<Time> {
        self.health.replaced.map(|replaced| replaced.expires.max(replaced.since) + EXPIRED_VARIABLE_MAX)
    }

    fn report(&self, now: Time) -> Report {
        let seconds_until = |at: Time| u32::try_from(at.saturating_sub(now).as_secs()).unwrap_or(u32::MAX);
        let Health { expiry, replaced, .. } = self.health;

        Report {
            outdated: self.current.outdated,
            failure: self.current.failure,
            expires_in: expiry.filter(|_| self.current.expires).map(|expiry| seconds_until(expiry.at)),
            replaced_expires_in: replaced
                .filter(|_| self.current.replaced_expires)
                .map(|replaced| seconds_until(replaced.expires)),
            recovered: self.accepted.has_trouble() && !self.current.has_trouble(),
            ..self.current.warnings
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::keep::health::{Expiry, Replaced};

    const HEALTHY: Health = Health { failure: None, expiry: None, replaced: None };
    const SEALED: Health = Health { failure: Some(Failure::VaultUnavailable), ..HEALTHY };

    fn secs(count: u64) -> Time {
        Duration::from_secs(count)
    }

    /// The reports from the second `from` until before `to`, each with its second.
    fn run(
        reporter: &mut Reporter,
        state: (Health, bool),
        from: u64,
        to: u64,
        answer: ReportAnswer,
    ) -> Vec<(u64, String)> {
        let (health, outdated) = state;
        let mut reports = Vec::new();
        let mut next = Some(secs(from));
        while let Some(now) = next.filter(|now| *now < secs(to)) {
            if let Some(report) = reporter.step(health, outdated, now) {
                reports.push((now.as_secs(), report.query()));
                reporter.answered(answer, now);
            }
            next = reporter.wake_at(now);
        }

        reports
    }

    #[test]
    fn short_failure_is_not_reported() {
        let reporter = &mut Reporter::new(MERGE_TIME, 1);
        assert_eq!(run(reporter, (SEALED, false), 0, 5, ReportAnswer::Accepted), []);
        assert_eq!(run(reporter, (HEALTHY, false), 5, 9_000, ReportAnswer::Accepted), []);
    }

    #[test]
    fn failure_repeats_and_its_end_is_reported_once() {
        let reporter = &mut Reporter::new(MERGE_TIME, 1);
        let reports = run(reporter, (SEALED, false), 0, 100, ReportAnswer::Accepted);
        assert_eq!((reports.len(), &reports[0]), (4, &(6, "failure=vault-unavailable".to_owned())));
        assert_eq!(
            run(reporter, (HEALTHY, false), 100, 9_000, ReportAnswer::Accepted),
            [(101, "recovered".to_owned())]
        );
    }

    #[test]
    fn any_failure_is_part_of_a_request_to_restart() {
        let reports = run(&mut Reporter::new(MERGE_TIME, 1), (SEALED, true), 0, 2, ReportAnswer::Accepted);
        assert_eq!(reports, [(1, "outdated&failure=vault-unavailable".to_owned())]);
    }

    #[test]
    fn only_a_pod_with_several_secrets_waits_for_more_changes() {
        for (secrets, second) in [(1, 0), (2, 1)] {
            let reporter = &mut Reporter::new(merge_time(secrets), 1);

            assert_eq!(run(reporter, (HEALTHY, true), 0, 2, ReportAnswer::Accepted), [(second, "outdated".into())]);
        }
    }

    #[test]
    fn withdrawal_of_a_restart_does_not_wait_for_the_back_off() {
        let refused = ReportAnswer::Failed { retry_after: Duration::ZERO };

        for withdrawn in [(HEALTHY, false), (SEALED, true)] {
            let reporter = &mut Reporter::new(MERGE_TIME, 1);
            run(reporter, (HEALTHY, true), 0, 2, ReportAnswer::Accepted);
            run(reporter, (HEALTHY, true), 2, 80, refused);

            assert_eq!(run(reporter, withdrawn, 80, 82, ReportAnswer::Accepted).len(), 1);
        }
    }

    #[test]
    fn request_without_an_answer_is_withdrawn() {
        let failed = ReportAnswer::Failed { retry_after: Duration::ZERO };

        for before in [(HEALTHY, false), (SEALED, true)] {
            let reporter = &mut Reporter::new(MERGE_TIME, 1);
            run(reporter, before, 0, 10, ReportAnswer::Accepted);
            run(reporter, (HEALTHY, true), 10, 12, failed);

            assert_eq!(run(reporter, before, 12, 20, ReportAnswer::Accepted).len(), 1);
        }
    }

    #[test]
    fn withdrawal_ends_when_the_leader_has_forgotten_the_request() {
        let failed = ReportAnswer::Failed { retry_after: Duration::ZERO };
        let reporter = &mut Reporter::new(MERGE_TIME, 1);
        run(reporter, (HEALTHY, true), 1_000, 1_002, failed);

        assert!(run(reporter, (HEALTHY, false), 1_002, 1_602, failed).len() > 1);
        assert_eq!(run(reporter, (HEALTHY, false), 1_602, 9_000, failed), []);
    }

    #[test]
    fn expiry_is_reported_from_its_warning() {
        let health = Health { expiry: Some(Expiry { warn_from: secs(80), at: secs(100) }), ..HEALTHY };
        assert_eq!(
            run(&mut Reporter::new(MERGE_TIME, 1), (health, false), 0, 90, ReportAnswer::Accepted),
            [(81, "expires-in=19".into())]
        );
    }

    #[test]
    fn expired_variable_is_reported_for_five_minutes() {
        let health = Health { replaced: Some(Replaced { expires: secs(100), since: secs(0) }), ..HEALTHY };
        let reports = run(&mut Reporter::new(MERGE_TIME, 1), (health, false), 0, 9_000, ReportAnswer::Accepted);
        assert_eq!(reports[0], (1, "replaced-expires-in=99".to_owned()));
        assert_eq!(reports.last(), Some(&(401, String::new())));
    }

    #[test]
    fn urgent_restart_is_requested_more_often() {
        let health = Health { replaced: Some(Replaced { expires: secs(20), since: secs(0) }), ..HEALTHY };
        assert!(run(&mut Reporter::new(MERGE_TIME, 1), (health, true), 0, 20, ReportAnswer::Accepted).len() >= 6);
    }
}
