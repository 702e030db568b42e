//! Does what ON_CHANGE asks for: a reload, a request for a rollout, or a restart in place.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinError;
use wire::report::Failure;

use super::application::Application;
use super::container_restart::NO_WAIT;
use super::hold::{FIRST_ANSWER_MAX, HOLD_MAX, Hold};
use super::in_place::InPlace;
use super::reload_sender::ReloadSender;
use crate::clock::{Clocks, Time};
use crate::config::OnChange;
use crate::context::Context;
use crate::controller::leader::Accepted;
use crate::exit::ExitError;
use crate::keep::decisions::Machine;
use crate::keep::events::Event;
use crate::keep::health::Health;
use crate::secrets::plan::Usage;
use crate::secrets::write_files::Volumes;

/// While the pod waits for a rollout, a read comes before each repeated report. The new value may be deleted.
const READ_AGAIN_AFTER: Duration = Duration::from_secs(25);

/// This is enough to read all secrets again. Later, the pod may have become ready.
const IN_PLACE_WITHIN: Duration = Duration::from_secs(10);

pub(crate) struct ChangeDriver {
    context: Arc<Context>,
    pub(crate) application: Application,
    hold: Hold,
    mode: Mode,
}

enum Mode {
    OnlyFiles,
    Reload(ReloadSender),
    /// The controller may ask a pod that is not ready to restart in place instead.
    Rollout(Rollout, InPlace),
    InPlace(InPlace),
}

#[derive(Default)]
struct Rollout {
    outdated_since: Option<Time>,
    read_again_at: Option<Time>,
    /// A new pod needs all secrets. So the others are read first, and one that cannot be written blocks the restart.
    is_requested: bool,
    /// Until then, the controller's word holds that the pod should restart in place.
    in_place_until: Time,
}

impl Rollout {
    /// Returns the time since which each secret must have been read.
    fn step(&mut self, is_outdated: bool, has_other_secrets: bool, machine: &Machine, now: Time) -> Option<Time> {
        if !is_outdated {
            *self = Self::default();
            return None;
        }

        let is_first = self.outdated_since.is_none();
        let since = *self.outdated_since.get_or_insert(now);
        let has_read_all = since <= machine.secrets().read_since() || machine.secrets().failed_reads().next().is_some();
        self.is_requested |= has_read_all || !has_other_secrets;

        let due = self.read_again_at.take_if(|at| *at <= now);
        self.read_again_at.get_or_insert(now + READ_AGAIN_AFTER);
        due.or((is_first && !self.is_requested).then_some(now))
    }
}

impl ChangeDriver {
    /// This must come before the first read.
    pub(crate) fn open(context: Arc<Context>, volumes: Option<&Volumes>, seed: u64) -> Result<Self, ExitError> {
        let mode = match &context.config.on_change {
            None => Mode::OnlyFiles,
            Some(OnChange::Reload(url)) => Mode::Reload(ReloadSender::new(url.clone(), context.source_count(), seed)),
            Some(OnChange::Restart) => Mode::Rollout(Rollout::default(), InPlace::open(Arc::clone(&context), NO_WAIT)?),
            Some(OnChange::RestartContainers) => Mode::InPlace(InPlace::open(Arc::clone(&context), seed)?),
        };
        let hold = Hold::new(if matches!(mode, Mode::InPlace(_)) { HOLD_MAX } else { FIRST_ANSWER_MAX });
        Ok(Self { application: Application::open(Arc::clone(&context), volumes)?, context, hold, mode })
    }

    /// Whether a read that starts now must keep new KV values out of the files.
    pub(crate) fn holds_back(&self, now: Time) -> bool {
        let waits_for_restart = match &self.mode {
            Mode::OnlyFiles | Mode::Reload(_) => false,
            Mode::Rollout(..) => true,
            Mode::InPlace(restart) => {
                restart.schedule.attempt_since.is_none() && !restart.is_unsupported() && !restart.has_refused_edit
            }
        };
        waits_for_restart && self.hold.is_active(now)
    }

