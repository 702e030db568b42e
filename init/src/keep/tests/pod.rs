//! Runs a scenario: plays the driver, the volume and the kubelet around the machine.

use std::time::Duration;

use super::engines::{Engines, Value};
use super::properties::{Observer, Violation};
use super::reports::Reports;
use super::restarts::Files;
use super::scenario::{Fault, Health, Kind, Scenario, TTL_MIN, When, secs};
use super::secret_properties::SecretObserver;
use super::secret_scenario::SecretFault;
use super::servers::{Route, Servers};
use crate::clock::Time;
use crate::keep::decisions::Machine;
use crate::keep::events::{Action, Event, Exit};
use crate::keep::secrets::schedule::{LeaseId, Outcome, SecretAction, SecretEvent, SourceId, SourceRecord};
use crate::keep::token::{Answer, Record, Request, TokenId};

type Checked = Result<(), Violation>;

const START: Time = secs(10_000);

enum Pending {
    Ask(TokenId, Request, Route),
    Call,
    Revoke(TokenId),
    Read(SourceId, TokenId, Route),
    RenewLease(SourceId, LeaseId, TokenId, Route),
    CheckLease(SourceId, LeaseId, TokenId, Route),
    /// The request hangs until its time limit.
    Timeout(Event),
}

pub(super) struct Pod {
    pub(super) servers: Servers,
    pub(super) engines: Engines,
    pub(super) observer: Observer,
    pub(super) secret_observer: SecretObserver,
    pub(super) reports: Reports,
    pub(super) now: Time,
    /// The token in `vault-token`.
    pub(super) file: Option<TokenId>,
    /// What the files of each source hold.
    pub(super) values: Vec<Value>,
    pub(super) saved_sources: Vec<SourceRecord>,
    pub(super) route: Route,
    /// `None`: `keep` does not run.
    pub(super) machine: Option<Machine>,
    pub(super) saved: Vec<Record>,
    pub(super) files: Files,
    pending: Vec<(Time, Pending)>,
    kill_after_push: bool,
    kill_after_write: bool,
    /// `keep` cannot tell these two faults apart, so a scenario has only one of them.
    had_unknown_token: bool,
}

impl Pod {
    pub(super) fn run(scenario: &Scenario) -> Result<Self, Violation> {
        let mut pod = Self {
            servers: Servers::new(scenario),
            engines: Engines::default(),
            observer: Observer::default(),
            secret_observer: SecretObserver::default(),
            reports: Reports::new(scenario),
            now: START,
            file: None,
            values: Vec::new(),
            saved_sources: Vec::new(),
            route: Route::default(),
            machine: None,
            saved: Vec::new(),
            files: Files::default(),
            pending: Vec::new(),
            kill_after_push: false,
            kill_after_write: false,
            had_unknown_token: false,
        };

        pod.run_init_container();
        pod.start_keep()?;

        for (when, fault) in &scenario.faults {
            pod.run_until(*when)?;
            pod.inject(*fault)?;
        }

        pod.run_until(scenario.end)?;
        pod.check_users(START)?;
        pod.stop()?;
        Ok(pod)
    }

    fn run_init_container(&mut self) {
        let id = self.servers.login(self.now);
        self.write(id);
        self.observer.first = Some(id);

        let interval = self.servers.scenario.settings.refresh_interval;
        let reads = (0..self.servers.scenario.secrets.len()).map(|source| {
            let (value, lifetime) = self.engines.create(&self.servers, source, id, self.now);
            (value, SourceRecord::new(lifetime, self.now, id, interval))
        });

        (self.values, self.saved_sources) = reads.unzip();
        self.servers.tokens[id.0 as usize].uses_left =
            self.servers.scenario.uses.map(|uses| uses - self.values.len() as u32);
        self.reports.init_container_ran(&self.values);
        self.secret_observer.init_container_ran(&self.values, self.now);
    }

    fn write(&mut self, id: TokenId) {
        self.observer.replaced = self.file.or(self.observer.replaced);
        (self.file, self.route) = (Some(id), self.servers.route);
    }

    fn start_keep(&mut self) -> Checked {
        self.start_keep_with(|_| {})
    }

    pub(super) fn start_keep_with(&mut self, prepare: fn(&mut Machine)) -> Checked {
        let scenario = &self.servers.scenario;
        let known = self.file.filter(|id| self.saved.iter().any(|record| record.id == *id));
        let (saved, sources) = (self.saved.clone(), self.saved_sources.clone());
        prepare(self.machine.insert(Machine::new(scenario.settings, saved, known, sources, self.now, scenario.seed)));
        self.observer.keep_started(self.now);
        self.reports.keep_started(self.now);
        self.step(self.file.filter(|_| known.is_none()).map_or(Event::Tick, |id| self.new_token(id)))
    }

    pub(super) fn kill_keep(&mut self) {
        self.machine = None;
        self.secret_observer.keep_ended();
        self.pending.clear();
    }

