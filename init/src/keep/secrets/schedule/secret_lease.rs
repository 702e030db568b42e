//! The lease of dynamic credentials. It ends at its own expiry, or with the token that has fetched it: its owner.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use wire::report::Failure;

use crate::clock::Time;
use crate::keep::lease::{Lease, ROUNDING};
use crate::keep::retry::{Jitter, Retry};
use crate::keep::token::{Answer, REQUEST_MAX, Token, TokenId, Tokens};

/// Vault refuses a renewal in the same way if the database is down, and if the user was dropped. So refused renewals
/// are repeated for this time, or for this part of the TTL, before the credentials are replaced.
const REFUSED_MAX: Duration = Duration::from_secs(60);
const REFUSED_PART: u32 = 6;

/// A check that a user has asked for is repeated after this time, until Vault answers it.
pub(crate) const CHECK_AGAIN_AFTER: Duration = Duration::from_secs(10);

/// Stands for a `lease_id`, which only the driver has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LeaseId(pub(crate) u32);

/// What the next start of `keep` must know about a lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct LeaseRecord {
    pub(crate) id: LeaseId,
    /// `None`: the lease or its token has expired or was revoked.
    pub(crate) owner: Option<TokenId>,
    pub(crate) length: Duration,
    pub(crate) expires: Time,
    pub(crate) is_renewable: bool,
}

pub(super) struct SecretLease {
    pub(super) id: LeaseId,
    /// As in [`LeaseRecord`].
    pub(super) owner: Option<TokenId>,
    is_renewable: bool,
    pub(super) lease: Lease,
    pub(super) retry: Retry,
    /// When a request about the lease last started, or `keep` did.
    checked: Time,
    checking_since: Option<Time>,
    /// A user has asked for a check that starts at this time or later.
    pub(super) wanted_check: Option<Time>,
    /// Vault has refused each renewal since then, although the maximum TTL was not in sight.
    refused_since: Option<Time>,
}

impl SecretLease {
    /// A lease from the state file. It is renewed at once, which shows what is left.
    pub(super) fn restored(record: LeaseRecord, now: Time) -> Self {
        let LeaseRecord { id, owner, length, expires, is_renewable } = record;
        let mut lease = Lease::new(length, expires, is_renewable, now);
        lease.renews_early = true;

        Self {
            id,
            owner,
            is_renewable,
            lease,
            retry: Retry::default(),
            checked: now,
            checking_since: None,
            wanted_check: None,
            refused_since: None,
        }
    }

    pub(super) fn fetched(record: LeaseRecord, asked: Time, now: Time, jitter: &mut Jitter) -> Self {
        let mut fetched = Self::restored(record, now);
        if record.is_renewable {
            fetched.lease.renewed(asked, now, record.length, false, jitter);
        }
        fetched
    }

    pub(super) fn record(&self) -> LeaseRecord {
        let Self { id, owner, is_renewable, .. } = *self;
        LeaseRecord { id, owner, length: self.lease.length, expires: self.lease.expires, is_renewable }
    }

