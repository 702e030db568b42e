//! The schedule of the secrets, a part of the machine: no I/O, no clock, no values.
//!
//! Dynamic credentials always have a *reserve* of two thirds of their TTL, or of their token's TTL if that is shorter.
//! A lease and its token are renewed when only the reserve is left. If one of them cannot be extended, the credentials
//! are replaced then. So an outage of half of the TTL, at any moment, leaves a sixth for a call and a read.

mod queue;
mod secret_lease;
mod source_record;
mod source_schedule;

use std::time::Duration;

use wire::report::Failure;

use self::queue::Queue;
pub(crate) use self::secret_lease::{CHECK_AGAIN_AFTER, LeaseId};
pub(crate) use self::source_record::SourceRecord;
pub(crate) use self::source_schedule::Outcome;
use self::source_schedule::SourceSchedule;
use crate::clock::Time;
use crate::keep::health::{Expiry, Health};
use crate::keep::retry::Jitter;
use crate::keep::token::{Answer, TokenId, Tokens};
use crate::secrets::plan::Usage;

/// A sixth of it is the 5 s in which `keep` recovers from an outage.
pub(crate) const TTL_MIN: Duration = Duration::from_secs(30);

/// The controller gives a pod one secret_id in this time.
pub(crate) const CALL_INTERVAL: Duration = Duration::from_secs(60);

/// The index of a source.
pub(crate) type SourceId = usize;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SecretEvent {
    Read(SourceId, Outcome),
    /// [`Answer::Unknown`]: the lease or its token does not exist.
    Renewed(SourceId, LeaseId, Answer),
    Checked(SourceId, LeaseId, Answer),
    CertificateChecked {
        source: SourceId,
        is_revoked: bool,
    },
    /// A standby may have answered the last read without a change. It does not apply to a secret that expires.
    MayBeStale(SourceId),
}

/// Each `Duration` is a time limit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SecretAction {
    /// Read the source, and update its files.
    Read(SourceId, TokenId, Duration),
    Renew(SourceId, LeaseId, TokenId, Duration),
    /// Ask whether the lease was revoked.
    Check(SourceId, LeaseId, TokenId, Duration),
    /// No container holds the lease any more. The machine needs no answer.
    Revoke(SourceId, LeaseId, TokenId),
    /// Store one record for each source, and forget all other leases.
    Save(Vec<SourceRecord>),
    Log(SourceId, SecretNotice),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SecretNotice {
    Expired,
    /// The TTL of the lease or of its token is below [`TTL_MIN`].
    ShortTtl,
    /// The credentials need a new token within [`CALL_INTERVAL`] of the last one.
    ShortMaxTtl,
    /// The credentials need a new token, and the pod cannot call.
    CannotCall,
}

impl SecretAction {
    /// The token of which it spends a use. With `token_num_uses`, there are no checks and revocations.
    pub(crate) fn spends(&self) -> Option<TokenId> {
        match self {
            Self::Read(_, token, _) | Self::Renew(_, _, token, _) => Some(*token),
            Self::Check(..) | Self::Revoke(..) | Self::Save(_) | Self::Log(..) => None,
        }
    }
}

/// Whether the token has another use to spare after these actions.
fn has_use(id: TokenId, tokens: Tokens, actions: &[SecretAction]) -> bool {
    let spent = actions.iter().filter(|action| action.spends() == Some(id)).count();
    tokens.get(id).is_some_and(|token| spent < token.spare_uses())
}

pub(crate) struct Schedule {
    sources: Vec<SourceSchedule>,
    queue: Queue,
    /// The sources as of the last step.
    records: Vec<SourceRecord>,
    /// The reads that were postponed since the last [`SecretAction::Save`].
    unsaved_reads: usize,
    refresh_interval: Duration,
    /// For the leases in the files: the refresh interval, with this pod's jitter.
    check_interval: Duration,
    can_call: bool,
    /// When the last call brought a token.
    called: Option<Time>,
    /// Each secret that does not expire needs a read that starts at this time or later.
    wanted_read: Time,
    /// What was logged about the configuration. Each notice is logged once.
    notices: Vec<SecretNotice>,
    jitter: Jitter,
}

