//! The property test of the machine. A scenario is a pod's life with faults; `properties.rs` says what must hold.
//!
//! The scenarios are seeded. For more of them, set `KEEP_SCENARIOS`.

mod engines;
mod examples;
mod pod;
mod properties;
mod reports;
mod restarts;
mod scenario;
mod secret_examples;
mod secret_properties;
mod secret_scenario;
pub(crate) mod seeded_bugs;
mod servers;
mod uses;

use proptest::strategy::Strategy;
use proptest::test_runner::{Config, RngAlgorithm, TestCaseError, TestError, TestRng, TestRunner};

use self::pod::Pod;
use self::properties::Violation;
use self::scenario::{Scenario, scenario};
use self::secret_scenario::{any_faults, tolerable_faults};

/// A few seconds without optimisation.
const SCENARIOS: u32 = 3000;

/// These have several times as many steps.
const SECRET_SCENARIOS: u32 = 500;

/// These have a login for every few requests.
const USES_SCENARIOS: u32 = 100;

/// Returns the first scenario that violates a property.
fn search(
    scenarios: &impl Strategy<Value = Scenario>,
    cases: u32,
    max_shrink_iters: u32,
) -> Option<(Violation, Scenario)> {
    let config = Config { cases, max_shrink_iters, failure_persistence: None, ..Config::default() };
    let mut runner = TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::XorShift));
    let result = runner.run(scenarios, |scenario| Pod::run(&scenario).map(drop).map_err(|_| TestCaseError::fail("")));
    match result.err()? {
        TestError::Fail(_, scenario) => Some((Pod::run(&scenario).err().unwrap(), scenario)),
        TestError::Abort(why) => panic!("{why}"),
    }
}

fn assert_properties(scenarios: &impl Strategy<Value = Scenario>, cases: u32) {
    let cases = std::env::var("KEEP_SCENARIOS").map_or(cases, |count| count.parse().unwrap());
    if let Some((violation, scenario)) = search(scenarios, cases, 10_000) {
        panic!("{:?}: {}\n{scenario:?}\n{}", violation.property, violation.what, violation.history);
    }
}

#[test]
fn properties_hold_in_all_scenarios() {
    assert_properties(&scenario(), SCENARIOS);
}

#[test]
fn credentials_outlast_outages_of_half_a_ttl() {
    assert_properties(&tolerable_faults(), SECRET_SCENARIOS);
}

#[test]
fn properties_of_secrets_hold_with_any_faults() {
    assert_properties(&any_faults(), SECRET_SCENARIOS);
}

#[test]
fn restarts_in_place_and_refreshes_outlast_any_kill() {
    assert_properties(&restarts::scenarios(), SECRET_SCENARIOS);
}

#[test]
fn limited_token_is_replaced_before_its_last_use() {
    assert_properties(&uses::without_outages(), USES_SCENARIOS);
    assert_properties(&uses::with_any_faults(), USES_SCENARIOS);
}