    fn new_token(&self, id: TokenId) -> Event {
        let (token, is_batch) = (self.servers.token(id), self.servers.scenario.kind == Kind::Batch);
        let (length, expires) = (token.first_lease, token.created + token.first_lease);
        let is_renewable = !is_batch;
        let uses_left = token.uses_left;
        Event::NewToken(Record {
            id,
            length,
            expires,
            is_renewable,
            is_batch,
            is_first: false,
            was_renewed: false,
            uses_left,
        })
    }

    fn inject(&mut self, fault: Fault) -> Checked {
        self.observer.injected(fault, self.now);
        let (ttl, servers) = (self.servers.scenario.ttl, &mut self.servers);
        match fault {
            Fault::Vault(health) => servers.vault = health,
            Fault::Controller(health) => servers.controller = health,
            Fault::Heal => {
                (servers.vault, servers.controller) = (Health::Up, Health::Up);
                (servers.renewals_fail, servers.renewals_untrusted) = (false, false);
                self.engines.fault = None;
            }
            Fault::Secret(SecretFault::KillAfterWrite) => self.kill_after_write = true,
            Fault::Secret(fault) => self.engines.inject(fault, servers, &self.values, self.now),
            Fault::NewCa => servers.route.ca += 1,
            Fault::NewAddress { hangs } => {
                servers.route.address += 1;
                servers.old_address_hangs = hangs;
            }
            Fault::RenewalsFail => servers.renewals_fail = true,
            Fault::RenewalsUntrusted => servers.renewals_untrusted = true,
            Fault::SetTtl(percent) => servers.ttl = secs((ttl * percent / 100).as_secs()).max(TTL_MIN),
            Fault::Permission(has_permission) => servers.has_permission = has_permission,
            Fault::WrongAddress(is_wrong) => servers.binds_wrong_address = is_wrong,
            Fault::RevokeCurrent => self.file.into_iter().for_each(|id| servers.revoke(id, self.now)),
            Fault::Suspend(percent) => {
                // Timers stand still, so requests that were under way take as long as they would have.
                let time = ttl * percent / 100;
                self.now += time;
                self.pending.iter_mut().for_each(|(at, _)| *at += time);
                self.observer.resumed(self.now);
                self.reports.resumed(self.now);
                self.step(Event::Tick)?;
            }
            Fault::Restart(seconds) => {
                self.kill_keep();
                self.now += secs(seconds);
                self.start_keep()?;
            }
            Fault::RestartInPlace(steps) => self.restart_in_place(steps)?,
            Fault::Refresh => {
                self.secret_observer.refreshed(self.now);
                self.step(Event::Refresh)?;
            }
            Fault::KillAfterPush | Fault::RestartAll if std::mem::replace(&mut self.had_unknown_token, true) => {}
            Fault::KillAfterPush => self.kill_after_push = true,
            Fault::RestartAll => {
                self.kill_keep();
                self.run_init_container();
                self.start_keep()?;
            }
        }

        Ok(())
    }

    fn run_until(&mut self, when: When) -> Checked {
        let until = match (when, self.file) {
            (When::After(percent), _) => self.now + self.servers.scenario.ttl * percent / 100,
            (When::In(time), _) => self.now + time,
            (When::BeforeExpiry, Some(id)) => self.servers.token(id).expires.saturating_sub(secs(5)).max(self.now),
            (When::BeforeExpiry, None) => self.now,
        };
        while self.advance(until)? {}
        Ok(())
    }

    /// Handles the next event. Returns false if there is none up to `until`.
    fn advance(&mut self, until: Time) -> Result<bool, Violation> {
        let wake_at = self.machine.as_ref().and_then(Machine::wake_at);
        let next = self.pending.iter().map(|(at, _)| *at).chain(wake_at).min().filter(|at| *at <= until);
        let now = next.unwrap_or(until).max(self.now);
        self.report_until(now)?;
        self.check_time_until(now)?;
        self.check_secrets_until(now)?;
        self.check_uses_until(now)?;
        self.now = now;

        match self.pending.iter().position(|(at, _)| *at <= now) {
            Some(index) => {
                let (_, pending) = self.pending.remove(index);
                self.finish(&pending)?;
            }
            None if next.is_some() => self.step(Event::Tick)?,
            None => {}
        }

        Ok(next.is_some())
    }

    fn finish(&mut self, pending: &Pending) -> Checked {
        // The driver checks such a token and its leases without a use.
        if let Pending::Ask(id, Request::Renew, _) | Pending::Read(_, id, _) | Pending::RenewLease(_, _, id, _) =
            *pending
        {
            self.spend_use(id)?;
        }

        let event = match *pending {
            Pending::Timeout(event) => event,
            Pending::Ask(id, request, route) => Event::Answered(id, self.servers.answer(id, request, route, self.now)),
            Pending::Revoke(id) => {
                let is_revoked = self.servers.outage(self.route).is_none() && self.servers.has_permission;
                if is_revoked {
                    self.servers.revoke(id, self.now);
                }
                Event::RevokeEnded { id, is_revoked }
            }
            Pending::Read(source, token, route) => return self.finish_read(source, token, route),
            Pending::RenewLease(source, lease, token, route) => {
                let answer = self.engines.renew(&self.servers, lease, token, route, self.now);
                Event::Secret(SecretEvent::Renewed(source, lease, answer))
            }
            Pending::CheckLease(source, lease, token, route) => {
                let answer = self.engines.check(&self.servers, lease, token, route, self.now);
                Event::Secret(SecretEvent::Checked(source, lease, answer))
            }
            Pending::Call => match self.servers.call(self.now) {
                Ok(id) => return self.receive_push(id),
                Err(retry_after) => Event::CallEnded { retry_after },
            },
        };
        self.step(event)
    }