impl Schedule {
    /// `saved`: from the init container, or the last [`SecretAction::Save`] of an earlier start.
    pub(crate) fn new(
        saved: Vec<SourceRecord>,
        refresh_interval: Duration,
        can_call: bool,
        now: Time,
        seed: u64,
    ) -> Self {
        let mut jitter = Jitter(!seed);
        let sources = saved.iter().map(|record| SourceSchedule::new(record, now, &mut jitter)).collect();
        let check_interval = jitter.apply(refresh_interval);
        Self {
            sources,
            queue: Queue::new(saved.len()),
            records: saved,
            unsaved_reads: 0,
            refresh_interval,
            check_interval,
            can_call,
            called: None,
            wanted_read: Time::ZERO,
            notices: Vec::new(),
            jitter,
        }
    }

    pub(crate) fn expires(&self, source: SourceId) -> bool {
        self.sources[source].expires()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.sources.is_empty()
    }

    /// An idle source has no lease, no expiry and no failure, and no read is under way.
    fn active(&self) -> impl Iterator<Item = (SourceId, &SourceSchedule)> {
        self.queue.active().map(|id| (id, &self.sources[id]))
    }

    /// Nothing happens to another source before it happens to one of these.
    fn upcoming(&self) -> impl Iterator<Item = &SourceSchedule> {
        self.queue.active().chain(self.queue.next_idle()).map(|id| &self.sources[id])
    }

    fn all_mut(&mut self) -> impl Iterator<Item = &mut SourceSchedule> {
        self.queue.activate_all();
        self.sources.iter_mut()
    }

    /// Whether a lease would end with this token.
    pub(crate) fn depends_on(&self, token: TokenId) -> bool {
        let mut leases = self.active().flat_map(|(_, source)| source.leases());
        leases.any(|lease| lease.owner == Some(token))
    }

    /// Returns whether the tokens need a check: a revocation or a new address of Vault may be the cause of an error.
    pub(crate) fn apply(&mut self, event: SecretEvent, now: Time) -> bool {
        let answer = match event {
            SecretEvent::Read(id, outcome) => {
                self.sources[id].on_read_finished(outcome, now, self.refresh_interval, &mut self.jitter);
                let Outcome::Failed(answer) = outcome else { return false };
                answer
            }
            SecretEvent::Renewed(id, lease, answer) => {
                if let Some(lease) = self.sources[id].leases_mut().find(|other| other.id == lease) {
                    lease.on_renewed(answer, now, &mut self.jitter);
                }
                answer
            }
            SecretEvent::Checked(id, lease, answer) => {
                if let Some(lease) = self.sources[id].leases_mut().find(|other| other.id == lease) {
                    lease.on_checked(answer, now);
                }
                answer
            }
            SecretEvent::CertificateChecked { source, is_revoked } => {
                if is_revoked {
                    self.queue.activate_all();
                    self.sources[source].on_revoked(now);
                }
                return false;
            }
            SecretEvent::MayBeStale(id) => {
                self.queue.activate(id);
                self.sources[id].read_again(now, now);
                return false;
            }
        };
        !matches!(answer, Answer::Renewed { .. } | Answer::Valid(_) | Answer::Refused)
    }

    /// The init container has just fetched the leases of this token.
    pub(crate) fn delay_first_renewals(&mut self, owner: TokenId, check_interval: Duration) {
        let leases = self.sources.iter_mut().flat_map(SourceSchedule::leases_mut);
        for lease in leases.filter(|lease| lease.owner == Some(owner)) {
            lease.lease.delay_first_renewal(check_interval, &mut self.jitter);
        }
    }

    pub(crate) fn retry_after_call(&mut self, now: Time) {
        self.called = Some(now);
        self.all_mut().for_each(SourceSchedule::retry_after_call);
    }

    pub(crate) fn clock_jumped(&mut self, now: Time) {
        self.all_mut().for_each(|source| source.clock_jumped(now));
    }

