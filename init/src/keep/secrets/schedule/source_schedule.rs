//! One source of secrets, which is a path with its parameters: when to read it again, and its leases.

use std::time::Duration;

use wire::report::Failure;

use super::secret_lease::{LeaseId, LeaseRecord, SecretLease};
use super::source_record::SourceRecord;
use crate::clock::Time;
use crate::keep::health::{Expiry, Health, Replaced};
use crate::keep::lease::ROUNDING;
use crate::keep::retry::{Jitter, Retry};
use crate::keep::token::{Answer, Token, TokenId, Tokens};
use crate::secrets::plan::Usage;
use crate::secrets::read_vault::lifetime::Lifetime;

/// For one read. A database must create a user, or Vault an RSA key, and a request that is given up still does that.
const READ_MAX: Duration = Duration::from_secs(30);

/// The first lease, which variables hold, and the latest replaced ones. Regular replacements overlap by two.
const REPLACED_MAX: usize = 4;

/// A secret that arrives with no more time left than this is of no use.
const USEFUL_MIN: Duration = Duration::from_secs(1);

/// With this part of the TTL left, credentials are replaced whatever the cause. It comes after the retry that follows
/// an outage of half of the TTL, so such an outage costs no new credentials.
const LAST_RESORT_PART: u32 = 15;

/// Credentials that cannot be written stay valid, so the next ones wait for this part of their life.
const UNWRITABLE_PART: u32 = 12;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// The files have the values now.
    Delivered(Lifetime<LeaseId>),
    /// The files still have the last values.
    Unwritable(Lifetime<LeaseId>),
    Failed(Answer),
}

pub(super) struct SourceSchedule {
    read_at: Option<Time>,
    /// The expiry of a certificate or a token.
    unleased_expires: Option<Time>,
    rotation_due: Option<Time>,
    pub(super) current: Option<SecretLease>,
    replaced: Vec<SecretLease>,
    retry: Retry,
    /// The token of the read that is under way.
    reading_with: Option<TokenId>,
    paused_until: Time,
    has_expired: bool,
    /// Why the last read has delivered nothing.
    pub(super) failure: Option<Failure>,
    pub(super) first_replaced: Option<(Replaced, Option<LeaseId>)>,
    /// The start of the last read that has ended.
    last_finished_read: Time,
}

impl SourceSchedule {
    pub(super) fn new(record: &SourceRecord, now: Time, jitter: &mut Jitter) -> Self {
        let restore = |lease: &LeaseRecord| SecretLease::restored(*lease, now);
        // Pods that started together must not read together. A read before a rotation only leads to another one.
        let is_static = record.valid_until.is_none();
        let read_at = record.read_at.map(|at| if is_static && now < at { now + jitter.apply(at - now) } else { at });
        Self {
            read_at,
            unleased_expires: record.valid_until.filter(|_| record.current.is_none()),
            rotation_due: record.rotation_due,
            current: record.current.as_ref().map(restore),
            replaced: record.replaced.iter().map(restore).collect(),
            retry: Retry::default(),
            reading_with: None,
            paused_until: Time::ZERO,
            has_expired: false,
            failure: None,
            first_replaced: record.first_replaced,
            last_finished_read: Time::ZERO,
        }
    }

    pub(super) fn record(&self, tokens: Tokens) -> SourceRecord {
        // If `keep` is killed now, the files may have credentials whose lease the next start does not know.
        let is_replacing = self.current.is_some() && self.is_reading();
        SourceRecord {
            read_at: if is_replacing { Some(Time::ZERO) } else { self.read_at },
            valid_until: self.valid_until(tokens),
            current: self.current.as_ref().map(SecretLease::record),
            replaced: self.replaced.iter().map(SecretLease::record).collect(),
            rotation_due: self.rotation_due,
            first_replaced: self.first_replaced,
        }
    }

