//! One token: its next request to Vault, and what an answer means.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use wire::report::Failure;

use crate::clock::Time;
use crate::keep::health::{Expiry, Health};
use crate::keep::lease::Lease;
use crate::keep::retry::{Jitter, Retry};

/// For one request. Vault answers within milliseconds.
pub(crate) const REQUEST_MAX: Duration = Duration::from_secs(10);

/// A standby of Vault may not know a new token yet. It replicates within a second.
const REPLICATION_WAIT: Duration = Duration::from_secs(2);

/// Stands for a token, which only the driver has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct TokenId(pub(crate) u32);

/// What the next start of `keep` must know about a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Record {
    pub(crate) id: TokenId,
    pub(crate) length: Duration,
    pub(crate) expires: Time,
    pub(crate) is_renewable: bool,
    pub(crate) is_batch: bool,
    /// The application started with this token, and may never read the file again.
    pub(crate) is_first: bool,
    pub(crate) was_renewed: bool,
    /// With `token_num_uses`: at least this many. The state of 0.4.0 lacks it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) uses_left: Option<u32>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Request {
    Renew,
    Lookup,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Answer {
    Renewed {
        granted: Duration,
        is_capped: bool,
    },
    /// The lookup shows that the token works, and perhaps for how long.
    Valid(Option<Duration>),
    /// Vault says that the token does not exist.
    Unknown,
    /// Vault accepts the token for nothing: it does not exist, or it is bound to other addresses.
    Rejected,
    /// 403, for any of these causes or for a missing permission.
    Forbidden,
    /// Vault refuses the request for another cause.
    Refused,
    /// Vault's certificate is not trusted.
    Untrusted,
    /// Vault cannot be reached, or cannot answer now.
    Failed {
        retry_after: Duration,
    },
}

impl Answer {
    /// If Vault has not decided the request: how long it asks to wait.
    pub(crate) fn retry_after(self) -> Option<Duration> {
        match self {
            Self::Failed { retry_after } => Some(retry_after),
            Self::Untrusted => Some(Duration::ZERO),
            _ => None,
        }
    }
}

/// What an answer has shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Finding {
    Revoked,
    /// Vault has never accepted the token from this pod.
    Unusable,
    MayNotRenew,
}

pub(crate) struct Token {
    /// `lease` has the current length and expiry.
    pub(crate) record: Record,
    pub(crate) lease: Lease,
    retry: Retry,
    request: Request,
    check_at: Time,
    /// The last renewal got 403, so a lookup must show why.
    is_in_doubt: bool,
    pub(crate) has_worked: bool,
    may_renew: bool,
    is_untrusted: bool,
    /// Vault has not answered for this token since a call, so another call would not fix its error.
    pub(crate) was_called_for: bool,
}

/// The tokens of the machine, as the schedule of the secrets sees them.
#[derive(Clone, Copy)]
pub(crate) struct Tokens<'a> {
    pub(crate) all: &'a [Token],
    /// The token in the file.
    pub(crate) current: Option<TokenId>,
}

impl<'a> Tokens<'a> {
    pub(crate) fn get(self, id: TokenId) -> Option<&'a Token> {
        self.all.iter().find(|token| token.id() == id)
    }

    pub(crate) fn current(self) -> Option<&'a Token> {
        self.get(self.current?)
    }

    /// The current token, unless it has no use to spare.
    pub(crate) fn for_reads(self) -> Option<&'a Token> {
        self.current().filter(|token| !token.is_spent())
    }
}

impl Token {
    /// `has_secrets`: leases may depend on the token, so it is renewed as early as they are.
    pub(crate) fn new(record: Record, has_secrets: bool, now: Time) -> Self {
        let mut lease = Lease::new(record.length, record.expires, record.is_renewable, now);
        lease.renews_early = has_secrets;

        Self {
            record,
            lease,
            retry: Retry::default(),
            request: Request::Renew,
            check_at: now,
            is_in_doubt: false,
            has_worked: record.was_renewed,
            may_renew: true,
            is_untrusted: false,
            was_called_for: false,
        }
    }

    /// A token that has read no secret is still looked up at once, which shows whether it works from this pod.
    pub(crate) fn delay_first_renewal(&mut self, has_secrets: bool, check_interval: Duration, jitter: &mut Jitter) {
        let due = self.lease.delay_first_renewal(check_interval, jitter);
        if has_secrets {
            self.check_at = self.check_at.max(due);
        }
    }

    pub(crate) fn id(&self) -> TokenId {
        self.record.id
    }

    pub(crate) fn record(&self) -> Record {
        Record { length: self.lease.length, expires: self.lease.expires, ..self.record }
    }

    /// Vault revokes a token at its last use, and its leases with it. So that one is never spent.
    pub(crate) fn spare_uses(&self) -> usize {
        self.record.uses_left.map_or(usize::MAX, |left| left.saturating_sub(1) as usize)
    }

    pub(crate) fn is_spent(&self) -> bool {
        self.spare_uses() == 0
    }

    /// A request that fails counts too, because it may have reached Vault.
    pub(crate) fn spend_use(&mut self) {
        self.record.uses_left = self.record.uses_left.map(|left| left.saturating_sub(1));
        self.settle();
    }

    /// A spent token is like one at its maximum TTL.
    pub(crate) fn settle(&mut self) {
        if self.is_spent() {
            self.lease.stop_renewing();
        }
    }