    /// Each reason to call the controller: from when it applies, and the expiry that the call must prevent.
    pub(crate) fn needs(&self, tokens: Tokens) -> impl Iterator<Item = (Time, Option<Time>)> {
        self.upcoming().filter_map(move |source| source.needs_call(tokens))
    }

    /// Each secret that does not expire has been read since this time, with or without success.
    pub(crate) fn read_since(&self) -> Time {
        self.sources.iter().filter_map(SourceSchedule::last_finished_read).min().unwrap_or(Time::MAX)
    }

    pub(crate) fn read_again(&mut self, since: Time) {
        if self.wanted_read < since {
            self.wanted_read = since;
            self.queue.activate_all();
        }
    }

    pub(crate) fn refresh(&mut self, now: Time) {
        self.read_again(now);
        self.all_mut().for_each(|source| source.refresh(now));
    }

    /// The sources that do not expire, and whose last read has failed.
    pub(crate) fn failed_reads(&self) -> impl Iterator<Item = (SourceId, Failure)> {
        let sources = self.active().filter(|(_, source)| !source.expires());
        sources.filter_map(|(id, source)| Some((id, source.failure?)))
    }

    /// The sources of which the application may hold earlier credentials.
    pub(crate) fn replaced(&self) -> Vec<SourceId> {
        self.queue.active().filter(|id| self.sources[*id].first_replaced.is_some()).collect()
    }

    /// Returns each source as of the last step.
    pub(crate) fn records(&self) -> &[SourceRecord] {
        &self.records
    }

    /// Why the source cannot be read or renewed.
    pub(crate) fn failure(&self, source: SourceId) -> Option<Failure> {
        self.sources[source].any_failure()
    }

    /// No other source has a failure or an expiry.
    pub(crate) fn active_sources(&self) -> impl Iterator<Item = SourceId> {
        self.queue.active()
    }

    /// Whether Vault has not yet answered a check that the annotation vault-refresh has asked for.
    pub(crate) fn awaits_check(&self) -> bool {
        self.active().filter_map(|(_, source)| source.current.as_ref()).any(|lease| lease.wanted_check.is_some())
    }

    pub(crate) fn is_replacing(&self) -> bool {
        self.active().any(|(_, source)| source.is_replacing())
    }

    pub(crate) fn expiries(&self, tokens: Tokens) -> impl Iterator<Item = Expiry> {
        self.active().filter_map(move |(_, source)| source.health(tokens, Usage::Updated).expiry)
    }

    /// Gives up the leases that are not in the files. Returns each with its owner.
    pub(crate) fn release_replaced(&mut self) -> Vec<(SourceId, LeaseId, TokenId)> {
        let mut released = Vec::new();
        for (id, source) in self.sources.iter_mut().enumerate() {
            released.extend(source.release_replaced().iter().filter_map(|lease| Some((id, lease.id, lease.owner?))));
        }
        released
    }

    pub(crate) fn reloaded(&mut self, id: SourceId) {
        self.sources[id].first_replaced = None;
    }

    pub(crate) fn health(&self, tokens: Tokens, usages: &[Usage]) -> Health {
        let sources = self.active().filter_map(|(id, source)| Some((source, usages.get(id)?)));
        sources.map(|(source, usage)| source.health(tokens, *usage)).fold(Health::default(), Health::merge)
    }

    pub(crate) fn wake_at(&self, tokens: Tokens, now: Time) -> Option<Time> {
        let of_source = |source: &SourceSchedule| {
            let renewals = source.leases().filter_map(|lease| Some(lease.renewal()?.0));
            let read = source.next_read(tokens, now);
            let interval = |id| (Some(id) == source.current_id()).then_some(self.check_interval);
            let checks = source.leases().filter_map(|lease| Some(lease.next_check(interval(lease.id))?.0));
            renewals.chain(checks).chain(read).chain(source.next_expiry(tokens)).min()
        };
        self.upcoming().filter_map(of_source).min()
    }

