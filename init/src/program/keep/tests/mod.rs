//! The property test of the machine. A scenario is a pod's life with faults; `properties.rs` says what must hold.
//!
//! The scenarios are seeded. For more of them, set `KEEP_SCENARIOS`.

mod examples;
mod pod;
mod properties;
mod scenario;
pub(super) mod seeded_bugs;
mod servers;

use proptest::test_runner::{Config, RngAlgorithm, TestCaseError, TestError, TestRng, TestRunner};

use self::pod::Pod;
use self::properties::{Property, Violation};
use self::scenario::{Scenario, scenario};
use self::seeded_bugs::{BUG, Bug};

/// A few seconds without optimisation.
const SCENARIOS: u32 = 3000;

/// Returns the first scenario that violates a property.
fn search(cases: u32, max_shrink_iters: u32) -> Option<(Violation, Scenario)> {
    let config = Config { cases, max_shrink_iters, failure_persistence: None, ..Config::default() };
    let mut runner = TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::XorShift));
    let result = runner.run(&scenario(), |scenario| Pod::run(&scenario).map(drop).map_err(|_| TestCaseError::fail("")));
    match result.err()? {
        TestError::Fail(_, scenario) => Some((Pod::run(&scenario).err().unwrap(), scenario)),
        TestError::Abort(why) => panic!("{why}"),
    }
}

#[test]
fn properties_hold_in_all_scenarios() {
    let cases = std::env::var("KEEP_SCENARIOS").map_or(SCENARIOS, |count| count.parse().unwrap());
    if let Some((violation, scenario)) = search(cases, 10_000) {
        panic!("{:?}: {}\n{scenario:?}\n{}", violation.property, violation.what, violation.history);
    }
}

#[test]
fn model_finds_each_seeded_bug() {
    use Property::{Cost, OldTokens, Ready, ValidToken};
    for (bug, properties) in [
        (Bug::WaitsPastExpiry, &[ValidToken, OldTokens][..]),
        (Bug::HangsPastExpiry, &[ValidToken, OldTokens]),
        (Bug::NoGap, &[Cost]),
        (Bug::IgnoresRetryAfter, &[Cost]),
        (Bug::ShortLeaseIsCapped, &[Cost]),
        (Bug::NoChecks, &[Ready]),
        (Bug::NeedsInvalidToken, &[Ready]),
        (Bug::NoCallAfterError, &[ValidToken, OldTokens]),
        (Bug::CallsForSameError, &[Cost]),
        (Bug::ReplacesAtOnce, &[Cost]),
        (Bug::CallsWithoutPause, &[Cost]),
        (Bug::DropsFirstToken, &[OldTokens]),
        (Bug::DropsReplacedToken, &[OldTokens]),
        (Bug::ForgetsAtRestart, &[OldTokens]),
        (Bug::LeavesDeadToken, &[Ready]),
        (Bug::RevokesOnlyCurrent, &[OldTokens]),
        (Bug::RevokesBatchTokens, &[Cost]),
    ] {
        BUG.set(Some(bug));
        let (violation, _) = search(SCENARIOS, 0).unwrap_or_else(|| panic!("the model does not find {bug:?}"));
        assert!(properties.contains(&violation.property), "{bug:?}: {:?}: {}", violation.property, violation.what);
    }
    BUG.set(None);
}
