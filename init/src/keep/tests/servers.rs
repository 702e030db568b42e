//! Vault and the controller, as a pod sees them. The answers are those of Vault 2.0 and OpenBao 2.7.

use std::time::Duration;

use super::scenario::{Health, Kind, Scenario, secs};
use crate::clock::Time;
use crate::keep::token::{Answer, Request, TokenId};

/// The controller gives a pod one secret_id in this time.
const CALL_INTERVAL: Duration = secs(60);

pub(super) struct VaultToken {
    pub(super) created: Time,
    /// The lease of the login.
    pub(super) first_lease: Duration,
    /// The latest lease that the maximum TTL has not cut.
    pub(super) full_lease: Duration,
    /// Also the time of a revocation.
    pub(super) expires: Time,
    pub(super) is_revoked: bool,
    pub(super) has_wrong_address: bool,
    pub(super) was_renewed: bool,
    pub(super) uses_left: Option<u32>,
}

/// The address and the CA of Vault. Each change counts up.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Route {
    pub(super) address: u32,
    pub(super) ca: u32,
}

pub(super) struct Servers {
    pub(super) scenario: Scenario,
    /// The index is the [`TokenId`].
    pub(super) tokens: Vec<VaultToken>,
    pub(super) ttl: Duration,
    pub(super) vault: Health,
    pub(super) controller: Health,
    pub(super) route: Route,
    pub(super) old_address_hangs: bool,
    pub(super) renewals_fail: bool,
    pub(super) renewals_untrusted: bool,
    pub(super) has_permission: bool,
    pub(super) binds_wrong_address: bool,
    pub(super) next_call_from: Time,
}

impl Servers {
    pub(super) fn new(scenario: &Scenario) -> Self {
        Self {
            scenario: scenario.clone(),
            tokens: Vec::new(),
            ttl: scenario.ttl,
            vault: Health::Up,
            controller: Health::Up,
            route: Route::default(),
            old_address_hangs: false,
            renewals_fail: false,
            renewals_untrusted: false,
            has_permission: true,
            binds_wrong_address: false,
            next_call_from: Time::ZERO,
        }
    }

    pub(super) fn token(&self, id: TokenId) -> &VaultToken {
        &self.tokens[id.0 as usize]
    }

    pub(super) fn works(&self, id: TokenId, now: Time) -> bool {
        now < self.token(id).expires && !self.token(id).has_wrong_address
    }

    pub(super) fn login(&mut self, now: Time) -> TokenId {
        let lease = self.lease(now, now);
        self.tokens.push(VaultToken {
            created: now,
            first_lease: lease,
            full_lease: lease,
            expires: now + lease,
            is_revoked: false,
            has_wrong_address: self.binds_wrong_address,
            was_renewed: false,
            uses_left: self.scenario.uses,
        });

        TokenId(self.tokens.len() as u32 - 1)
    }

    /// What a token from `created` gets now, in whole seconds.
    pub(super) fn lease(&self, created: Time, now: Time) -> Duration {
        let Kind::MaxTtl(percent) = self.scenario.kind else { return self.ttl };
        self.ttl.min(secs((created + self.scenario.ttl * percent / 100).saturating_sub(now).as_secs()))
    }

    pub(super) fn hangs(&self, route: Route) -> bool {
        if route.address == self.route.address { self.vault == Health::Hangs } else { self.old_address_hangs }
    }

    /// The error of any request over `route`.
    pub(super) fn outage(&self, route: Route) -> Option<Answer> {
        match self.vault {
            _ if route.address != self.route.address => Some(Answer::Failed { retry_after: Duration::ZERO }),
            Health::Hangs => Some(Answer::Failed { retry_after: Duration::ZERO }),
            _ if route.ca != self.route.ca || self.renewals_untrusted => Some(Answer::Untrusted),
            Health::Down(seconds) => Some(Answer::Failed { retry_after: secs(seconds) }),
            Health::Up => None,
        }
    }

    pub(super) fn answer(&mut self, id: TokenId, request: Request, route: Route, now: Time) -> Answer {
        if let Some(error) = self.outage(route) {
            return error;
        }

        let (works, token) = (self.works(id, now), self.token(id));
        let lease = self.lease(token.created, now);
        match request {
            _ if token.expires <= now && !self.scenario.has_terse_errors => Answer::Unknown,
            Request::Lookup if works && self.has_permission => Answer::Valid(Some(token.expires - now)),
            Request::Lookup if self.scenario.has_preflight && works => Answer::Valid(None),
            Request::Lookup if self.scenario.has_preflight => Answer::Rejected,
            _ if !works || !self.has_permission => Answer::Forbidden,
            _ if self.renewals_fail => Answer::Failed { retry_after: Duration::ZERO },
            _ if self.scenario.kind == Kind::Batch || lease.is_zero() => Answer::Refused,
            _ => {
                let (token, is_capped) = (&mut self.tokens[id.0 as usize], lease < self.ttl);
                (token.expires, token.was_renewed) = (now + lease, true);
                token.full_lease = if is_capped { token.full_lease.max(lease) } else { lease };
                Answer::Renewed { granted: lease, is_capped }
            }
        }
    }

    pub(super) fn revoke(&mut self, id: TokenId, now: Time) {
        let token = &mut self.tokens[id.0 as usize];
        if now < token.expires && self.scenario.kind != Kind::Batch {
            (token.expires, token.is_revoked) = (now, true);
        }
    }

    /// The new token of a call, or `Retry-After`.
    pub(super) fn call(&mut self, now: Time) -> Result<TokenId, Duration> {
        match (self.controller, self.vault) {
            (Health::Down(seconds), _) => Err(secs(seconds).min(CALL_INTERVAL)),
            (Health::Up, _) if now < self.next_call_from => Err(secs((self.next_call_from - now).as_secs() + 1)),
            (Health::Up, Health::Up) => {
                self.next_call_from = now + CALL_INTERVAL;
                Ok(self.login(now))
            }
            _ => Err(Duration::ZERO),
        }
    }
}