    pub(crate) fn is_waiting(&self) -> bool {
        self.retry.is_running()
    }

    pub(crate) fn is_first_try(&self) -> bool {
        self.retry.is_first_try()
    }

    /// Whether its requests fail, and no call has tried to fix that.
    pub(crate) fn has_new_error(&self) -> bool {
        self.retry.is_failing() && !self.was_called_for
    }

    pub(crate) fn health(&self) -> Health {
        // A token is replaced when a third is left.
        let warn_from = self.lease.expires.saturating_sub(self.lease.length / 6);
        Health {
            failure: self.retry.is_failing().then_some(Failure::VaultUnavailable),
            expiry: Some(Expiry { warn_from, at: self.lease.expires }),
            replaced: None,
        }
    }

    /// From when the token needs a call: for its replacement, or for a new address or CA of Vault.
    pub(crate) fn needs_call_from(&self, is_current: bool, may_help: bool) -> Option<Time> {
        let is_failing = self.retry.is_failing();
        let is_new_error = is_failing && may_help && !self.was_called_for;
        if is_new_error && self.is_untrusted {
            return Some(Time::ZERO);
        }

        let needs_call =
            if is_current { is_failing || !self.lease.extends } else { is_new_error && self.lease.extends };
        needs_call.then(|| self.lease.last_third())
    }

    /// When to send the next request. `is_checked`: a revocation must be noticed between renewals.
    pub(crate) fn request_at(&self, is_checked: bool) -> Option<Time> {
        let check_at = (self.is_in_doubt || is_checked).then_some(self.check_at);
        let due = self.lease.renew_at.into_iter().chain(check_at).min()?;
        Some(due.max(self.retry.earliest(Some(self.lease.expires))?))
    }

    /// Returns the request and its time limit.
    pub(crate) fn start_request(&mut self, now: Time) -> (Request, Duration) {
        let renews = self.lease.renew_at.is_some_and(|at| at <= now);
        self.request = if renews { Request::Renew } else { Request::Lookup };
        if renews {
            self.spend_use();
        }
        (self.request, self.retry.start(now, Some(self.lease.expires), REQUEST_MAX))
    }

    pub(crate) fn check_now(&mut self, now: Time) {
        self.check_at = now;
    }

    /// A read has proved as much as a lookup. Without jitter, the next lookup comes after the next read of that secret.
    pub(crate) fn accepted(&mut self, now: Time, check_interval: Duration) {
        if now < self.check_at && !self.is_in_doubt {
            self.check_at = now + check_interval;
        }
    }

    /// Asks Vault at once.
    pub(crate) fn ask_now(&mut self, now: Time) {
        self.check_now(now);
        self.lease.renew_now(now);
    }

    /// A call has brought the controller's current address and CAs of Vault.
    pub(crate) fn retry_after_call(&mut self, now: Time) {
        if self.retry.is_failing() {
            self.was_called_for = true;
            self.ask_now(now);
        }
        self.retry.reset_back_off();
    }

    pub(crate) fn answered(
        &mut self,
        answer: Answer,
        now: Time,
        check_interval: Duration,
        jitter: &mut Jitter,
    ) -> Option<Finding> {
        self.is_untrusted = answer == Answer::Untrusted;

        let retry_after = match answer {
            Answer::Rejected if !self.has_worked && !self.retry.is_failing() => Some(REPLICATION_WAIT),
            _ => answer.retry_after(),
        };
        if let Some(retry_after) = retry_after {
            self.retry.fail(now, retry_after, jitter);
            return None;
        }

        let asked = self.retry.succeed();
        let was_in_doubt = std::mem::take(&mut self.is_in_doubt);
        self.check_at = asked + jitter.apply(check_interval);
        self.was_called_for = false;

        match (answer, self.request) {
            (Answer::Renewed { granted, is_capped }, _) => {
                self.lease.renewed(asked, now, granted, is_capped, jitter);
                self.record.was_renewed = true;
                self.has_worked = true;
                self.may_renew = true;
                None
            }
            (Answer::Unknown, _) => Some(Finding::Revoked),
            (Answer::Rejected, _) => Some(if self.has_worked { Finding::Revoked } else { Finding::Unusable }),
            (_, Request::Renew) => {
                self.lease.refused(asked, jitter);
                if answer == Answer::Forbidden {
                    self.is_in_doubt = true;
                    self.check_at = now;
                }
                None
            }
            (Answer::Valid(left), _) => {
                self.has_worked = true;
                if let Some(left) = left {
                    self.lease.observed(asked, now, left);
                }
                self.lacks_permission(was_in_doubt)
            }
            (Answer::Forbidden, _) if self.record.was_renewed && was_in_doubt => Some(Finding::Revoked),
            // A policy may allow renewals and no lookups, so only a renewal can tell.
            (Answer::Forbidden, _) if self.record.was_renewed => {
                self.lease.renew_at = Some(now);
                None
            }
            _ => self.lacks_permission(was_in_doubt),
        }
    }

    /// Reports a missing permission once.
    fn lacks_permission(&mut self, was_in_doubt: bool) -> Option<Finding> {
        if !was_in_doubt || !self.may_renew {
            return None;
        }
        self.may_renew = false;
        Some(Finding::MayNotRenew)
    }
}
