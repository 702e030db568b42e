//! Circuit breakers for Vault and for each refused role: after a failure a single probe asks Vault, and all other
//! pods wait.
//!
//! The breaker is checked just before the request to Vault and gets its result at once, so that an unreachable or
//! hanging pod does not delay the recovery of the others.

use std::collections::HashMap;
use std::time::Duration;

use tokio::time::Instant;

use domain::announcement::Announcement;
use domain::backoff::{Backoff, ELECTION, ELECTION_FAILURES, ROLE, VAULT};
use domain::ids::RoleName;
use domain::vault_error::VaultError;

/// Only roles that Vault refuses are remembered, but a pod's author can invent any number of them. When the map is
/// full, the role with the earliest retry is dropped.
const MAX_REFUSED_ROLES: usize = 1_024;

/// Longer than a request to Vault may take. While a probe runs, the others wait no longer than for a Vault that is
/// down.
const PROBE_LIMIT: Duration = VAULT.max;

/// Closed until the first failure.
#[derive(Clone, Debug)]
struct CircuitBreaker {
    schedule: Backoff,
    failures: u32,
    open_until: Instant,
    /// A single request is testing whether Vault works again.
    probing: bool,
    /// Set while Vault's own `Retry-After` applies.
    retry_after_at: Option<Instant>,
    /// `None` while it never failed.
    cause: Option<Announcement>,
}

impl CircuitBreaker {
    fn new(schedule: Backoff, now: Instant) -> Self {
        Self { schedule, failures: 0, open_until: now, probing: false, retry_after_at: None, cause: None }
    }

    fn fail(&mut self, role: &RoleName, error: &VaultError, now: Instant, random: f64) {
        self.cause = Some(Announcement::of_vault_error(role, error));

        // Requests that were in flight at the first failure say nothing new: count one failure a step.
        if self.failures == 0 || self.probing || now >= self.open_until {
            self.failures += 1;
            self.probing = false;

            let at_least = error.retry_after();
            self.retry_after_at = at_least.map(|_| now);

            let is_election = error.may_be_election() && self.failures <= ELECTION_FAILURES;
            let schedule = if is_election { ELECTION } else { self.schedule };
            self.open_until = now + schedule.wait(self.failures, random).max(at_least.unwrap_or_default());
        }
    }
}

/// One breaker for Vault as a whole and one for each refused role.
#[derive(Debug)]
pub(super) struct CircuitBreakers {
    vault: CircuitBreaker,
    roles: HashMap<RoleName, CircuitBreaker>,
}

impl CircuitBreakers {
    pub(super) fn new(now: Instant) -> Self {
        Self { vault: CircuitBreaker::new(VAULT, now), roles: HashMap::new() }
    }

    /// Why requests for `role` have to wait at `now`, and until when.
    pub(super) fn blocked(&self, role: &RoleName, now: Instant) -> Option<(Announcement, Instant)> {
        let before = self.roles.get(role).into_iter().chain([&self.vault]);
        let mut blocking = before.filter(|breaker| now < breaker.open_until);
        blocking.find_map(|breaker| Some((breaker.cause.clone()?, breaker.open_until)))
    }

    /// Whether Vault may be asked for `role` at `now`. After a failure only the first caller may. It must report the
    /// result with [`CircuitBreakers::record_result`].
    pub(super) fn allow(&mut self, role: &RoleName, now: Instant) -> bool {
        // Check both breakers before starting a probe: otherwise the others would wait for a probe that is never
        // sent.
        if self.blocked(role, now).is_some() {
            return false;
        }

        let before = self.roles.get_mut(role).into_iter().chain([&mut self.vault]);
        for breaker in before.filter(|breaker| breaker.failures > 0) {
            breaker.open_until = now + PROBE_LIMIT;
            breaker.probing = true;
        }

        true
    }

    /// Records the result of a request for `role` that was sent at `asked`. Returns whether a breaker closed, so that
    /// waiting pods can be woken.
    pub(super) fn record_result(
        &mut self,
        role: &RoleName,
        asked: Instant,
        error: Option<&VaultError>,
        now: Instant,
        random: f64,
    ) -> bool {
        // An error in one pod's request says nothing about other pods: Vault serves the role.
        match error.filter(|error| !error.concerns_request_alone()) {
            None => {
                let role_was_refused = self.roles.remove(role).is_some();
                self.vault_answered(asked, now) || role_was_refused
            }
            Some(error) if error.concerns_role_alone() => {
                self.refused_role(role, now).fail(role, error, now, random);
                self.vault_answered(asked, now)
            }
            Some(error) => {
                self.vault.fail(role, error, now, random);

                // The probe learnt nothing about the role: the next request probes again.
                if let Some(breaker) = self.roles.get_mut(role).filter(|breaker| breaker.probing) {
                    breaker.probing = false;
                    breaker.open_until = now;
                }

                false
            }
        }
    }

    /// Vault answered a request that was sent at `asked`. Returns whether that closed its breaker.
    fn vault_answered(&mut self, asked: Instant, now: Instant) -> bool {
        // An answer to a request from before Vault's `Retry-After` does not end that wait.
        let closes = self.vault.failures > 0 && self.vault.retry_after_at.is_none_or(|since| asked > since);
        if closes {
            self.vault = CircuitBreaker::new(VAULT, now);
        }
        closes
    }