    /// Returns the time of the next read, if nothing else can happen to this source.
    pub(super) fn idle_until(&self) -> Option<Time> {
        let has_credentials = self.expires() || !self.replaced.is_empty() || self.first_replaced.is_some();
        if has_credentials || self.failure.is_some() || self.retry.is_failing() {
            return None;
        }

        let earliest = self.retry.earliest(None)?.max(self.paused_until);
        Some(self.read_at.map_or(Time::MAX, |at| at.max(earliest)))
    }

    pub(super) fn is_reading(&self) -> bool {
        self.retry.is_running()
    }

    pub(super) fn last_read(&self) -> Time {
        self.retry.started()
    }

    /// `None` for values that expire or never change: reading those again would only create credentials, or cost requests.
    pub(super) fn last_finished_read(&self) -> Option<Time> {
        (self.read_at.is_some() && !self.expires()).then_some(self.last_finished_read)
    }

    pub(super) fn read_again(&mut self, since: Time, now: Time) {
        if self.last_finished_read().is_some_and(|at| at < since) {
            self.read_at = self.read_at.min(Some(now));
        }
    }

    /// The cause of an earlier error may be what the user has just fixed.
    pub(super) fn refresh(&mut self, now: Time) {
        self.retry.reset_back_off();
        self.leases_mut().for_each(|lease| lease.wanted_check = Some(now));
    }

    /// The certificate in the files is revoked. With `generate_lease`, Vault still keeps its lease.
    pub(super) fn on_revoked(&mut self, now: Time) {
        if let Some(current) = &mut self.current {
            current.lease.revoked(now);
        }
        self.unleased_expires = self.unleased_expires.min(Some(now));
        self.read_at = self.read_at.min(Some(now));
    }

    /// Gives up all leases but the one in the files, and returns them.
    pub(super) fn release_replaced(&mut self) -> Vec<SecretLease> {
        self.first_replaced = None;
        std::mem::take(&mut self.replaced)
    }

    /// The files have, or may soon have, credentials that the saved state does not describe.
    pub(super) fn is_replacing(&self) -> bool {
        self.expires() && (self.is_reading() || self.read_at == Some(Time::ZERO))
    }

    pub(super) fn current_id(&self) -> Option<LeaseId> {
        self.current.as_ref().map(|lease| lease.id)
    }

    pub(super) fn expires(&self) -> bool {
        self.current.is_some() || self.unleased_expires.is_some()
    }

    pub(super) fn leases(&self) -> impl Iterator<Item = &SecretLease> {
        self.replaced.iter().chain(&self.current)
    }

    pub(super) fn leases_mut(&mut self) -> impl Iterator<Item = &mut SecretLease> {
        self.replaced.iter_mut().chain(&mut self.current)
    }

    fn valid_until(&self, tokens: Tokens) -> Option<Time> {
        self.current.as_ref().map(|current| current.valid_until(tokens)).or(self.unleased_expires)
    }

    /// When the values in the files expire, unless they already have.
    pub(super) fn next_expiry(&self, tokens: Tokens) -> Option<Time> {
        let end = self.current.as_ref().map(|current| current.end(tokens)).or(self.unleased_expires);
        end.filter(|_| !self.has_expired)
    }

    /// Gives up the leases that have ended. Returns whether the values in the files have just expired.
    pub(super) fn settle(&mut self, tokens: Tokens, now: Time) -> bool {
        self.replaced.retain_mut(|lease| lease.settle(tokens, now));
        if let Some((first, Some(id))) = &mut self.first_replaced {
            let lease = self.replaced.iter().find(|lease| lease.id == *id);
            first.expires = lease.map_or(first.expires.min(now), |lease| lease.valid_until(tokens));
        }

        // The lease is extended again, so no further read will end the failure of the last one.
        let is_renewed = |lease: &SecretLease| lease.lease.renew_at.is_some_and(|at| now < at);
        if self.current.as_ref().is_some_and(is_renewed) && self.due_at(tokens).is_none() {
            self.failure = None;
        }

        let was_expired = self.has_expired;
        self.has_expired = match &mut self.current {
            Some(current) => !current.settle(tokens, now) || current.end(tokens) <= now,
            None => self.unleased_expires.is_some_and(|at| at <= now),
        };

        self.has_expired && !was_expired
    }

