//! Tokens of a role with `token_num_uses`. Vault revokes one at its last use, and its leases with it.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;

use super::engines::Value;
use super::examples::periodic;
use super::pod::Pod;
use super::properties::{BACK_OFF, Property, Violation};
use super::scenario::{Fault, Scenario, When, secs};
use super::secret_scenario::{Secret, SecretFault, any_faults};
use crate::clock::Time;
use crate::keep::token::TokenId;

/// The init container needs one for each secret, and one more.
fn with_uses(scenarios: impl Strategy<Value = Scenario>) -> impl Strategy<Value = Scenario> {
    (scenarios, 1..20_u32)
        .prop_map(|(scenario, more)| Scenario { uses: Some(scenario.secrets.len() as u32 + more), ..scenario })
}

pub(super) fn with_any_faults() -> impl Strategy<Value = Scenario> {
    with_uses(any_faults())
}

/// The servers always work.
pub(super) fn without_outages() -> impl Strategy<Value = Scenario> {
    let fault =
        select(&[Fault::Secret(SecretFault::Put), Fault::Restart(0), Fault::Secret(SecretFault::KillAfterWrite)][..]);
    let faults = vec(((0..100_u32).prop_map(When::After), fault), 0..5);
    with_uses((faults, select(&[1_800, 3_600][..]), select(&[60, 300][..])).prop_map(|(faults, ttl, interval)| {
        let lease = Secret::Lease { ttl: secs(ttl), max_ttl: secs(86_400), is_renewable: true };
        let mut scenario =
            Scenario { secrets: vec![lease, Secret::Kv], is_tolerable: true, ..periodic(3_600, &faults) };
        scenario.settings.refresh_interval = secs(interval);
        scenario
    }))
}

impl Pod {
    /// A request reaches Vault, unless there is an outage.
    pub(super) fn spend_use(&mut self, id: TokenId) -> Result<(), Violation> {
        if self.servers.outage(self.route).is_some() {
            return Ok(());
        }

        let Some(left) = &mut self.servers.tokens[id.0 as usize].uses_left else { return Ok(()) };
        *left -= 1;

        let is_left = *left > 0;
        self.ensure(is_left, Property::Uses, "the last use of a token is spent")
    }

    /// Nothing happens until `until`.
    pub(super) fn check_uses_until(&self, until: Time) -> Result<(), Violation> {
        let scenario = &self.servers.scenario;
        if scenario.uses.is_none() || !scenario.is_tolerable || self.observer.stopped.is_some() {
            return Ok(());
        }

        for value in &self.values {
            // A read may wait for a call, and that for the one before it.
            let delay =
                if let Value::Version(_) = value { scenario.settings.refresh_interval + 3 * BACK_OFF } else { secs(0) };
            let end = self.engines.end(&self.servers, *value).saturating_add(delay);
            self.ensure(until < end, Property::Uses, "a new token comes too late")?;
        }

        Ok(())
    }
}
