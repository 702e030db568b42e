//! What must hold for secrets. The checks use the truth of the servers, not the state of the machine.

use std::time::Duration;

use super::engines::Value;
use super::pod::Pod;
use super::properties::{BACK_OFF, Property, Violation, WINDOW};
use super::scenario::{Fault, Health, Kind, secs};
use super::secret_scenario::{Secret, SecretFault, TOLERABLE_TTL};
use crate::clock::Time;
use crate::keep::events::{Action, Event};
use crate::keep::secrets::schedule::{LeaseId, Outcome, SecretAction, SecretEvent, SecretNotice, SourceId};
use crate::keep::token::{Answer, TokenId};
use crate::secrets::read_vault::lifetime::Lifetime;

type Checked = Result<(), Violation>;

/// Vault rounds to seconds, and `keep` counts from its request.
const ROUNDING: Duration = secs(2);

/// The reads of one source.
#[derive(Default)]
struct Reads {
    /// The leases that `keep` knows, the oldest first.
    leases: Vec<LeaseId>,
    started: Option<Time>,
    is_running: bool,
    /// `keep` was killed during a read, so it cannot know what the files hold.
    was_interrupted: bool,
    interruptions: usize,
    /// The start of the last read that Vault has decided.
    decided: Time,
    /// From `Retry-After`.
    asked_until: Time,
    unwritable: Option<Time>,
    /// A user has asked for a refresh then, and Vault has decided no read since.
    refreshed: Option<Time>,
}

#[derive(Default)]
pub(super) struct SecretObserver {
    sources: Vec<Reads>,
    pub(super) notices: Vec<SecretNotice>,
}

impl SecretObserver {
    pub(super) fn init_container_ran(&mut self, values: &[Value], now: Time) {
        let reads = |value: &Value| {
            let leases = if let Value::Lease(id) = value { vec![*id] } else { Vec::new() };
            Reads { leases, decided: now, ..Reads::default() }
        };
        self.sources = values.iter().map(reads).collect();
    }

    pub(super) fn containers_restarted(&mut self, values: &[Value]) {
        for (reads, value) in self.sources.iter_mut().zip(values) {
            reads.leases.retain(|id| Value::Lease(*id) == *value);
        }
    }

    pub(super) fn refreshed(&mut self, now: Time) {
        self.sources.iter_mut().for_each(|reads| reads.refreshed = Some(now));
    }

    pub(super) fn keep_ended(&mut self) {
        for reads in &mut self.sources {
            reads.interruptions += usize::from(reads.is_running);
            reads.was_interrupted |= std::mem::take(&mut reads.is_running);
            reads.refreshed = None;
            // Each start shortens the wait by its jitter.
            (reads.started, reads.unwritable, reads.decided) = (None, None, Time::ZERO);
        }
    }

    fn observe(&mut self, event: SecretEvent, now: Time) {
        let SecretEvent::Read(source, outcome) = event else { return };
        let reads = &mut self.sources[source];
        reads.is_running = false;

        match outcome {
            Outcome::Failed(Answer::Failed { retry_after }) => reads.asked_until = now + retry_after,
            Outcome::Failed(Answer::Untrusted | Answer::Unknown) => {}
            _ => reads.decided = reads.started.unwrap_or_default(),
        }

        reads.refreshed = reads.refreshed.filter(|at| reads.decided < *at);
        match outcome {
            Outcome::Delivered(Lifetime::Lease { id, .. }) => {
                reads.leases.push(id);
                reads.was_interrupted = false;
            }
            Outcome::Unwritable(_) => reads.unwritable = Some(now),
            _ => {}
        }
    }
}

impl Pod {
    fn end_of(&self, value: Value) -> Time {
        self.engines.end(&self.servers, value)
    }

    /// The TTL of the lease or of its token, whichever is shorter.
    fn ttl_of(&self, id: LeaseId) -> Duration {
        let lease = self.engines.lease(id);
        lease.ttl.min(self.servers.token(lease.owner).full_lease)
    }

