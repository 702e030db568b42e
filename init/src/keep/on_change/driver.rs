//! Reports to the controller, and does what ON_CHANGE asks for: a reload, or a restart.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::{JoinError, JoinSet};
use tokio::time::Instant;
use wire::proof::CALL_PORT;
use wire::report::{Failure, Report};
use wire::warning::Warning;

use super::application::{Application, Observation};
use super::container_restart::{ContainerRestart, INTERVAL_AFTER_MISS, INTERVAL_MIN, Situation, Step};
use super::hold::{FIRST_ANSWER_MAX, HOLD_MAX, Hold};
use super::reload::Reload;
use super::restart_requests;
use crate::clock::{Clocks, Time};
use crate::config::{LoginMethod, OnChange};
use crate::context::Context;
use crate::controller::identity_volume::IdentityVolume;
use crate::controller::leader::{self, LeaderError};
use crate::exit::{Cause, ExitError};
use crate::keep::decisions::Machine;
use crate::keep::events::Event;
use crate::keep::health::Health;
use crate::keep::report::reporter::{ReportAnswer, Reporter, Warnings};
use crate::log;
use crate::secrets::plan::Usage;
use crate::secrets::write_files::Volumes;

/// While the pod waits for a restart, so that a read comes before each repeated report. The new value may be deleted.
const READ_AGAIN_AFTER: Duration = Duration::from_secs(25);

/// How long a warning about a new value is reported. One report may get lost.
const WARN_FOR: Duration = Duration::from_secs(60);

/// What the driver must do for the notifier.
pub(crate) enum Need {
    Event(Event),
    /// With [`Notifier::check_login`], within this time.
    CheckLogin(Duration),
    Exit(ExitError),
}

enum Completed {
    /// Whether a restart is under way.
    Report(Report, Result<bool, LeaderError>),
    /// With the version that the files had at the start of the request.
    Reload(String, Result<(), String>),
    LoginCheck(Result<(), String>),
}

pub(crate) struct Notifier {
    context: Arc<Context>,
    application: Application,
    reporter: Reporter,
    reload: Reload,
    /// The application has accepted a reload, and has the latest files.
    has_reloaded: bool,
    hold: Hold,
    container_restart: Option<ContainerRestart>,
    /// Secrets that were last read before it are read again.
    read_since: Time,
    read_again_at: Option<Time>,
    /// Those that the init container or `keep` has warned of.
    fragile_places: Vec<String>,
    not_encoded_until: Time,
    rolled_back_until: Time,
    requests: JoinSet<Completed>,
    /// The time of the last step.
    now: Time,
    /// A failed report was logged, and none was accepted since.
    has_logged: bool,
}

impl Notifier {
    /// Before the first read.
    pub(crate) fn open(context: Arc<Context>, volumes: Option<&Volumes>, seed: u64) -> Result<Self, ExitError> {
        let application = Application::open(Arc::clone(&context), volumes)?;
        let mut first_wait = FIRST_ANSWER_MAX;
        let mut container_restart = None;
        if matches!(context.config.on_change, Some(OnChange::RestartContainers)) {
            let mut interval = INTERVAL_MIN;
            first_wait = HOLD_MAX;
            if application.has_missed_restart() {
                log::error(
                    "The kubelet has restarted only this container. The node needs Kubernetes 1.36, and this container the \
                     rule RestartAllContainers for exit code 12. Delete the pod, so that it gets the new secrets.",
                );
                interval = INTERVAL_AFTER_MISS;
                first_wait = Duration::ZERO;
            }
            let not_before = restart_requests::after_last_restart(&context, interval, Clocks::read());
            container_restart = Some(ContainerRestart::new(not_before, seed));
        }
        Ok(Self {
            context,
            application,
            reporter: Reporter::new(seed),
            reload: Reload::new(seed),
            has_reloaded: false,
            hold: Hold::new(first_wait),
            container_restart,
            read_since: Time::ZERO,
            read_again_at: None,
            fragile_places: volumes.map(Volumes::fragile_places).unwrap_or_default(),
            not_encoded_until: Time::ZERO,
            rolled_back_until: Time::ZERO,
            requests: JoinSet::new(),
            now: Time::ZERO,
            has_logged: false,
        })
    }

    /// Whether a read that starts now must keep new KV values out of the files.
    pub(crate) fn holds_back(&self, now: Time) -> bool {
        self.context.restarts_on_change() && self.hold.is_active(now)
    }