    fn refused_role(&mut self, role: &RoleName, now: Instant) -> &mut CircuitBreaker {
        if self.roles.len() >= MAX_REFUSED_ROLES && !self.roles.contains_key(role) {
            let soonest = self.roles.iter().min_by_key(|(_, breaker)| breaker.open_until).map(|(role, _)| role.clone());
            soonest.map(|role| self.roles.remove(&role));
        }
        self.roles.entry(role.clone()).or_insert_with(|| CircuitBreaker::new(ROLE, now))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn role(name: &str) -> RoleName {
        RoleName::parse(name).unwrap()
    }

    fn at(start: Instant, millis: u64) -> Instant {
        start + Duration::from_millis(millis)
    }

    /// Sends a request that fails at `now`; returns when the next one is allowed.
    fn fails(breakers: &mut CircuitBreakers, name: &str, error: &VaultError, now: Instant) -> Instant {
        assert!(!breakers.record_result(&role(name), now, Some(error), now, 0.0));
        breakers.blocked(&role(name), now).unwrap().1
    }

    #[test]
    fn while_vault_is_down_only_one_request_probes() {
        let start = Instant::now();
        let mut breakers = CircuitBreakers::new(start);
        for _ in 0..64 {
            assert!(breakers.allow(&role("a"), start));
        }

        for _ in 0..64 {
            fails(&mut breakers, "a", &VaultError::Sealed, start);
        }

        assert!(!breakers.allow(&role("a"), start));
        assert!(breakers.allow(&role("a"), at(start, 1000)));
        assert!(!breakers.allow(&role("b"), at(start, 1001)));

        fails(&mut breakers, "a", &VaultError::Sealed, at(start, 1002));
        assert!(!breakers.allow(&role("b"), at(start, 1010)));
        assert!(breakers.allow(&role("b"), at(start, 2000)));
        assert!(breakers.record_result(&role("b"), at(start, 2000), None, at(start, 2001), 0.0));
        assert!(breakers.allow(&role("a"), at(start, 2001)));
    }

    #[test]
    fn end_of_an_election_is_noticed_soon() {
        let start = Instant::now();
        let mut breakers = CircuitBreakers::new(start);
        let mut now = start;
        while now < at(start, 120_000) {
            let next = fails(&mut breakers, "a", &VaultError::Standby, now);
            assert!(next - now <= ELECTION.max || now > at(start, 25_000));
            assert!(next - now > ELECTION.max || now < at(start, 60_000), "a long outage gets few requests");
            now = next;
        }
    }

    #[test]
    fn a_refused_role_delays_no_other() {
        let start = Instant::now();
        let mut breakers = CircuitBreakers::new(start);
        let until = fails(&mut breakers, "missing", &VaultError::UnknownRole, start);

        let cause = Announcement::RoleRefused(role("missing"), VaultError::UnknownRole.problem());
        assert_eq!(breakers.blocked(&role("missing"), start), Some((cause, until)));
        assert!(!breakers.allow(&role("missing"), start));
        assert!(breakers.allow(&role("good"), start));
        assert!(until >= start + ROLE.initial / 2);
        assert_eq!(breakers.blocked(&role("missing"), until), None, "the wait is over");
    }

    #[test]
    fn one_pods_refused_request_opens_no_breaker() {
        let start = Instant::now();
        let mut breakers = CircuitBreakers::new(start);
        let refused = VaultError::Rejected { status: 400, cause: "invalid metadata".into() };
        for millis in 0..100 {
            assert!(breakers.allow(&role("a"), at(start, millis)));
            breakers.record_result(&role("a"), at(start, millis), Some(&refused), at(start, millis), 0.0);
        }

        assert_eq!(breakers.blocked(&role("a"), at(start, 100)), None);
    }

    #[test]
    fn vaults_retry_after_is_honoured() {
        let start = Instant::now();
        let mut breakers = CircuitBreakers::new(start);
        let limited = VaultError::RateLimited { retry_after: Some(Duration::from_secs(7)), words: None };
        let until = fails(&mut breakers, "a", &limited, start);
        assert_eq!(until, start + Duration::from_secs(7));

        // In a burst, Vault serves some requests after it has rejected others.
        assert!(!breakers.record_result(&role("a"), start, None, at(start, 5), 0.0));
        assert!(!breakers.allow(&role("a"), at(start, 6_999)));
        assert!(breakers.allow(&role("a"), until));
        assert!(breakers.record_result(&role("a"), until, None, until, 0.0));
    }

    #[test]
    fn a_role_is_probed_again_after_an_error_of_vault() {
        let start = Instant::now();
        let mut breakers = CircuitBreakers::new(start);
        let probed = fails(&mut breakers, "a", &VaultError::UnknownRole, start);
        assert!(breakers.allow(&role("a"), probed));

        let until = fails(&mut breakers, "a", &VaultError::Sealed, probed);
        assert!(until < probed + VAULT.initial);
        assert!(breakers.allow(&role("a"), until));
    }

    #[test]
    fn a_role_is_not_probed_while_vault_is_down() {
        let start = Instant::now();
        let mut breakers = CircuitBreakers::new(start);
        let until = fails(&mut breakers, "a", &VaultError::UnknownRole, start);

        let limited = VaultError::RateLimited { retry_after: Some(Duration::from_secs(10)), words: None };
        let vault_until = fails(&mut breakers, "b", &limited, start);
        assert!(until < vault_until);
        assert!(!breakers.allow(&role("a"), until));
        assert!(breakers.blocked(&role("a"), until).is_some_and(|(_, at)| at == vault_until));
        assert!(breakers.allow(&role("a"), vault_until));
    }

    #[test]
    fn invented_roles_cannot_fill_the_memory() {
        let start = Instant::now();
        let mut breakers = CircuitBreakers::new(start);
        for n in 0..5_000 {
            breakers.record_result(&role(&format!("r{n}")), start, Some(&VaultError::UnknownRole), start, 0.5);
        }
        assert_eq!(breakers.roles.len(), MAX_REFUSED_ROLES);
    }
}
