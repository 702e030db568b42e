//! Prepares the exit that `container_restart.rs` asks for.

use std::sync::Arc;
use std::time::Duration;

use super::application::Application;
use super::container_restart::{ContainerRestart, Situation};
use crate::clock::{self, Clocks};
use crate::context::Context;
use crate::exit::{Cause, ExitError};
use crate::files::restart_mark::{self, Mark};
use crate::files::state_files::TERMINATING;
use crate::keep::decisions::Machine;
use crate::keep::health::Replaced;
use crate::secrets::write_files::Volumes;
use crate::{log, variables};

/// The least time between two restarts. The kubelet has no back-off for them.
const INTERVAL_MIN: Duration = Duration::from_secs(60);

/// One exit without a restart may have been a SIGKILL just before it. Two show that the kubelet lacks the rule.
const MISSES_MAX: u32 = 2;

/// More exits on such a kubelet would put `keep` into its back-off.
const INTERVAL_AFTER_MISSES: Duration = Duration::from_secs(3_600);

pub(super) struct InPlace {
    context: Arc<Context>,
    pub(super) schedule: ContainerRestart,
    /// The exits after which the kubelet has restarted only `keep`.
    misses: u32,
    is_terminating: bool,
    /// With rolling restarts, only the controller asks for one in place.
    pub(super) is_wanted: bool,
    /// After an edit of an object, a restarted container would read a reference as text.
    pub(super) has_refused_edit: bool,
}

impl InPlace {
    pub(super) fn open(context: Arc<Context>, seed: u64) -> Result<Self, ExitError> {
        // The kubelet starts no container in a pod that is being deleted, so the hook has run for another reason.
        context.directory.remove(TERMINATING)?;

        let misses = restart_mark::withdraw(&context.directory)?;
        let interval = match misses {
            0 => INTERVAL_MIN,
            1..MISSES_MAX => Duration::ZERO,
            _ => {
                log::error(
                    "The kubelet has restarted only this container. The node needs Kubernetes 1.36, and this container the \
                     rule RestartAllContainers for exit code 12. Delete the pod, so that it gets the new secrets.",
                );
                INTERVAL_AFTER_MISSES
            }
        };

        let not_before = restart_mark::after_last_exit(&context.directory, interval, Clocks::read());
        Ok(Self {
            context,
            schedule: ContainerRestart::new(not_before, seed),
            misses,
            is_terminating: false,
            is_wanted: true,
            has_refused_edit: false,
        })
    }

    pub(super) fn is_unsupported(&self) -> bool {
        self.misses >= MISSES_MAX
    }

    /// The error is the exit for the restart. If the mark cannot be written, it has another exit code.
    pub(super) fn step(
        &mut self,
        application: &Application,
        machine: &Machine,
        volumes: &Volumes,
        replaced: Option<Replaced>,
        now: Clocks,
    ) -> Result<(), ExitError> {
        let valid_until = machine.can_restart_until(now.boot);
        let needs_read =
            machine.secrets().failed_reads().any(|(source, failure)| application.needs_read(source, failure));
        let situation = Situation {
            is_outdated: self.is_wanted && application.is_outdated(),
            is_urgent: application.has_urgent_change(),
            replaced,
            read_since: machine.secrets().read_since(),
            are_files_valid: valid_until.is_some(),
            are_changes_written: !application.has_held_back_values() && !needs_read,
        };

        if !self.schedule.step(situation, now.boot) || self.is_pod_terminating() {
            return Ok(());
        }

        let checked = volumes.plan.check_restart(&variables::get);
        self.has_refused_edit = checked.is_err();
        if let Err(failure) = checked {
            log::error(&format!("A secret has changed, but the containers do not restart. {}", failure.what));
            self.schedule.postpone(now.boot);
            return Ok(());
        }

        let mark = Mark {
            volumes_version: volumes.version(true)?,
            boot_id: clock::boot_id(),
            valid_until: valid_until.unwrap_or_default(),
            exits: self.misses.saturating_add(1),
            needs_login: self.schedule.may_be_a_loop(),
        };

        mark.leave(&self.context.directory, now)?;
        Err(ExitError::new(Cause::Restart, "A secret has changed."))
    }

    /// The kubelet would not start `keep` again, and the application's leases would expire while it drains.
    fn is_pod_terminating(&mut self) -> bool {
        if !self.is_terminating && self.context.config.credentials_path.join(TERMINATING).symlink_metadata().is_ok() {
            log::debug("A secret has changed, but the containers do not restart, because the pod is being deleted.");
            self.is_terminating = true;
        }
        self.is_terminating
    }
}