    fn due_at(&self, tokens: Tokens) -> Option<Time> {
        self.current.as_ref().and_then(|current| current.replace_at(tokens)).into_iter().chain(self.read_at).min()
    }

    /// When to read the source with the current token.
    pub(super) fn next_read(&self, tokens: Tokens, now: Time) -> Option<Time> {
        let token = &tokens.for_reads()?.lease;
        let earliest = self.retry.earliest(self.valid_until(tokens))?.max(self.paused_until).max(now);
        let due = self.due_at(tokens).map(|at| at.max(earliest));
        let Some(current) = &self.current else { return due };

        // Credentials from a token that is itself about to expire would be due at once.
        let regular = due.filter(|at| *at < current.may_own_until(token));
        let valid_until = current.valid_until(tokens);
        let last_resort = valid_until.saturating_sub(current.ttl(tokens) / LAST_RESORT_PART).max(earliest);
        let helps = token.expires > valid_until.max(last_resort) + ROUNDING && !current.awaits_answer(tokens);
        regular.into_iter().chain(helps.then_some(last_resort)).min()
    }

    /// From when new credentials are due, and there is no token, or it expires too soon to own them.
    pub(super) fn needs_token_from(&self, tokens: Tokens) -> Option<Time> {
        let due = self.due_at(tokens)?;
        let Some(token) = tokens.for_reads().map(|token| &token.lease) else { return Some(due) };
        let current = self.current.as_ref()?;
        (!token.extends).then(|| due.max(current.may_own_until(token)))
    }

    /// From when the source needs a call, and the expiry that the call must prevent.
    pub(super) fn needs_call(&self, tokens: Tokens) -> Option<(Time, Option<Time>)> {
        let Some(valid_until) = self.valid_until(tokens) else {
            return self.read_at.filter(|_| tokens.current().is_some_and(Token::is_spent)).map(|at| (at, None));
        };
        let lead = self.last_part(valid_until, tokens)?;

        // Vault may have moved, and the token's own expiry may be much later.
        let needs_address = tokens.current().is_some_and(Token::has_new_error);
        let for_address = needs_address.then(|| valid_until.saturating_sub(lead));
        Some((for_address.into_iter().chain(self.needs_token_from(tokens)).min()?, Some(valid_until)))
    }

    /// Without a fault, the values are renewed or replaced while twice this time is left.
    fn last_part(&self, valid_until: Time, tokens: Tokens) -> Option<Duration> {
        match &self.current {
            Some(current) => Some(current.ttl(tokens) / 3),
            None => Some(valid_until.saturating_sub(self.read_at?) / 2),
        }
    }

    pub(super) fn any_failure(&self) -> Option<Failure> {
        self.failure.or(self.current.as_ref().and_then(SecretLease::failure))
    }

    pub(super) fn health(&self, tokens: Tokens, usage: Usage) -> Health {
        let expiry = |at: Time| Some(Expiry { warn_from: at.saturating_sub(self.last_part(at, tokens)?), at });
        Health {
            failure: self.any_failure(),
            expiry: self.valid_until(tokens).filter(|_| usage != Usage::Finished).and_then(expiry),
            replaced: self.first_replaced.filter(|_| usage == Usage::Fixed).map(|(first, _)| first),
        }
    }

    /// Returns the time limit of the request.
    pub(super) fn start_read(&mut self, token: TokenId, tokens: Tokens, now: Time) -> Duration {
        self.reading_with = Some(token);
        self.retry.start(now, self.valid_until(tokens), READ_MAX)
    }

