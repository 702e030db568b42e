//! A restart in place, with the real code of the mark. A process may be killed before any write and any action.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

use proptest::collection::vec;
use proptest::prelude::*;

use super::engines::Value;
use super::pod::Pod;
use super::properties::{Property, Violation};
use super::scenario::{Fault, Scenario, When};
use super::secret_scenario::{SecretFault, any_faults};
use crate::clock::{Clocks, Time};
use crate::exit::{Cause, ExitError};
use crate::files::restart_mark::{self, Mark, OwnFiles};
use crate::files::state_files::KNOWN_VERSION;
use crate::keep::decisions::Machine;
use crate::keep::events::Action;
use crate::keep::secrets::schedule::SecretAction;
use crate::keep::token::TokenId;

type Checked = Result<(), Violation>;

const BOOT: &str = "boot";

/// Most restarts have fewer steps, so some see no kill.
const STEPS_MAX: u32 = 18;

#[derive(Default)]
pub(super) struct Files {
    contents: RefCell<BTreeMap<String, Vec<u8>>>,
    steps_until_kill: Cell<Option<u32>>,
}

impl Files {
    /// Fails once, when the process is killed.
    pub(super) fn take_step(&self) -> Result<(), ExitError> {
        let left = self.steps_until_kill.get();
        self.steps_until_kill.set(left.and_then(|left| left.checked_sub(1)));
        if left == Some(0) { Err(ExitError::new(Cause::Terminated, "")) } else { Ok(()) }
    }
}

impl OwnFiles for Files {
    fn load(&self, name: &str) -> Option<Vec<u8>> {
        self.contents.borrow().get(name).cloned()
    }

    fn store(&self, name: &str, content: &[u8]) -> Result<(), ExitError> {
        self.take_step().map(|()| drop(self.contents.borrow_mut().insert(name.to_owned(), content.to_vec())))
    }

    fn delete(&self, name: &str) -> Result<(), ExitError> {
        self.take_step().map(|()| drop(self.contents.borrow_mut().remove(name)))
    }
}

/// The scenarios with any faults, and with restarts, changes and refreshes in between.
pub(super) fn scenarios() -> impl Strategy<Value = Scenario> {
    let fault = prop_oneof![
        3 => (0..STEPS_MAX).prop_map(Fault::RestartInPlace),
        1 => Just(Fault::Secret(SecretFault::Put)),
        2 => Just(Fault::Refresh),
    ];

    (any_faults(), vec((0..9_usize, 0..100_u32, fault), 1..6)).prop_map(|(mut scenario, faults)| {
        for (index, after, fault) in faults {
            scenario.faults.insert(index.min(scenario.faults.len()), (When::After(after), fault));
        }
        scenario
    })
}

impl Pod {
    pub(super) fn restart_in_place(&mut self, steps_until_kill: u32) -> Checked {
        let Some(valid_until) = self.machine.as_ref().and_then(|machine| machine.can_restart_until(self.now)) else {
            return Ok(());
        };

        self.files.store(KNOWN_VERSION, b"outdated").unwrap();
        self.files.steps_until_kill.set(Some(steps_until_kill));

        let has_exited = self.exit_with_mark(valid_until).is_ok();
        self.kill_keep();

        if has_exited {
            self.run_short_init_container()?;
        }

        while !self.start_after_exit(has_exited)? {
            self.kill_keep();
        }

        self.files.steps_until_kill.set(None);
        self.ensure(self.valid_mark().is_none(), Property::Restart, "the mark outlives the start of `keep`")?;
        if has_exited { self.check_only_files_are_kept() } else { Ok(()) }
    }

    fn exit_with_mark(&self, valid_until: Time) -> Result<(), ExitError> {
        let volumes_version = format!("{:?}", self.values);
        let mark = Mark { volumes_version, boot_id: BOOT.to_owned(), valid_until, exits: 1, needs_login: false };
        mark.leave(&self.files, Clocks { boot: self.now, wall: self.now })?;
        self.files.take_step()
    }

    fn valid_mark(&self) -> Option<Mark> {
        Mark::read(&self.files).filter(|mark| mark.is_valid(&format!("{:?}", self.values), BOOT, self.now))
    }

    fn run_short_init_container(&mut self) -> Checked {
        loop {
            let mark = self.valid_mark().filter(|_| self.file.is_some());
            self.ensure(mark.is_some(), Property::Restart, "the init container needs a login")?;
            if mark.unwrap().consume(&self.files).and_then(|()| self.files.take_step()).is_ok() {
                break;
            }
        }

        self.observer.first = self.file;
        self.observer.replaced = None;

        let unused: Vec<_> =
            (0..self.servers.tokens.len() as u32).map(TokenId).filter(|id| !self.is_in_use(*id)).collect();
        self.observer.given_up.extend(unused);
        self.secret_observer.containers_restarted(&self.values);
        self.reports.init_container_ran(&self.values);
        Ok(())
    }

    /// The steps are those of `driver.rs`. Returns false if `keep` is killed among them.
    fn start_after_exit(&mut self, has_restarted: bool) -> Result<bool, Violation> {
        let releases = restart_mark::has_init_container_run(&self.files);
        let Ok(misses) = restart_mark::withdraw(&self.files) else { return Ok(false) };
        let is_right = releases == has_restarted && (misses == 0 || !has_restarted);
        self.ensure(is_right, Property::Restart, "`keep` is wrong about the restart")?;
        self.start_keep_with(if releases { Machine::release_unused } else { |_| {} })?;
        Ok(self.machine.is_some() && self.files.store(KNOWN_VERSION, b"saved").is_ok())
    }

    fn is_in_use(&self, token: TokenId) -> bool {
        let is_owner = |value: &Value| matches!(value, Value::Lease(id) if self.engines.lease(*id).owner == token);
        self.file == Some(token) || self.values.iter().any(is_owner)
    }

    pub(super) fn check_release(&self, action: &Action) -> Checked {
        let is_in_use = match *action {
            Action::Release(token) => self.is_in_use(token),
            Action::Secret(SecretAction::Revoke(source, lease, _)) => self.values[source] == Value::Lease(lease),
            _ => return Ok(()),
        };
        self.ensure(!is_in_use && self.servers.scenario.settings.revokes, Property::Restart, "a revocation is wrong")
    }

    fn check_only_files_are_kept(&self) -> Checked {
        let has_old_lease =
            self.saved_sources.iter().any(|source| !source.replaced.is_empty() || source.first_replaced.is_some());
        let has_old_token = self.saved.iter().any(|record| !self.is_in_use(record.id));
        self.ensure(!has_old_lease && !has_old_token, Property::Restart, "`keep` renews what no container holds")
    }
}