    /// After each read of a secret, and after each edit of an object.
    pub(crate) fn on_read(&mut self, observation: Option<Observation>, volumes: Option<&Volumes>) {
        self.application.on_read(observation, volumes);
        let places = volumes.map(Volumes::fragile_places).unwrap_or_default();
        for place in places.iter().filter(|place| !self.fragile_places.contains(place)) {
            log::warning(&Warning::NotEncoded.text(place));
            self.not_encoded_until = self.now + WARN_FOR;
        }
        self.fragile_places = places;
    }

    /// Vault has returned an older version of a KV secret than before.
    pub(crate) fn on_rollback(&mut self) {
        self.rolled_back_until = self.now + WARN_FOR;
    }

    /// Starts the requests that are due.
    pub(crate) fn step(&mut self, machine: &Machine, edit_refused: bool, now: Time) -> Vec<Need> {
        self.now = now;
        self.reporter.warnings = Warnings {
            edit_refused,
            not_encoded: now < self.not_encoded_until,
            rolled_back: now < self.rolled_back_until,
        };
        let mut needs = self.step_reload(now);
        let mut health = machine.health(&self.usages());
        if self.context.restarts_on_change() {
            self.step_reads(now);
            needs.extend(self.step_container_restart(machine, health, now));
        }
        if machine.read_since() < self.read_since {
            needs.push(Need::Event(Event::ReadAgain(self.read_since)));
        }
        if self.container_restart.as_ref().is_some_and(|restart| !restart.is_late(now)) {
            health.replaced = None;
        }
        self.step_report(health, now);
        needs
    }

    /// Until its restart or reload, the application also keeps the values of files.
    fn usages(&self) -> Vec<Usage> {
        let keeps_files = self.context.restarts_on_change() || self.reload.is_failing();
        let usages = self.context.plan.iter().flat_map(|plan| &plan.usages);
        usages.map(|usage| if *usage == Usage::Updated && keeps_files { Usage::Fixed } else { *usage }).collect()
    }

    fn step_reload(&mut self, now: Time) -> Vec<Need> {
        let Some(OnChange::Reload(url)) = &self.context.config.on_change else { return Vec::new() };
        if let Some(limit) = self.reload.step(self.application.is_outdated(), now) {
            let posted = url.clone().post(Instant::now() + limit);
            let version = self.application.version().to_owned();
            self.requests.spawn(Box::pin(async move { Completed::Reload(version, posted.await) }));
        }
        if !self.has_reloaded {
            return Vec::new();
        }
        self.has_reloaded = false;
        let updated = self.usages().into_iter().enumerate().filter(|(_, usage)| *usage == Usage::Updated);
        updated.map(|(source, _)| Need::Event(Event::Reloaded(source))).collect()
    }

    fn step_reads(&mut self, now: Time) {
        let is_outdated = self.application.is_outdated();
        self.hold.step(is_outdated, now);
        if !is_outdated {
            self.read_again_at = None;
        } else if self.read_again_at.is_none_or(|at| at <= now) {
            if self.read_again_at.is_some() {
                self.read_since = now;
            }
            self.read_again_at = Some(now + READ_AGAIN_AFTER);
        }
        // `keep` holds no values, so it must read them again to write them.
        if let Some(end) = self.hold.end().filter(|end| *end <= now && self.application.has_held_back_values()) {
            self.read_since = self.read_since.max(end);
        }
    }

    fn step_container_restart(&mut self, machine: &Machine, health: Health, now: Time) -> Option<Need> {
        let may_call = matches!(&self.context.config.login, LoginMethod::AppRole(role) if role.call_after.is_some());
        let situation = Situation {
            is_outdated: self.application.is_outdated(),
            health,
            called: machine.called().filter(|_| may_call),
            read_since: machine.read_since(),
        };
        match self.container_restart.as_mut()?.step(situation, now)? {
            Step::Read(since) => {
                self.read_since = self.read_since.max(since);
                None
            }
            Step::CheckLogin(limit) => Some(Need::CheckLogin(limit)),
            Step::Exit => Some(Need::Exit(self.prepare_exit())),
        }
    }

    /// Without the files, the restarts could become a loop. Their error has another exit code.
    fn prepare_exit(&self) -> ExitError {
        let saved =
            restart_requests::save_restart_time(&self.context).and_then(|()| self.application.announce_restart());
        saved.err().unwrap_or_else(|| ExitError::new(Cause::Restart, "A secret has changed."))
    }