    pub(super) fn on_read_finished(&mut self, outcome: Outcome, now: Time, interval: Duration, jitter: &mut Jitter) {
        let Some(token) = self.reading_with.take() else { return };
        let interval = jitter.apply(interval);
        self.last_finished_read = self.retry.started();
        self.failure = match outcome {
            Outcome::Delivered(_) => None,
            Outcome::Unwritable(_) => Some(Failure::NotWritten),
            Outcome::Failed(answer) if answer.retry_after().is_some() => Some(Failure::VaultUnavailable),
            Outcome::Failed(_) => Some(Failure::Refused),
        };

        if let (Some(current), Some(Failure::VaultUnavailable)) = (&mut self.current, self.failure) {
            current.forget_refusals(now);
        }

        match outcome {
            Outcome::Delivered(lifetime) => self.delivered(lifetime, token, now, interval, jitter),
            Outcome::Unwritable(Lifetime::Lease { length: life, .. } | Lifetime::Certificate(life)) => {
                self.retry.fail(now, Duration::ZERO, jitter);
                self.paused_until = now + life / UNWRITABLE_PART;
            }
            // A deleted or denied secret must not cost more requests than a readable one.
            Outcome::Unwritable(_) | Outcome::Failed(Answer::Refused | Answer::Forbidden) if !self.expires() => {
                self.read_at = Some(self.retry.succeed() + interval);
            }
            Outcome::Unwritable(_) => self.retry.fail(now, Duration::ZERO, jitter),
            Outcome::Failed(answer) => self.retry.fail(now, answer.retry_after().unwrap_or_default(), jitter),
        }
    }

    fn delivered(
        &mut self,
        lifetime: Lifetime<LeaseId>,
        token: TokenId,
        now: Time,
        interval: Duration,
        jitter: &mut Jitter,
    ) {
        let asked = self.retry.started();
        let record = SourceRecord::new(lifetime, asked, token, interval);

        if self.is_rotation_overdue(lifetime, now) {
            // It may never happen.
            self.retry.fail(now, Duration::ZERO, jitter);
            self.read_at = Some(now);
            return;
        }

        if record.valid_until.is_some_and(|until| until <= now + USEFUL_MIN) {
            // The next answer will hardly be better. The expiry must not shorten the back-off.
            self.retry.fail(now, Duration::ZERO, jitter);
            self.paused_until = self.retry.earliest(None).unwrap_or(now);
        } else {
            self.retry.succeed();
        }

        if self.expires() && self.first_replaced.is_none() {
            // For a lease, `settle` follows the expiry.
            let first = Replaced { expires: self.unleased_expires.unwrap_or(now), since: now };
            self.first_replaced = Some((first, self.current_id()));
        }

        self.read_at = record.read_at;
        self.rotation_due = record.rotation_due;
        self.unleased_expires = record.valid_until.filter(|_| record.current.is_none());

        let new = record.current.map(|lease| SecretLease::fetched(lease, asked, now, jitter));
        let old = std::mem::replace(&mut self.current, new);
        self.replaced.extend(old);

        if self.replaced.len() > REPLACED_MAX {
            self.replaced.remove(1);
        }
    }

    fn is_rotation_overdue(&self, lifetime: Lifetime<LeaseId>, now: Time) -> bool {
        match lifetime {
            Lifetime::Rotates(remaining) => remaining.is_zero(),
            Lifetime::Scheduled(rotation) => {
                let has_come = |due: &Time| *due <= now + ROUNDING;
                self.rotation_due.filter(has_come).is_some_and(|due| now + ROUNDING < due + rotation.age)
            }
            _ => false,
        }
    }

    /// A call has brought a token, and the controller's current address and CAs of Vault.
    pub(super) fn retry_after_call(&mut self) {
        self.retry.reset_back_off();
        self.leases_mut().for_each(|lease| lease.retry.reset_back_off());
    }

    /// It is unknown how much time has passed. Only a renewal or a new read can tell what is left.
    pub(super) fn clock_jumped(&mut self, now: Time) {
        self.leases_mut().for_each(|lease| lease.lease.renew_now(now));
        if self.read_at.is_some() || self.current.as_ref().is_some_and(|current| current.lease.renew_at.is_none()) {
            self.read_at = Some(now);
        }
    }
}
