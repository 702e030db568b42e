//! Single scenarios with secrets, with results that are more exact than the properties.

use super::engines::Value;
use super::examples::periodic;
use super::pod::Pod;
use super::scenario::{Fault, Health, Kind, Scenario, When, secs};
use super::secret_scenario::{Secret, SecretFault};
use crate::keep::decisions::Machine;
use crate::keep::events::{Action, Event};
use crate::keep::secrets::schedule::{LeaseId, Outcome, SecretAction, SecretEvent, SecretNotice, SourceRecord};
use crate::keep::token::{Record, TokenId};
use crate::secrets::read_vault::lifetime::{Lifetime, ScheduledRotation};

const fn lease(ttl: u64, max_ttl: u64) -> Secret {
    Secret::Lease { ttl: secs(ttl), max_ttl: secs(max_ttl), is_renewable: true }
}

/// A periodic token and one secret, for five periods after the last fault.
fn with(secret: Secret, period: u64, faults: &[(When, Fault)]) -> Scenario {
    Scenario { secrets: vec![secret], ..periodic(period, faults) }
}

/// The numbers of tokens and of database users.
fn counts(scenario: &Scenario) -> (usize, usize) {
    let pod = Pod::run(scenario).unwrap();
    assert!(pod.now < pod.engines.end(&pod.servers, pod.values[0]));
    (pod.servers.tokens.len(), pod.engines.leases.len())
}

/// It needs no request for a day.
const TOKEN: Record = Record {
    id: TokenId(0),
    length: secs(86_400),
    expires: secs(86_400),
    is_renewable: false,
    is_batch: false,
    is_first: true,
    was_renewed: true,
    uses_left: None,
};

fn machine(sources: Vec<SourceRecord>) -> Machine {
    Machine::new(periodic(1, &[]).settings, vec![TOKEN], Some(TOKEN.id), sources, secs(0), 1)
}

fn reads(actions: &[Action]) -> Vec<usize> {
    let source = |action: &Action| match action {
        Action::Secret(SecretAction::Read(source, ..)) => Some(*source),
        _ => None,
    };
    actions.iter().filter_map(source).collect()
}

#[test]
fn restarts_and_outages_cost_no_credentials() {
    let faults = [
        (When::After(10), Fault::Restart(10)),
        (When::After(20), Fault::Vault(Health::Down(0))),
        (When::After(49), Fault::Heal),
        (When::After(50), Fault::Restart(0)),
    ];
    assert_eq!(counts(&with(lease(600, 86_400), 600, &faults)).1, 1);
}

#[test]
fn each_maximum_ttl_costs_one_user() {
    // 3000 s, and a replacement each 1400 s.
    assert_eq!(counts(&with(lease(600, 1800), 600, &[])), (1, 3));
    assert_eq!(counts(&Scenario { kind: Kind::MaxTtl(300), ..with(lease(600, 86_400), 600, &[]) }), (3, 3));
}

#[test]
fn revoked_owner_costs_one_token_and_one_user() {
    let faults = [(When::After(10), Fault::Secret(SecretFault::RevokeOwners))];
    assert_eq!(counts(&with(lease(600, 86_400), 600, &faults)), (2, 2));
}

#[test]
fn first_lease_is_renewed_after_its_replacement() {
    let faults = [(When::After(10), Fault::Secret(SecretFault::RenewalsRefused)), (When::After(60), Fault::Heal)];
    let pod = Pod::run(&with(lease(600, 86_400), 600, &faults)).unwrap();
    assert_eq!(pod.values, [Value::Lease(LeaseId(1))]);
    assert!(pod.now < pod.engines.end(&pod.servers, Value::Lease(LeaseId(0))));
}

#[test]
fn outage_of_the_database_costs_no_user() {
    for start in (20..60).step_by(3) {
        for length in [2, 9, 25, 45] {
            let down = (When::After(start), Fault::Secret(SecretFault::DatabaseDown));
            let pod = Pod::run(&with(lease(600, 86_400), 600, &[down, (When::After(length), Fault::Heal)])).unwrap();
            assert_eq!(pod.engines.leases.len(), 1, "{length} % of the TTL, from {start} %");
        }
    }
}

