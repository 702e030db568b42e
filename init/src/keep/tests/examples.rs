//! Single scenarios, with results that are more exact than the properties.

use std::time::Duration;

use super::pod::Pod;
use super::scenario::{Fault, Health, Kind, Scenario, When, secs};
use crate::keep::decisions::{Machine, Settings};
use crate::keep::events::{Action, Event, Notice};
use crate::keep::token::{Answer, Record, Request, TokenId};

const SETTINGS: Settings =
    Settings { can_call: true, revokes: false, check_interval: secs(300), refresh_interval: secs(300) };
const FIRST: TokenId = TokenId(0);

/// A periodic token, with five periods after the last fault.
pub(super) fn periodic(period: u64, faults: &[(When, Fault)]) -> Scenario {
    Scenario {
        settings: SETTINGS,
        kind: Kind::Periodic,
        ttl: secs(period),
        uses: None,
        has_terse_errors: false,
        has_preflight: true,
        verifies: false,
        latency: Duration::from_millis(10),
        secrets: Vec::new(),
        is_tolerable: false,
        faults: faults.to_vec(),
        end: When::After(500),
        seed: 1,
    }
}

/// The number of logins, and whether the pod's first token still works.
fn outcome(scenario: &Scenario) -> (usize, bool) {
    let pod = Pod::run(scenario).unwrap();
    assert!(pod.servers.works(pod.file.unwrap(), pod.now));
    (pod.servers.tokens.len(), pod.servers.works(FIRST, pod.now))
}

#[test]
fn first_token_survives_a_new_ca_or_address() {
    for fault in [Fault::NewCa, Fault::NewAddress { hangs: false }, Fault::NewAddress { hangs: true }] {
        let faults = [(When::After(10), fault), (When::After(200), Fault::Restart(10)), (When::After(200), fault)];
        assert_eq!(outcome(&periodic(180, &faults)), (3, true), "{fault:?}");
    }
}

#[test]
fn lowered_period_needs_no_new_token() {
    assert_eq!(outcome(&periodic(600, &[(When::After(10), Fault::SetTtl(10))])), (1, true));
}

#[test]
fn vault_may_return_just_before_the_expiry() {
    for health in [Health::Down(0), Health::Down(3600), Health::Hangs] {
        let scenario = periodic(180, &[(When::After(1), Fault::Vault(health)), (When::BeforeExpiry, Fault::Heal)]);
        let settings = Settings { can_call: false, ..SETTINGS };
        assert_eq!(outcome(&Scenario { settings, ..scenario }), (1, true), "{health:?}");
    }
}

#[test]
fn revoked_token_is_replaced_within_minutes() {
    for (has_terse_errors, has_preflight) in [(false, true), (true, true), (true, false)] {
        let scenario = periodic(30_500, &[(When::After(1), Fault::RevokeCurrent)]);
        let scenario = Scenario { has_terse_errors, has_preflight, end: When::After(1), ..scenario };
        assert_eq!(outcome(&scenario), (2, false));
    }
}

#[test]
fn token_without_permission_lasts_its_lease() {
    let scenario = Scenario { end: When::After(60), ..periodic(21_600, &[(When::After(0), Fault::Permission(false))]) };
    assert_eq!(outcome(&scenario), (1, true));
    assert_eq!(Pod::run(&scenario).unwrap().observer.notices, [Notice::MayNotRenew]);
}

#[test]
fn unusable_tokens_pause_the_calls() {
    for (verifies, logins) in [(true, 2), (false, 3)] {
        let faults = [(When::After(1), Fault::WrongAddress(true)), (When::After(0), Fault::RevokeCurrent)];
        let pod = Pod::run(&Scenario { verifies, ..periodic(600, &faults) }).unwrap();
        assert_eq!((pod.servers.tokens.len(), pod.file), (logins, None));
        assert_eq!(pod.observer.notices, [Notice::CallsPaused]);
    }
}

#[test]
fn jump_of_the_wall_clock_starts_a_renewal() {
    let (length, expires) = (secs(600), secs(600));
    let record = Record {
        id: FIRST,
        length,
        expires,
        is_renewable: true,
        is_batch: false,
        is_first: true,
        was_renewed: true,
        uses_left: None,
    };

    let mut machine = Machine::new(SETTINGS, vec![record], Some(FIRST), Vec::new(), secs(0), 1);
    machine.step(Event::Tick, secs(0));
    machine.step(Event::Answered(FIRST, Answer::Renewed { granted: length, is_capped: false }), secs(0));
    assert_eq!(machine.step(Event::Tick, secs(10)), []);
    assert_eq!(machine.step(Event::ClockJumped, secs(10)), [Action::Ask(FIRST, Request::Renew, secs(10))]);
}