    fn was_revoked(&self, id: LeaseId) -> bool {
        let lease = self.engines.lease(id);
        lease.is_revoked || self.servers.token(lease.owner).is_revoked
    }

    /// No renewal takes the token beyond this time.
    fn max_expires(&self, id: TokenId) -> Time {
        let (scenario, token) = (&self.servers.scenario, self.servers.token(id));
        match scenario.kind {
            Kind::Periodic => Time::MAX,
            Kind::MaxTtl(percent) => token.created + scenario.ttl * percent / 100,
            Kind::Batch => token.expires,
        }
    }

    /// Whether a read would update the files, if `keep` had a token and the right address.
    fn may_read(&self) -> bool {
        use SecretFault::{DatabaseDown, Deleted, VolumeFull};
        self.servers.outage(self.servers.route).is_none()
            && !matches!(self.engines.fault, Some(Deleted | DatabaseDown | VolumeFull))
    }

    /// Since when `keep` has a token that works until `until`, and the right address.
    fn has_token_since(&self, until: Time) -> Option<Time> {
        let id = self.file.filter(|id| self.servers.works(*id, until) && self.route == self.servers.route)?;
        Some(self.servers.token(id).created.max(self.observer.changed))
    }

    /// Whether new credentials are due, and would not last with this token.
    pub(super) fn lease_needs_token(&self, id: TokenId) -> bool {
        let token = self.servers.token(id);
        let is_ending = token.expires < self.now + token.full_lease * 2 / 3 + 2 * ROUNDING;
        !self.values.is_empty() && is_ending && !self.may_renew(id, self.now + token.full_lease)
    }

    /// Whether half of the time that a secret had at `since` has passed.
    pub(super) fn is_secret_urgent(&self, since: Time) -> bool {
        let mut ends = self.saved_sources.iter().filter_map(|record| record.valid_until);
        ends.any(|end| end + since <= 2 * self.now + ROUNDING)
    }

    /// Nothing happens until `until`.
    pub(super) fn check_secrets_until(&self, until: Time) -> Checked {
        if self.machine.is_none() || self.observer.stopped.is_some() {
            return Ok(());
        }

        for (source, value) in self.values.iter().enumerate() {
            let end = self.end_of(*value);
            if self.servers.scenario.is_tolerable && matches!(value, Value::Lease(_)) {
                self.ensure(until < end, Property::ValidSecret, "the secret in the files has expired")?;
                let is_ready = self.saved_sources[source].valid_until > Some(until);
                self.ensure(is_ready, Property::SecretReady, "`ready` fails with a working secret")?;
            }

            if end <= until {
                self.check_replacement(source, end, until)?;
                self.check_recovery(source, end, until)?;
            }

            let leases = &self.secret_observer.sources[source].leases;
            for id in leases.iter().rev().take(4).chain(leases.first()) {
                self.check_renewals(*id, until)?;
            }
        }

        Ok(())
    }

    /// Credentials must not expire if nothing has changed for half of their TTL, and `keep` could get new ones.
    fn check_replacement(&self, source: SourceId, end: Time, until: Time) -> Checked {
        let (ttl, life) = match self.values[source] {
            Value::Lease(id) if !self.was_revoked(id) => (self.ttl_of(id), self.engines.lease(id).ttl),
            Value::Certificate { issued, expires } | Value::Token { issued, expires } => {
                (expires.saturating_sub(issued) / 2, expires.saturating_sub(issued))
            }
            _ => return Ok(()),
        };

        let (since, reads) = (end - ttl / 2, &self.secret_observer.sources[source]);
        let is_excused = end <= self.now || ttl < TOLERABLE_TTL || since < self.observer.changed;
        let has_token = self.has_token_since(until.min(end) + WINDOW).is_some_and(|at| at + WINDOW < end);
        let had_a_way = has_token || (self.may_call(since) && !self.observer.failed_after_call);
        let is_paused = reads.unwritable.is_some_and(|at| since < at + life / 12);
        let holds = is_excused || is_paused || !had_a_way || !self.may_read();
        self.ensure(holds, Property::ValidSecret, "the credentials in the files were not replaced")
    }