    /// `is_stopping`: only the state is saved, so that `ready` and the next start know of revoked tokens.
    pub(crate) fn step(&mut self, tokens: Tokens, is_stopping: bool, now: Time) -> Vec<SecretAction> {
        self.queue.activate_due(now);
        let active: Vec<SourceId> = self.queue.active().collect();

        let mut actions = Vec::new();
        for &id in &active {
            let has_expired = self.sources[id].settle(tokens, now);
            if is_stopping {
                continue;
            }
            let notices =
                has_expired.then_some(SecretNotice::Expired).into_iter().chain(self.new_notice(id, tokens, now));
            actions.extend(notices.map(|notice| SecretAction::Log(id, notice)));
            self.sources[id].read_again(self.wanted_read, now);
            let current = self.sources[id].current_id();
            for lease in self.sources[id].leases_mut() {
                if let Some((_, token)) = lease.renewal().filter(|(at, _)| *at <= now)
                    && has_use(token, tokens, &actions)
                {
                    actions.push(SecretAction::Renew(id, lease.id, token, lease.start_renewal(now)));
                }
                let interval = (Some(lease.id) == current).then_some(self.check_interval);
                if let Some((_, token)) = lease.next_check(interval).filter(|(at, _)| *at <= now) {
                    actions.push(SecretAction::Check(id, lease.id, token, lease.start_check(now)));
                }
            }
        }

        if let Some(token) = tokens.current.filter(|_| !is_stopping) {
            for id in self.reads_to_start(tokens, now) {
                if has_use(token, tokens, &actions) {
                    actions.push(SecretAction::Read(id, token, self.sources[id].start_read(token, tokens, now)));
                }
            }
        }

        if self.update_records(&active, tokens, is_stopping) {
            // Before a read, which may replace the files.
            actions.insert(0, SecretAction::Save(self.records.clone()));
        }

        for id in active {
            if let Some(until) = self.sources[id].idle_until() {
                self.queue.make_idle(id, until);
            }
        }

        actions
    }

    /// Returns whether the records must be saved now. The file has all sources, so new times of reads are saved only
    /// once in a round.
    fn update_records(&mut self, active: &[SourceId], tokens: Tokens, is_stopping: bool) -> bool {
        let mut must_save = false;

        for &id in active {
            let source = &self.sources[id];
            let record = source.record(tokens);

            if record.only_postpones(&self.records[id]) {
                self.unsaved_reads += 1;
                must_save |= self.unsaved_reads >= self.sources.len();
            } else {
                must_save |= record != self.records[id];
            }
            self.records[id] = record;
        }

        must_save |= is_stopping && self.unsaved_reads > 0;
        if must_save {
            self.unsaved_reads = 0;
        }

        must_save
    }

    fn reads_to_start(&self, tokens: Tokens, now: Time) -> Vec<SourceId> {
        let mut due =
            Vec::from_iter(self.queue.active().filter(|id| self.sources[*id].next_read(tokens, now) == Some(now)));

        // If the token has few uses left, each source must still get its turn.
        due.sort_by_key(|id| (!self.sources[*id].expires(), self.sources[*id].last_read()));
        due
    }

    /// Why an outage of half of the TTL may interrupt this pod.
    fn new_notice(&mut self, id: SourceId, tokens: Tokens, now: Time) -> Option<SecretNotice> {
        let source = &self.sources[id];
        let is_short = source.current.as_ref()?.ttl(tokens) < TTL_MIN;
        let needs_token =
            tokens.for_reads().is_some() && source.needs_token_from(tokens).is_some_and(|from| from <= now);

        let is_too_soon = self.called.is_some_and(|called| now < called + CALL_INTERVAL);
        let (notice, _) = [
            (SecretNotice::ShortTtl, is_short),
            (SecretNotice::ShortMaxTtl, needs_token && is_too_soon),
            (SecretNotice::CannotCall, needs_token && !self.can_call),
        ]
        .into_iter()
        .find(|(notice, applies)| *applies && !self.notices.contains(notice))?;
        self.notices.push(notice);
        Some(notice)
    }
}
