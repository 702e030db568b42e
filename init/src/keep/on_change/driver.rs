//! Does what ON_CHANGE asks for: a reload, or a restart.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::{JoinError, JoinSet};
use wire::report::Failure;

use super::application::{Application, Observation};
use super::container_restart::{ContainerRestart, INTERVAL_AFTER_MISS, INTERVAL_MIN, Situation, Step};
use super::hold::{FIRST_ANSWER_MAX, HOLD_MAX, Hold};
use super::reload_sender::ReloadSender;
use super::restart_requests;
use crate::clock::{Clocks, Time};
use crate::config::{LoginMethod, OnChange};
use crate::context::Context;
use crate::exit::{Cause, ExitError};
use crate::keep::decisions::Machine;
use crate::keep::events::Event;
use crate::keep::health::Health;
use crate::log;
use crate::secrets::plan::Usage;
use crate::secrets::write_files::Volumes;

/// While the pod waits for a restart, so that a read comes before each repeated report. The new value may be deleted.
const READ_AGAIN_AFTER: Duration = Duration::from_secs(25);

/// What the driver must do.
pub(crate) enum Need {
    Event(Event),
    /// With [`ChangeDriver::check_login`], within this time.
    CheckLogin(Duration),
    Exit(ExitError),
}

pub(crate) struct ChangeDriver {
    context: Arc<Context>,
    application: Application,
    reload: Option<ReloadSender>,
    hold: Hold,
    container_restart: Option<ContainerRestart>,
    /// Secrets that were last read before it are read again.
    read_since: Time,
    read_again_at: Option<Time>,
    login_checks: JoinSet<Result<(), String>>,
}

impl ChangeDriver {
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
        let reload = match &context.config.on_change {
            Some(OnChange::Reload(url)) => Some(ReloadSender::new(url.clone(), seed)),
            _ => None,
        };
        Ok(Self {
            context,
            application,
            reload,
            hold: Hold::new(first_wait),
            container_restart,
            read_since: Time::ZERO,
            read_again_at: None,
            login_checks: JoinSet::new(),
        })
    }

    /// Whether a read that starts now must keep new KV values out of the files.
    pub(crate) fn holds_back(&self, now: Time) -> bool {
        self.context.restarts_on_change() && self.hold.is_active(now)
    }

    /// After each read of a secret, and after each edit of an object.
    pub(crate) fn on_read(&mut self, observation: Option<Observation>, volumes: Option<&Volumes>) {
        self.application.on_read(observation, volumes);
    }

    pub(crate) fn on_controller_answered(&mut self, is_rolling_out: bool, now: Time) {
        self.hold.answered(is_rolling_out, now);
    }

    /// Starts the requests that are due.
    pub(crate) fn step(&mut self, machine: &Machine, now: Time) -> Vec<Need> {
        let mut needs = self.step_reload(now);
        let health = machine.health(&self.usages());
        if self.context.restarts_on_change() {
            self.step_reads(now);
            needs.extend(self.step_container_restart(machine, health, now));
        }
        if machine.read_since() < self.read_since {
            needs.push(Need::Event(Event::ReadAgain(self.read_since)));
        }
        needs
    }

    /// Until its restart or reload, the application also keeps the values of files.
    fn usages(&self) -> Vec<Usage> {
        let keeps_files = self.context.restarts_on_change() || self.is_reload_failing();
        let usages = self.context.plan.iter().flat_map(|plan| &plan.usages);
        usages.map(|usage| if *usage == Usage::Updated && keeps_files { Usage::Fixed } else { *usage }).collect()
    }

    fn step_reload(&mut self, now: Time) -> Vec<Need> {
        if !self.reload.as_mut().is_some_and(|reload| reload.step(&self.application, now)) {
            return Vec::new();
        }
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

    fn is_reload_failing(&self) -> bool {
        self.reload.as_ref().is_some_and(|reload| reload.schedule.is_failing())
    }

    pub(crate) fn health(&self, machine: &Machine, now: Time) -> Health {
        let mut health = machine.health(&self.usages());
        if self.container_restart.as_ref().is_some_and(|restart| !restart.is_late(now)) {
            health.replaced = None;
        }
        let own_failure = if self.application.has_missed_restart() {
            Some(Failure::NotRestarted)
        } else {
            self.is_reload_failing().then_some(Failure::Reload)
        };
        Health { failure: health.failure.or(own_failure), ..health }
    }

    pub(crate) fn needs_rollout(&self) -> bool {
        matches!(self.context.config.on_change, Some(OnChange::Restart)) && self.application.is_outdated()
    }

    pub(crate) fn check_login(&mut self, check: impl Future<Output = Result<(), String>> + Send + 'static) {
        self.login_checks.spawn(Box::pin(check));
    }

    pub(crate) fn wake_at(&self, last_step: Time) -> Option<Time> {
        let times = [
            self.reload.as_ref().and_then(|reload| reload.schedule.wake_at()),
            self.read_again_at,
            self.hold.end().filter(|end| last_step < *end),
            self.container_restart.as_ref().and_then(|restart| restart.wake_at(last_step)),
        ];
        times.into_iter().flatten().min()
    }

    /// Waits for the end of a request, if one is under way.
    pub(crate) async fn next_answer(&mut self) -> Option<Result<(), JoinError>> {
        if let Some(reload) = &mut self.reload {
            return reload.next_answer(&mut self.application).await;
        }
        Some(self.login_checks.join_next().await?.map(|result| self.on_login_checked(result, Clocks::read().boot)))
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