    fn owner_lease<'a>(&self, tokens: Tokens<'a>) -> Option<&'a Lease> {
        Some(&tokens.get(self.owner?)?.lease)
    }

    /// The credentials work at least until then.
    pub(super) fn valid_until(&self, tokens: Tokens) -> Time {
        self.owner_lease(tokens).map_or(Time::ZERO, |owner| owner.expires.min(self.lease.expires))
    }

    /// From then on, the credentials certainly do not work.
    pub(super) fn end(&self, tokens: Tokens) -> Time {
        self.owner_lease(tokens).map_or(Time::ZERO, |owner| owner.end().min(self.lease.end()))
    }

    /// The TTL of the lease or of its owner, whichever is shorter.
    pub(super) fn ttl(&self, tokens: Tokens) -> Duration {
        self.owner_lease(tokens).map_or(self.lease.length, |owner| owner.length.min(self.lease.length))
    }

    /// From then on, credentials like these would have less than their reserve before `limit` expires.
    fn reserve_from(&self, limit: &Lease, owner: &Lease) -> Time {
        limit.expires.saturating_sub(self.lease.length.min(owner.length) * 2 / 3)
    }

    /// From then on, credentials from this token would be due at once. If a lease and its token have the same maximum
    /// TTL, rounding must not give the token a last set for one second.
    pub(super) fn may_own_until(&self, token: &Lease) -> Time {
        self.reserve_from(token, token).saturating_sub(if token.extends { Duration::ZERO } else { ROUNDING })
    }

    /// When new credentials are due. `None`: renewals extend both the lease and its owner.
    pub(super) fn replace_at(&self, tokens: Tokens) -> Option<Time> {
        let Some(owner) = self.owner_lease(tokens) else { return Some(Time::ZERO) };
        let limits = [&self.lease, owner];
        limits.into_iter().filter(|limit| !limit.extends).map(|limit| self.reserve_from(limit, owner)).min()
    }

    /// Whether the first try of a request is under way that may show a later expiry, as after a restart.
    pub(super) fn awaits_answer(&self, tokens: Tokens) -> bool {
        match self.owner.and_then(|id| tokens.get(id)) {
            Some(owner) if owner.lease.expires < self.lease.expires => owner.is_first_try(),
            Some(_) => self.retry.is_first_try(),
            None => false,
        }
    }

    /// When to renew the lease, and with which token.
    pub(super) fn renewal(&self) -> Option<(Time, TokenId)> {
        Some((self.lease.renew_at?.max(self.retry.earliest(Some(self.lease.expires))?), self.owner?))
    }

    /// Returns the time limit of the request.
    pub(super) fn start_renewal(&mut self, now: Time) -> Duration {
        self.checked = now;
        self.retry.start(now, Some(self.lease.expires), REQUEST_MAX)
    }

    /// When to ask whether the lease was revoked, and with which token. A renewal shows that too, but may be days away.
    /// Only the lease in the files has an `interval`.
    pub(super) fn next_check(&self, interval: Option<Duration>) -> Option<(Time, TokenId)> {
        let owner = self.owner.filter(|_| self.checking_since.is_none())?;
        let regular = interval.map(|interval| self.checked + interval);
        Some((regular.into_iter().chain(self.wanted_check).min()?, owner))
    }

    /// Returns the time limit of the request.
    pub(super) fn start_check(&mut self, now: Time) -> Duration {
        self.checked = now;
        self.checking_since = Some(now);
        REQUEST_MAX
    }

    pub(super) fn on_checked(&mut self, answer: Answer, now: Time) {
        let started = self.checking_since.take();
        if self.wanted_check.take_if(|wanted| Some(*wanted) <= started).is_some() {
            self.wanted_check = answer.retry_after().map(|wait| now + wait.max(CHECK_AGAIN_AFTER));
        }

        match answer {
            Answer::Unknown => self.lease.revoked(now),
            // A policy may allow renewals and no lookups.
            Answer::Forbidden | Answer::Refused => self.lease.renew_now(now),
            _ => {}
        }
    }

    pub(super) fn on_renewed(&mut self, answer: Answer, now: Time, jitter: &mut Jitter) {
        if let Some(retry_after) = answer.retry_after() {
            return self.retry.fail(now, retry_after, jitter);
        }

        if answer != Answer::Refused {
            self.refused_since = None;
        } else if self.lease.extends {
            let since = *self.refused_since.get_or_insert(now);
            if now < since + REFUSED_MAX.min(self.lease.length / REFUSED_PART) {
                return self.retry.fail(now, Duration::ZERO, jitter);
            }
        }

        let asked = self.retry.succeed();
        match answer {
            // Vault does not warn if a batch token cuts the lease. So a lowered TTL costs one new set, too.
            Answer::Renewed { granted, .. } => {
                self.lease.renewed(asked, now, granted, granted < self.lease.length, jitter);
            }
            Answer::Unknown => self.lease.revoked(now),
            _ => self.lease.refused(asked, jitter),
        }
    }

    /// The engine cannot create credentials either, so its refusals have said nothing about this lease.
    pub(super) fn forget_refusals(&mut self, now: Time) {
        if !self.lease.extends && self.refused_since.take().is_some() {
            self.lease.extends = true;
            self.lease.renew_at = Some(now);
        }
    }

    /// Why its renewals are being repeated.
    pub(super) fn failure(&self) -> Option<Failure> {
        let failure = if self.refused_since.is_some() { Failure::Refused } else { Failure::VaultUnavailable };
        self.retry.is_failing().then_some(failure)
    }

    /// Gives the lease up if it has ended, unless a renewal under way may still save it. Returns whether it is held.
    pub(super) fn settle(&mut self, tokens: Tokens, now: Time) -> bool {
        if self.owner_lease(tokens).is_none() || (self.lease.end() <= now && !self.retry.is_running()) {
            self.owner = None;
        }
        if self.owner.and_then(|id| tokens.get(id)).is_some_and(Token::is_spent) {
            self.lease.stop_renewing();
        }

        self.owner.is_some()
    }
}
