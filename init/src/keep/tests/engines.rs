//! Vault's secrets engines, as a pod sees them.

use std::time::Duration;

use super::scenario::{Kind, secs};
use super::secret_scenario::{Secret, SecretFault};
use super::servers::{Route, Servers};
use crate::clock::Time;
use crate::keep::secrets::schedule::{LeaseId, SourceId};
use crate::keep::token::{Answer, TokenId};
use crate::secrets::read_vault::lifetime::{Lifetime, ScheduledRotation};

const SERVER_ERROR: Answer = Answer::Failed { retry_after: Duration::ZERO };

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Value {
    Pinned,
    /// The index of the next [`SecretFault::Put`].
    Version(usize),
    Password {
        rotates: Time,
    },
    Token {
        issued: Time,
        expires: Time,
    },
    Certificate {
        issued: Time,
        expires: Time,
    },
    Lease(LeaseId),
}

pub(super) struct VaultLease {
    pub(super) source: SourceId,
    pub(super) owner: TokenId,
    pub(super) ttl: Duration,
    pub(super) created: Time,
    /// Also the time of a revocation.
    pub(super) expires: Time,
    /// No renewal goes beyond it.
    pub(super) max_expires: Time,
    pub(super) is_revoked: bool,
}

#[derive(Default)]
pub(super) struct Engines {
    /// The index is the [`LeaseId`]. Each is a user in the database.
    pub(super) leases: Vec<VaultLease>,
    pub(super) puts: Vec<Time>,
    /// A fault that lasts.
    pub(super) fault: Option<SecretFault>,
}

impl Engines {
    pub(super) fn lease(&self, id: LeaseId) -> &VaultLease {
        &self.leases[id.0 as usize]
    }

    /// When the value stops working, or is outdated.
    pub(super) fn end(&self, servers: &Servers, value: Value) -> Time {
        match value {
            Value::Pinned => Time::MAX,
            Value::Version(next) => self.puts.get(next).copied().unwrap_or(Time::MAX),
            Value::Password { rotates: end }
            | Value::Token { expires: end, .. }
            | Value::Certificate { expires: end, .. } => end,
            Value::Lease(id) => self.lease(id).expires.min(servers.token(self.lease(id).owner).expires),
        }
    }

    pub(super) fn inject(&mut self, fault: SecretFault, servers: &mut Servers, values: &[Value], now: Time) {
        let in_files = self.leases.iter_mut().zip(0..).filter(|(_, id)| values.contains(&Value::Lease(LeaseId(*id))));
        let in_files = in_files.map(|(lease, _)| lease).filter(|lease| now < lease.expires);
        match fault {
            SecretFault::Put => self.puts.push(now),
            SecretFault::RevokeLeases => in_files.for_each(|lease| (lease.expires, lease.is_revoked) = (now, true)),
            SecretFault::RevokeOwners => in_files.for_each(|lease| servers.revoke(lease.owner, now)),
            lasting => self.fault = Some(lasting),
        }
    }

    /// The error of any request with this token.
    fn refusal(servers: &Servers, token: TokenId, route: Route, now: Time) -> Option<Answer> {
        let is_unknown = servers.token(token).expires <= now && !servers.scenario.has_terse_errors;
        let refusal = if is_unknown { Answer::Unknown } else { Answer::Forbidden };
        servers.outage(route).or((!servers.works(token, now)).then_some(refusal))
    }

    pub(super) fn read(
        &mut self,
        servers: &Servers,
        source: SourceId,
        token: TokenId,
        route: Route,
        now: Time,
    ) -> Result<(Value, Lifetime<LeaseId>), Answer> {
        match (Self::refusal(servers, token, route, now), self.fault, servers.scenario.secrets[source]) {
            (Some(refusal), ..) => Err(refusal),
            (_, Some(SecretFault::Deleted), _) => Err(Answer::Refused),
            (_, Some(SecretFault::DatabaseDown), Secret::Lease { .. }) => Err(SERVER_ERROR),
            _ => Ok(self.create(servers, source, token, now)),
        }
    }

    pub(super) fn create(
        &mut self,
        servers: &Servers,
        source: SourceId,
        owner: TokenId,
        now: Time,
    ) -> (Value, Lifetime<LeaseId>) {
        match servers.scenario.secrets[source] {
            Secret::Kv => (Value::Version(self.puts.len()), Lifetime::Static),
            Secret::Pinned => (Value::Pinned, Lifetime::Pinned),
            Secret::StaticRole { period } => {
                let rotates = period * (now.as_secs() / period.as_secs() + 1) as u32;
                (Value::Password { rotates }, Lifetime::Rotates(whole_seconds(now, rotates)))
            }
            Secret::ScheduledRole { period, delay } => {
                let next_after = |time: Time| period * (time.as_secs() / period.as_secs() + 1) as u32;
                let rotates = next_after(now - delay) + delay;
                let age = whole_seconds(rotates - period, now);
                let second = now.as_secs() % 60;
                let may_be_due = second < 10 && age > secs(second);
                let rotation = ScheduledRotation { left: whole_seconds(now, next_after(now)), age, may_be_due };
                (Value::Password { rotates }, Lifetime::Scheduled(rotation))
            }
            Secret::Token { life } => (Value::Token { issued: now, expires: now + life }, Lifetime::Token(life)),
            Secret::Certificate { life } => {
                (Value::Certificate { issued: now, expires: now + life }, Lifetime::Certificate(life))
            }
            Secret::Lease { ttl, max_ttl, is_renewable } => {
                let (id, expires, max_expires) = (LeaseId(self.leases.len() as u32), now + ttl, now + max_ttl);
                self.leases.push(VaultLease {
                    source,
                    owner,
                    ttl,
                    created: now,
                    expires,
                    max_expires,
                    is_revoked: false,
                });

                (Value::Lease(id), Lifetime::Lease { id, length: ttl, is_renewable })
            }
        }
    }

    pub(super) fn check(&self, servers: &Servers, id: LeaseId, token: TokenId, route: Route, now: Time) -> Answer {
        match Self::refusal(servers, token, route, now) {
            Some(refusal) => refusal,
            None if !servers.has_permission => Answer::Forbidden,
            None if self.end(servers, Value::Lease(id)) <= now => Answer::Unknown,
            None => Answer::Valid(None),
        }
    }

    pub(super) fn renew(&mut self, servers: &Servers, id: LeaseId, token: TokenId, route: Route, now: Time) -> Answer {
        if let Some(refusal) = Self::refusal(servers, token, route, now) {
            return refusal;
        }

        let has_ended = self.end(servers, Value::Lease(id)) <= now;
        let lease = &mut self.leases[id.0 as usize];
        let mut granted = lease.ttl.min(whole_seconds(now, lease.max_expires));
        if servers.scenario.kind == Kind::Batch {
            granted = granted.min(whole_seconds(now, servers.token(lease.owner).expires));
        }

        match self.fault {
            _ if !servers.has_permission => Answer::Forbidden,
            _ if has_ended => Answer::Unknown,
            Some(SecretFault::RenewalsFail) => SERVER_ERROR,
            Some(SecretFault::DatabaseDown | SecretFault::RenewalsRefused) => Answer::Refused,
            _ if granted.is_zero() => Answer::Refused,
            _ => {
                lease.expires = now + granted;
                Answer::Renewed { granted, is_capped: false }
            }
        }
    }
}

fn whole_seconds(from: Time, until: Time) -> Duration {
    secs(until.saturating_sub(from).as_secs())
}
