//! The facts that `explain` prints below its conclusion.

use domain::report::ReportStatus;
use domain::restart::{Obstacle, RestartState};
use domain::work::Fact;

use super::*;

#[test]
fn facts_contain_no_accessors() {
    let mut case = case();
    let (key, mut known) = entry(AttemptState::Issued, false);
    known.attempts[0].accessors =
        Some(domain::ledger::Accessors { wrapping: "accessor-canary".into(), secret_id: None });
    case.ledger = vec![(key, known)];

    let printed = facts(&case.facts(), Timestamp(10_000));
    let text = |name: &str| printed.iter().find(|fact| fact.name == name).map(|fact| fact.text.as_str());
    assert_eq!(text("pod"), Some("uid uid-1, Pending, node node-1, address 10.0.0.1"));
    assert_eq!(text("annotations"), Some("AppRole \"web\", init container \"install\""));
    assert_eq!(text("initContainer"), Some("running for 9 s, containerd://a"));
    assert_eq!(text("ledger"), Some("install containerd://a: open; attempt 0a issued in term 7"));
    assert_eq!(text("replica"), Some("is the leader"));
    assert_eq!(text("work"), Some("waits for its next attempt, seen running for 9 s, its turn comes in 2 s"));
    assert_eq!((text("vault"), text("watch")), (Some("usable"), None));
    assert!(!format!("{printed:?}").contains("accessor-canary"));

    let printed = report_facts(&ReportStatus {
        is_outdated: true,
        replaced_expires_in: Some(Duration::from_secs(600)),
        restart: Some(RestartState::Blocked(Obstacle::Unready)),
        ..ReportStatus::default()
    });

    let lines: Vec<String> = printed.iter().map(|fact| format!("{}: {}", fact.name, fact.text)).collect();
    let blocked = format!("restart: not possible: {}", Obstacle::Unready.problem());
    assert_eq!(
        lines,
        ["keep: has newer values than the application", "keep: the first credentials expire in 10 min", &blocked]
    );
}

#[test]
fn many_starts_and_attempts_are_shortened() {
    let mut case = case();
    let many = |n: u32| {
        let (mut key, mut one) = entry(AttemptState::Over(Verdict::Refused), true);
        key.generation = n;
        one.attempts = vec![one.attempts[0].clone(); 64];
        (key, one)
    };
    case.ledger = (0..40).map(many).collect();

    let printed = facts(&case.facts(), Timestamp(10_000));
    let ledger: Vec<&Fact> = printed.iter().filter(|fact| fact.name == "ledger").collect();
    assert_eq!(ledger.len(), 5);
    assert!(ledger[0].text.contains("59 earlier attempts") && ledger[0].text.len() < 500, "{}", ledger[0].text);
}