    fn finish_read(&mut self, source: SourceId, token: TokenId, route: Route) -> Checked {
        let outcome = match self.engines.read(&self.servers, source, token, route, self.now) {
            Err(answer) => Outcome::Failed(answer),
            Ok((_, lifetime)) if self.engines.fault == Some(SecretFault::VolumeFull) => Outcome::Unwritable(lifetime),
            Ok((value, lifetime)) => {
                self.values[source] = value;
                if std::mem::take(&mut self.kill_after_write) && self.observer.stopped.is_none() {
                    return self.inject(Fault::Restart(0));
                }
                Outcome::Delivered(lifetime)
            }
        };
        self.step(Event::Secret(SecretEvent::Read(source, outcome)))
    }

    fn receive_push(&mut self, id: TokenId) -> Checked {
        self.check_login()?;
        let scenario = &self.servers.scenario;
        if scenario.verifies && scenario.has_preflight && self.servers.token(id).has_wrong_address {
            return self.step(Event::CallUnusable);
        }

        self.write(id);
        if std::mem::take(&mut self.kill_after_push) && self.observer.stopped.is_none() {
            return self.inject(Fault::Restart(0));
        }

        self.step(self.new_token(id))?;
        self.step(Event::CallEnded { retry_after: Duration::ZERO })
    }

    fn step(&mut self, event: Event) -> Checked {
        let Some(machine) = &mut self.machine else { return Ok(()) };
        let actions = machine.step(event, self.now);
        self.check_step(event, &actions)?;
        self.check_secret_step(event, &actions)?;

        for action in actions {
            if self.files.take_step().is_err() {
                self.kill_keep();
                return Ok(());
            }
            self.check_release(&action)?;
            self.perform(action);
        }

        self.report_at(self.now)?;
        self.check_state()?;
        self.check_file()
    }

    fn perform(&mut self, action: Action) {
        let (answer_at, route) = (self.now + self.servers.scenario.latency, self.route);
        let no_answer = Answer::Failed { retry_after: Duration::ZERO };
        let (limit, hangs, pending, timeout) = match action {
            Action::Ask(id, request, limit) => {
                (limit, self.servers.hangs(route), Pending::Ask(id, request, route), Event::Answered(id, no_answer))
            }
            Action::Call(limit) => {
                let hangs = self.servers.controller == Health::Hangs;
                (limit, hangs, Pending::Call, Event::CallEnded { retry_after: Duration::ZERO })
            }
            Action::Revoke(id, limit) => {
                (limit, self.servers.hangs(route), Pending::Revoke(id), Event::RevokeEnded { id, is_revoked: false })
            }
            Action::Secret(SecretAction::Read(source, token, limit)) => {
                let timeout = Event::Secret(SecretEvent::Read(source, Outcome::Failed(no_answer)));
                (limit, self.servers.hangs(route), Pending::Read(source, token, route), timeout)
            }
            Action::Secret(SecretAction::Renew(source, lease, token, limit)) => {
                let timeout = Event::Secret(SecretEvent::Renewed(source, lease, no_answer));
                (limit, self.servers.hangs(route), Pending::RenewLease(source, lease, token, route), timeout)
            }
            Action::Secret(SecretAction::Check(source, lease, token, limit)) => {
                let timeout = Event::Secret(SecretEvent::Checked(source, lease, no_answer));
                (limit, self.servers.hangs(route), Pending::CheckLease(source, lease, token, route), timeout)
            }
            Action::Secret(SecretAction::Save(records)) => return self.saved_sources = records,
            Action::Remove(id, _) => return self.file = self.file.filter(|in_file| *in_file != id),
            Action::Save(records) => return self.saved = records,
            Action::Release(_) | Action::Log(_) | Action::Secret(SecretAction::Revoke(..) | SecretAction::Log(..)) => {
                return;
            }
            Action::Exit(Exit::Stopped | Exit::NoToken) => return self.kill_keep(),
        };

        let is_late = hangs || self.now + limit < answer_at;
        self.pending.push(if is_late { (self.now + limit, Pending::Timeout(timeout)) } else { (answer_at, pending) });
    }

    fn stop(&mut self) -> Checked {
        if self.machine.is_none() {
            return Ok(());
        }

        self.observer.stopped = Some(self.now);
        self.step(Event::Stop)?;

        let until = self.now + secs(2);
        while self.advance(until)? {}
        self.check_end()
    }
}
