//! Runs the reporter beside the machine, as in a pod that asks for restarts. The controller accepts each report.

use std::time::Duration;

use wire::report::{REPEAT_INTERVAL, Report};

use super::engines::Value;
use super::pod::Pod;
use super::properties::{Property, Violation};
use super::scenario::{Scenario, secs};
use crate::clock::Time;
use crate::keep::report::reporter::{MERGE_TIME, ReportAnswer, Reporter, merge_time};
use crate::keep::retry::GAP;
use crate::secrets::plan::Usage;

/// From a change until its report, if the last one has just been sent.
const DELAY_MAX: Duration = MERGE_TIME.saturating_add(GAP);

pub(super) struct Reports {
    reporter: Reporter,
    /// What the application has started with.
    first_values: Vec<Value>,
    /// Since when `keep` can know that the files have other values.
    outdated_since: Option<Time>,
    last: Option<(Time, Report)>,
    /// When `keep` has started or resumed.
    running_since: Time,
    stepped: Time,
    is_without_faults: bool,
}

impl Reports {
    pub(super) fn new(scenario: &Scenario) -> Self {
        Self {
            reporter: Reporter::new(merge_time(scenario.secrets.len()), scenario.seed),
            first_values: Vec::new(),
            outdated_since: None,
            last: None,
            running_since: Time::ZERO,
            stepped: Time::ZERO,
            is_without_faults: scenario.is_tolerable && scenario.faults.is_empty(),
        }
    }

    pub(super) fn init_container_ran(&mut self, values: &[Value]) {
        self.first_values = values.to_vec();
    }

    pub(super) fn keep_started(&mut self, now: Time) {
        self.reporter = Reporter::new(merge_time(self.first_values.len()), now.as_secs());
        self.last = None;
        self.resumed(now);
    }

    pub(super) fn resumed(&mut self, now: Time) {
        self.outdated_since = None;
        self.running_since = now;
        self.stepped = now;
    }
}

impl Pod {
    /// Gives the reporter its ticks until the machine's next event.
    pub(super) fn report_until(&mut self, until: Time) -> Result<(), Violation> {
        while self.is_reporting()
            && let Some(at) = self.reports.reporter.wake_at(self.reports.stepped).filter(|at| *at < until)
        {
            self.report_at(at.max(self.reports.stepped))?;
        }
        if self.is_reporting() { self.check_reported(until) } else { Ok(()) }
    }

    pub(super) fn report_at(&mut self, now: Time) -> Result<(), Violation> {
        let Some(machine) = self.machine.as_ref().filter(|_| self.is_reporting()) else { return Ok(()) };
        let health = machine.health(&vec![Usage::Fixed; self.values.len()]);
        let reports = &mut self.reports;
        let is_outdated = self.values != reports.first_values || reports.outdated_since.is_some();
        reports.outdated_since = is_outdated.then(|| reports.outdated_since.unwrap_or(now));
        reports.stepped = now;

        let Some(report) = reports.reporter.step(health, is_outdated, now) else { return Ok(()) };
        reports.reporter.answered(ReportAnswer::Accepted, now);

        let previous = reports.last.replace((now, report));
        let is_false_alarm = reports.is_without_faults && (report.failure.is_some() || report.expires_in.is_some());
        self.ensure(
            previous.is_none_or(|(at, _)| at + GAP <= now),
            Property::Reports,
            "reports follow each other too fast",
        )?;

        self.ensure(!is_false_alarm, Property::Reports, "a pod without faults reports one")
    }

    fn is_reporting(&self) -> bool {
        self.machine.is_some() && self.observer.stopped.is_none()
    }

    fn check_reported(&self, now: Time) -> Result<(), Violation> {
        let reports = &self.reports;
        let recent = reports.last.filter(|(at, _)| now <= *at + REPEAT_INTERVAL + DELAY_MAX).map(|(_, report)| report);
        if reports.outdated_since.is_some_and(|since| since + DELAY_MAX < now) {
            self.ensure(recent.is_some_and(|report| report.outdated), Property::Reports, "a change is not reported")?;
        }

        // `keep` cannot know of a revocation at once, so this takes only what `ready` knows too.
        let expired = self.saved_sources.iter().filter_map(|source| source.valid_until).min();
        if expired.is_some_and(|at| at.max(reports.running_since).max(self.now) + secs(2) < now) {
            self.ensure(
                recent.is_some_and(|report| report.expires_in.is_some()),
                Property::Reports,
                "an expiry is not reported",
            )?;
        }

        Ok(())
    }
}