    /// Once faults end, a value that has expired or is outdated is replaced within a bounded time.
    fn check_recovery(&self, source: SourceId, end: Time, until: Time) -> Checked {
        let Some(since) = self.has_token_since(until).filter(|_| self.may_read()) else { return Ok(()) };
        let (scenario, reads) = (&self.servers.scenario, &self.secret_observer.sources[source]);
        let (interval, is_quiet) = (scenario.settings.refresh_interval, since + scenario.ttl + BACK_OFF < end);
        let wait = match self.values[source] {
            Value::Lease(id) if self.engines.lease(id).is_revoked && self.servers.has_permission => interval + BACK_OFF,
            // Only a check shows that its token was revoked.
            Value::Lease(id) if self.was_revoked(id) => {
                let lease = self.engines.lease(id);
                let is_noticed = scenario.has_preflight && self.observer.asked_until(lease.owner) < end;
                if lease.is_revoked || !is_noticed { lease.ttl } else { scenario.settings.check_interval + BACK_OFF }
            }
            // The back-off is no longer than the time that Vault is late.
            Value::Password { .. } if is_quiet => match scenario.secrets[source] {
                Secret::ScheduledRole { delay, .. } => ROUNDING + delay,
                _ => ROUNDING,
            },
            Value::Version(_) if reads.refreshed.is_some() => BACK_OFF,
            Value::Password { .. } | Value::Version(_) => interval + BACK_OFF,
            _ => BACK_OFF,
        };

        let pause = reads.unwritable.map_or(Time::ZERO, |at| at + scenario.ttl.max(TOLERABLE_TTL) / 4);
        let due = end.max(since).max(reads.asked_until).max(pause) + wait + WINDOW;
        self.ensure(until <= due, Property::ValidSecret, "an old secret stays in the files")
    }

    /// A lease must not end while renewals would extend it and its token.
    fn check_renewals(&self, id: LeaseId, until: Time) -> Checked {
        let (lease, end) = (self.engines.lease(id), self.end_of(Value::Lease(id)));
        if end <= self.now || until < end || self.was_revoked(id) || self.observer.given_up.contains(&lease.owner) {
            return Ok(());
        }

        let is_quiet = self.has_token_since(end).is_some_and(|since| since + 2 * WINDOW < end);
        let is_renewable = end < lease.expires || (self.engines.fault.is_none() && end + WINDOW < lease.max_expires);
        let had_a_way = is_quiet && is_renewable && self.may_renew(lease.owner, end);
        self.ensure(!had_a_way, Property::OldLeases, "a lease that Vault would renew has ended")
    }

    pub(super) fn check_secret_step(&mut self, event: Event, actions: &[Action]) -> Checked {
        if let Event::Secret(event) = event {
            self.secret_observer.observe(event, self.now);
        }

        for action in actions {
            match *action {
                Action::Secret(SecretAction::Read(source, token, _)) => {
                    self.check_read(source, token)?;
                    let reads = &mut self.secret_observer.sources[source];
                    (reads.started, reads.is_running) = (Some(self.now), true);
                }
                Action::Secret(SecretAction::Log(source, notice)) => {
                    let is_true =
                        !self.servers.scenario.is_tolerable || !matches!(self.values[source], Value::Lease(_));
                    self.ensure(is_true, Property::SecretReady, "the log warns of a pod that meets the conditions")?;
                    self.secret_observer.notices.push(notice);
                }
                _ => {}
            }
        }

        Ok(())
    }