    pub(crate) fn on_controller_answered(&mut self, answer: Accepted, now: Time) {
        self.hold.answered(answer.is_restart_under_way, now);

        if let Mode::Rollout(rollout, _) = &mut self.mode {
            rollout.in_place_until = if answer.restarts_in_place { now + IN_PLACE_WITHIN } else { Time::ZERO };
        }
    }

    /// Returns events for the machine, or the exit for a restart in place.
    pub(crate) fn step(&mut self, machine: &Machine, volumes: &Volumes, now: Clocks) -> Result<Vec<Event>, ExitError> {
        let usages = self.usages();
        let mut events = Vec::new();
        match &mut self.mode {
            Mode::OnlyFiles => {}
            Mode::Reload(reload) => {
                if reload.step(&self.application, now.boot) {
                    events.extend(
                        (0..usages.len()).filter(|source| usages[*source] == Usage::Updated).map(Event::Reloaded),
                    );
                }
            }
            Mode::Rollout(rollout, restart) => {
                let is_outdated = self.application.is_outdated();
                self.hold.step(is_outdated, now.boot);
                events.extend(rollout.step(is_outdated, usages.len() > 1, machine, now.boot).map(Event::ReadAgain));

                restart.is_wanted = now.boot < rollout.in_place_until;
                restart.step(&self.application, machine, volumes, None, now)?;
                events.extend(restart.schedule.attempt_since.map(Event::ReadAgain));
            }
            Mode::InPlace(restart) => {
                self.hold.step(self.application.has_urgent_change(), now.boot);
                restart.step(&self.application, machine, volumes, machine.health(&usages).replaced, now)?;
                events.extend(restart.schedule.attempt_since.map(Event::ReadAgain));
            }
        }

        // `keep` holds no values, so it must read them again to write them.
        let end_of_hold = self.hold.end().filter(|end| *end <= now.boot && self.application.has_held_back_values());
        events.extend(end_of_hold.map(Event::ReadAgain));
        Ok(events)
    }

    /// Until its restart or reload, the application also keeps the values of files.
    fn usages(&self) -> Vec<Usage> {
        let keeps_files = self.context.restarts_on_change() || self.own_failure() == Some(Failure::Reload);
        let usages = self.context.plan.iter().flat_map(|plan| &plan.usages);
        usages.map(|usage| if *usage == Usage::Updated && keeps_files { Usage::Fixed } else { *usage }).collect()
    }

    pub(crate) fn has_refused_edit(&self) -> bool {
        matches!(&self.mode, Mode::InPlace(restart) if restart.has_refused_edit)
    }

    fn own_failure(&self) -> Option<Failure> {
        match &self.mode {
            Mode::Reload(reload) if reload.schedule.is_failing() => Some(Failure::Reload),
            Mode::InPlace(restart) if restart.is_unsupported() => Some(Failure::NotRestarted),
            _ => None,
        }
    }

    pub(crate) fn health(&self, machine: &Machine, now: Time) -> Health {
        let mut health = machine.health(&self.usages());
        if matches!(&self.mode, Mode::InPlace(restart) if !restart.schedule.is_late(now)) {
            health.replaced = None;
        }
        Health { failure: health.failure.or(self.own_failure()), ..health }
    }

    pub(crate) fn needs_rollout(&self) -> bool {
        matches!(&self.mode, Mode::Rollout(rollout, _) if rollout.is_requested) && self.application.is_outdated()
    }

    pub(crate) fn wake_at(&self, last_step: Time) -> Option<Time> {
        let of_mode = match &self.mode {
            Mode::OnlyFiles => None,
            Mode::Reload(reload) => reload.schedule.wake_at(),
            Mode::Rollout(rollout, restart) => {
                rollout.read_again_at.into_iter().chain(restart.schedule.wake_at(last_step)).min()
            }
            Mode::InPlace(restart) => restart.schedule.wake_at(last_step),
        };
        of_mode.into_iter().chain(self.hold.end().filter(|end| last_step < *end)).min()
    }

    /// Waits for the end of a reload, if one is under way.
    pub(crate) async fn next_answer(&mut self) -> Option<Result<(), JoinError>> {
        let Mode::Reload(reload) = &mut self.mode else { return None };
        reload.next_answer(&mut self.application).await
    }
}