    fn step_report(&mut self, mut health: Health, now: Time) {
        if self.context.identity_volume.is_none() {
            return;
        }
        let own_failure = if self.application.has_missed_restart() {
            Some(Failure::NotRestarted)
        } else {
            self.reload.is_failing().then_some(Failure::Reload)
        };
        health.failure = health.failure.or(own_failure);
        let needs_rollout = matches!(self.context.config.on_change, Some(OnChange::Restart));
        if let Some(report) = self.reporter.step(health, needs_rollout && self.application.is_outdated(), now) {
            let context = Arc::clone(&self.context);
            let sent = async move { Completed::Report(report, leader::report(identity(&context), &report).await) };
            self.requests.spawn(Box::pin(sent));
        }
    }

    /// What the leader knows already. Sending it again changes nothing.
    pub(crate) fn current_report(&self) -> Report {
        self.reporter.report(self.now)
    }

    pub(crate) fn check_login(&mut self, check: impl Future<Output = Result<(), String>> + Send + 'static) {
        self.requests.spawn(Box::pin(async move { Completed::LoginCheck(check.await) }));
    }

    pub(crate) fn wake_at(&self) -> Option<Time> {
        let times = [
            self.reporter.wake_at(self.now),
            self.reload.wake_at(),
            self.read_again_at,
            self.hold.end().filter(|end| self.now < *end),
            self.container_restart.as_ref().and_then(|restart| restart.wake_at(self.now)),
        ];
        times.into_iter().flatten().min()
    }

    /// Waits for the end of a request. `None`: none is under way.
    pub(crate) async fn next_answer(&mut self, clock: fn() -> Time) -> Option<Result<(), JoinError>> {
        Some(self.requests.join_next().await?.map(|completed| match completed {
            Completed::Report(report, result) => self.on_report_finished(&report, result, clock()),
            Completed::Reload(version, result) => self.on_reload_finished(version, result, clock()),
            Completed::LoginCheck(result) => self.on_login_checked(result, clock()),
        }))
    }

    fn on_report_finished(&mut self, report: &Report, result: Result<bool, LeaderError>, now: Time) {
        let (answer, why) = match result {
            Ok(is_under_way) => {
                log::debug("Reported to the controller.");
                self.has_logged = false;
                // After a failure the leader knows of no restart, although a rollout may go on.
                if report.outdated && report.failure.is_none() {
                    self.hold.answered(is_under_way, now);
                }
                return self.reporter.answered(ReportAnswer::Accepted, now);
            }
            Err(LeaderError::ReportsNotSupported) => {
                if report.outdated {
                    self.hold.answered(false, now);
                }
                (ReportAnswer::NotSupported, "it is too old. Upgrade it, for Events and restarts.".to_owned())
            }
            Err(LeaderError::Refused { why, wait }) => (ReportAnswer::Failed { retry_after: wait }, format!("{why}.")),
            Err(LeaderError::Unreachable { causes, remedy }) => {
                (ReportAnswer::Failed { retry_after: Duration::ZERO }, format!("{causes}. {remedy}"))
            }
        };
        if !self.has_logged {
            let host = &identity(&self.context).controller_host;
            log::error(&format!("Cannot report to the controller at {host}:{CALL_PORT}: {why} This is logged once."));
        }
        self.has_logged = true;
        self.reporter.answered(answer, now);
    }

    fn on_reload_finished(&mut self, version: String, result: Result<(), String>, now: Time) {
        self.reload.answered(result.is_ok(), now);
        if let Err(why) = result {
            return log::error(&format!(
                "The application has not reloaded its files: {why}. It must answer a POST to the URL in ON_CHANGE with 2xx. \
                 Trying again."
            ));
        }
        log::debug("The application has reloaded its files.");
        self.application.set_known_version(version);
        self.has_reloaded = !self.application.is_outdated();
    }

    fn on_login_checked(&mut self, result: Result<(), String>, now: Time) {
        if let Some(restart) = &mut self.container_restart {
            restart.on_login_checked(result.is_ok(), now);
        }
        if let Err(why) = result {
            log::error(&format!("The containers are not restarted yet, because the next login may fail. {why}"));
        }
    }
}

fn identity(context: &Context) -> &IdentityVolume {
    context.identity_volume.as_ref().expect("only a pod with this volume reports")
}
