//! The section `limits`.

use std::time::Duration;

use super::*;
use domain::limits::{Limits, Rate};

fn with_limits(flow: &str) -> String {
    format!("{MINIMAL}limits: {{{flow}}}\n")
}

#[test]
fn defaults_and_every_key() {
    assert_eq!(accept(MINIMAL).limits, Limits::default());

    let limits = accept(&with_limits(
        "inFlight: 50, vaultRequestsPerSecond: 200, perRolePerSecond: '0.5', perNamespacePerSecond: 12.25, \
         crashLoopMax: 5s",
    ))
    .limits;

    let want = Limits {
        in_flight: 50,
        vault: Rate::per_second(200),
        role: Rate::from_thousandths(500).unwrap(),
        namespace: Rate::from_thousandths(12_250).unwrap(),
        crash_loop: Duration::from_secs(5),
    };
    assert_eq!(limits, want);
}

#[test]
fn invalid_limits_are_rejected() {
    for key in ["vaultRequestsPerSecond", "perRolePerSecond", "perNamespacePerSecond"] {
        for value in ["0", "0.009", "-1", "1000001", "fast", "5/s", "1e3", "0.0001", "[1]", "{a: 1}"] {
            let yaml = with_limits(&format!("{key}: {value}"));
            assert_eq!(problem_keys(&yaml), [format!("limits.{key}")], "{value}");
        }

        let error = reject(&with_limits(&format!("{key}: 0"))).to_string();
        assert!(
            error.contains("(line 8) must be a rate per second such as 200 or 0.5, from 0.01 to 1000000"),
            "{error}"
        );
    }

    for value in ["0", "-1", "2.5", "10001", "all", "1e3"] {
        let yaml = with_limits(&format!("inFlight: {value}"));
        assert_eq!(problem_keys(&yaml), ["limits.inFlight"], "{value}");
    }

    let error = reject(&with_limits("inFlight: 0")).to_string();
    assert!(error.contains("must be a whole number of deliveries, from 1 to 10000"), "{error}");

    for value in ["0", "5", "999ms", "-1s", "4m1s", "5 minutes"] {
        let yaml = with_limits(&format!("crashLoopMax: {value}"));
        assert_eq!(problem_keys(&yaml), ["limits.crashLoopMax"], "{value}");
    }
}

#[test]
fn all_problems_are_reported_at_once() {
    let yaml = with_limits(
        "inFlight: 0, vaultRequestsPerSecond: 0, perRolePerSecond: x, perNamespacePerSecond: -1, \
                            crashLoopMax: 1h",
    );
    assert_eq!(reject(&yaml).problems().len(), 5);
}

#[test]
fn restarts_are_off_unless_enabled() {
    let calls = "raft: {secrets: 6b1f0c9d2e3a4b5c6d7e8f90a1b2c3d4canary}\ncalls: {address: ':45680'}";
    let with = |flow: &str| format!("{MINIMAL}{calls}\nrestarts: {{{flow}}}\n");
    assert_eq!(accept(&with("inFlight: 2")).restarts, None);
    let limits = accept(&with("enabled: true, inFlight: 2, interval: 1h")).restarts.unwrap();
    assert_eq!((limits.in_flight, limits.interval), (Some(2), Some(Duration::from_hours(1))));
    assert_eq!(accept(&with("enabled: true")).restarts.unwrap().interval, None);
    assert_eq!(problem_keys(&with("inFlight: 101, interval: 0s")), ["restarts.inFlight", "restarts.interval"]);
}