    fn check_read(&self, source: SourceId, token: TokenId) -> Checked {
        let (scenario, reads) = (&self.servers.scenario, &self.secret_observer.sources[source]);
        let has_gap = reads.started.is_none_or(|at| at + secs(1) / 2 <= self.now);
        self.ensure(has_gap && !reads.is_running, Property::Reads, "two reads within half a second")?;

        let has_reason = match self.values[source] {
            Value::Pinned => false,
            Value::Version(_) if reads.refreshed.is_some() => true,
            Value::Version(_) => reads.decided + scenario.settings.refresh_interval * 9 / 10 <= self.now,
            Value::Password { .. } | Value::Token { .. } => true,
            Value::Certificate { issued, expires } => {
                issued + expires.saturating_sub(issued) * 2 / 3 <= self.now + ROUNDING
                    || reads.interruptions > 0
                    || (self.observer.changed > issued && !scenario.is_tolerable)
            }
            Value::Lease(id) => {
                let is_paused = reads.unwritable.is_some_and(|at| self.now < at + self.engines.lease(id).ttl / 12);
                !is_paused && (reads.was_interrupted || self.needs_credentials(id, token))
            }
        };
        self.ensure(has_reason, Property::Reads, "a read has no reason")
    }

    /// Whether the credentials are about to end, and new ones from `token` would last longer.
    fn needs_credentials(&self, id: LeaseId, token: TokenId) -> bool {
        let (lease, ttl, end) = (self.engines.lease(id), self.ttl_of(id), self.end_of(Value::Lease(id)));
        let max_end = lease.max_expires.min(self.max_expires(lease.owner));
        let is_due = max_end <= self.now + ttl * 2 / 3 + ROUNDING || end <= self.now + ttl / 15 + ROUNDING;
        let servers = &self.servers;
        let is_healthy = self.engines.fault.is_none() && servers.vault == Health::Up && servers.has_permission;
        let had_fault = !servers.scenario.is_tolerable && (!is_healthy || lease.created <= self.observer.changed + ttl);

        // Without a gain, the next read would follow at once.
        let gains = token != lease.owner || end < servers.token(token).expires || self.was_revoked(id);
        (is_due && gains) || had_fault
    }

    /// The state must describe the files, or say that it may not.
    pub(super) fn check_state(&self) -> Checked {
        // After SIGTERM, `keep` ignores the answers about tokens.
        if self.observer.stopped.is_some() {
            return Ok(());
        }

        for (value, record) in self.values.iter().zip(&self.saved_sources) {
            let (end, is_known) = match *value {
                Value::Lease(id) if !self.was_revoked(id) => {
                    (self.end_of(*value), record.current.is_some_and(|lease| lease.id == id))
                }
                Value::Certificate { expires, .. } | Value::Token { expires, .. } => (expires, true),
                _ => continue,
            };

            let holds = match record.valid_until {
                Some(until) if is_known => until <= end,
                until => until.is_some() && record.read_at == Some(Time::ZERO),
            };
            self.ensure(holds, Property::SecretReady, "the state promises more than the files hold")?;
        }

        Ok(())
    }

    /// With tolerable faults, the database gets no more users than docs/sidecar.md says.
    pub(super) fn check_users(&self, started: Time) -> Checked {
        let scenario = &self.servers.scenario;
        if !scenario.is_tolerable {
            return Ok(());
        }

        let rotations = |ttl: Duration, max_ttl: Duration| {
            (self.now - started).div_duration_f64(max_ttl - ttl * 2 / 3 - 2 * ROUNDING) as usize
        };

        // An outage may lead to a call. That token has less time left when it becomes an owner.
        let outages = scenario.faults.iter().filter(|(_, fault)| *fault == Fault::Heal).count();
        let tokens = rotations(scenario.ttl, self.max_expires(TokenId(0)) - started) + outages;
        let tokens = tokens.min(self.servers.tokens.len() - 1);
        for (source, secret) in scenario.secrets.iter().enumerate() {
            let Secret::Lease { ttl, max_ttl, .. } = *secret else { continue };
            let users = self.engines.leases.iter().filter(|lease| lease.source == source).count();
            let most = 1 + rotations(ttl, max_ttl) + tokens + self.secret_observer.sources[source].interruptions;
            self.ensure(users <= most, Property::Reads, "the database has too many users")?;
        }

        Ok(())
    }
}