#[test]
fn first_renewals_are_spread_over_minutes() {
    let length = secs(86_400);
    let token = Record { is_renewable: true, was_renewed: false, ..TOKEN };
    let lease = Lifetime::Lease { id: LeaseId(0), length, is_renewable: true };
    let first_request = |seed| {
        let sources = vec![SourceRecord::new(lease, secs(0), token.id, secs(300))];
        let mut machine = Machine::new(periodic(1, &[]).settings, Vec::new(), None, sources, secs(2), seed);
        let actions = machine.step(Event::NewToken(token), secs(2));
        assert!(matches!(actions[..], [Action::Save(_)]), "{actions:?}");
        machine.wake_at().unwrap().as_secs()
    };

    let mut times: Vec<_> = (0..100).map(first_request).collect();
    times.sort_unstable();
    assert!((30..60).contains(&times[0]) && (120..=180).contains(&times[99]), "{times:?}");
}

#[test]
fn log_names_each_unmet_condition_once() {
    let notices = |scenario: &Scenario| Pod::run(scenario).unwrap().secret_observer.notices;
    assert_eq!(notices(&with(lease(20, 86_400), 600, &[])), [SecretNotice::ShortTtl]);
    let mut capped = Scenario { kind: Kind::MaxTtl(150), ..with(lease(60, 86_400), 60, &[]) };
    assert_eq!(notices(&capped), [SecretNotice::ShortMaxTtl]);
    capped.settings.can_call = false;
    assert_eq!(notices(&capped), [SecretNotice::CannotCall, SecretNotice::Expired]);
}

#[test]
fn overdue_rotation_is_read_less_and_less_often() {
    let mut machine = machine(vec![SourceRecord::UNKNOWN]);
    let (mut now, mut count) = (secs(0), 0);
    while now < secs(120) {
        assert_eq!(reads(&machine.step(Event::Tick, now)), [0]);
        machine.step(Event::Secret(SecretEvent::Read(0, Outcome::Delivered(Lifetime::Rotates(secs(0))))), now);
        (now, count) = (machine.wake_at().unwrap(), count + 1);
    }

    assert!((7..=8).contains(&count), "{count}");
}

#[test]
fn useless_answer_never_causes_a_fast_loop() {
    let lease = |length| Lifetime::Lease { id: LeaseId(0), length, is_renewable: false };
    for life in [secs(0), secs(1)] {
        for useless in [Lifetime::Certificate(life), Lifetime::Token(life), lease(life)] {
            let mut machine = machine(vec![SourceRecord::UNKNOWN]);
            let mut now = secs(0);
            let mut count = 0;
            while now < secs(120) {
                if !reads(&machine.step(Event::Tick, now)).is_empty() {
                    machine.step(Event::Secret(SecretEvent::Read(0, Outcome::Delivered(useless))), now);
                    count += 1;
                }
                now = machine.wake_at().unwrap();
            }

            assert!((7..=8).contains(&count), "{useless:?}: {count}");
        }
    }
}

#[test]
fn pod_that_starts_before_a_late_rotation_follows_it() {
    let rotation = ScheduledRotation { left: secs(3600), age: secs(3600), may_be_due: true };
    let record = SourceRecord::new(Lifetime::Scheduled(rotation), secs(0), TokenId(0), secs(300));
    let mut machine = machine(vec![record]);
    assert_eq!(reads(&machine.step(Event::Tick, secs(1))), [0]);
}

#[test]
fn jump_of_the_wall_clock_issues_a_certificate() {
    let record = |lifetime| SourceRecord::new(lifetime, secs(0), TokenId(0), secs(300));
    let mut machine = machine(vec![record(Lifetime::Pinned), record(Lifetime::Certificate(secs(600)))]);
    assert!(reads(&machine.step(Event::Tick, secs(10))).is_empty());
    assert_eq!(reads(&machine.step(Event::ClockJumped, secs(10))), [1]);
}
