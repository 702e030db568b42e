use super::*;
use crate::ids::{AttemptId, BootId, ContainerId, PodRef, PodUid, RoleName};
use proptest::prelude::*;

fn key(n: u8) -> InstanceKey {
    InstanceKey {
        pod: PodUid::from(format!("pod-{n}").as_str()),
        container: "install".into(),
        container_id: ContainerId::from("c"),
        generation: 0,
    }
}

fn author(term: u64) -> Proposer {
    Proposer { term: Term(term), boot: BootId(term) }
}

fn claim(n: u8, attempt: &str, term: u64, at: u64) -> Command {
    Command::Claim(Claim {
        key: key(n),
        attempt: AttemptId::from(attempt),
        pod: PodRef { namespace: "n".into(), name: "p".into(), uid: PodUid::from(format!("pod-{n}").as_str()) },
        role: RoleName::parse("r").unwrap(),
        by: author(term),
        at: Timestamp(at),
    })
}

fn issued(n: u8, attempt: &str, term: u64, at: u64) -> Command {
    let accessors = Accessors { wrapping: attempt.into(), secret_id: None };
    Command::Issued(Issued {
        key: key(n),
        attempt: AttemptId::from(attempt),
        accessors,
        by: author(term),
        at: Timestamp(at),
    })
}

fn outcome(n: u8, attempt: &str, verdict: Verdict, close: bool, at: u64) -> Command {
    let verdicts = vec![(AttemptId::from(attempt), verdict)];
    Command::Outcome(Outcome { key: key(n), verdicts, close, at: Timestamp(at) })
}

const DONE: Reply = Reply::Done;

#[test]
fn an_instance_is_delivered_to_once() {
    let mut ledger = Ledger::default();
    assert_eq!(ledger.apply(&claim(1, "a", 1, 1), Term(1)), DONE);
    assert_eq!(ledger.apply(&issued(1, "a", 1, 2), Term(1)), DONE);
    assert_eq!(ledger.apply(&claim(1, "b", 1, 3), Term(1)), Reply::Refused(Refused::Busy));
    assert_eq!(ledger.apply(&outcome(1, "a", Verdict::Accepted, true, 4), Term(1)), DONE);
    assert_eq!(ledger.apply(&claim(1, "b", 1, 5), Term(1)), Reply::Refused(Refused::Closed));
    assert_eq!(ledger.apply(&claim(1, "b", 2, 6), Term(2)), Reply::Refused(Refused::Closed));
}

#[test]
fn issuing_needs_a_claim_of_the_same_term() {
    let mut ledger = Ledger::default();
    assert_eq!(ledger.apply(&issued(1, "a", 1, 1), Term(1)), Reply::Refused(Refused::NotOpen));
    assert_eq!(ledger.apply(&claim(1, "a", 1, 1), Term(2)), Reply::Refused(Refused::Fenced));
    assert_eq!(ledger.apply(&claim(1, "a", 1, 1), Term(1)), DONE);
    assert_eq!(ledger.apply(&issued(1, "a", 1, 2), Term(2)), Reply::Refused(Refused::Fenced));

    let mut restarted = issued(1, "a", 1, 2);
    if let Command::Issued(issued) = &mut restarted {
        issued.by.boot = BootId(99);
    }

    assert_eq!(ledger.apply(&restarted, Term(1)), Reply::Refused(Refused::Fenced));
}

#[test]
fn a_superseded_claim_cannot_issue() {
    let mut ledger = Ledger::default();
    ledger.apply(&claim(1, "a", 1, 1), Term(1));
    assert_eq!(ledger.apply(&claim(1, "b", 2, 2), Term(2)), DONE);
    assert_eq!(ledger.apply(&issued(1, "a", 1, 3), Term(1)), Reply::Refused(Refused::NotOpen));
    assert_eq!(ledger.apply(&issued(1, "b", 2, 3), Term(2)), DONE);
}

#[test]
fn a_new_leader_treats_issued_attempts_as_unknown() {
    let mut ledger = Ledger::default();
    ledger.apply(&claim(1, "a", 1, 1), Term(1));
    ledger.apply(&issued(1, "a", 1, 2), Term(1));
    assert_eq!(ledger.apply(&claim(1, "b", 2, 3), Term(2)), DONE);

    let entry = ledger.get(&key(1)).unwrap();
    assert_eq!(entry.attempt(&AttemptId::from("a")).unwrap().state, AttemptState::Unknown);
    assert_eq!(entry.unsettled().count(), 1);
}

#[test]
fn commands_are_idempotent() {
    let mut ledger = Ledger::default();
    for command in [claim(1, "a", 1, 1), issued(1, "a", 1, 2), outcome(1, "a", Verdict::Unknown, false, 3)] {
        assert_eq!(ledger.apply(&command, Term(1)), DONE);
        let before = ledger.clone();
        let again = ledger.apply(&command, Term(1));
        assert_eq!(ledger, before);
        assert!(again == DONE || matches!(command, Command::Issued(_)), "{again:?}");
    }
}

#[test]
fn only_settled_entries_expire() {
    let mut ledger = Ledger::default();
    for n in [1, 2] {
        ledger.apply(&claim(n, "a", 1, 1), Term(1));
        ledger.apply(&issued(n, "a", 1, 2), Term(1));
    }

    ledger.apply(&outcome(1, "a", Verdict::Accepted, true, 3), Term(1));
    let later = 3 + u64::try_from(TOMBSTONE_AGE.as_millis()).unwrap();
    ledger.apply(&claim(3, "a", 1, later - 1), Term(1));
    assert!(ledger.get(&key(1)).is_some());

    ledger.apply(&claim(4, "a", 1, later), Term(1));
    assert!(ledger.get(&key(1)).is_none());
    assert!(ledger.get(&key(2)).is_some());
}

#[test]
fn a_fast_clock_does_not_shorten_later_tombstones() {
    let mut ledger = Ledger::default();
    let age = u64::try_from(TOMBSTONE_AGE.as_millis()).unwrap();
    let ahead = 2 * age;
    ledger.apply(&claim(1, "a", 1, ahead), Term(1));
    ledger.apply(&claim(2, "a", 2, 1), Term(2));
    ledger.apply(&outcome(2, "a", Verdict::NeverSent, true, 2), Term(2));
    assert_eq!(ledger.apply(&claim(2, "b", 2, 3), Term(2)), Reply::Refused(Refused::Closed));

    ledger.apply(&claim(3, "a", 2, ahead + age), Term(2));
    assert!(ledger.get(&key(2)).is_none());
}

const MINUTE: u64 = 60_000;
/// An hour, a month and a year.
const AHEAD: [u64; 3] = [60 * MINUTE, 43_200 * MINUTE, 525_600 * MINUTE];
const UPGRADE: Command = Command::Upgrade(Format::V2);

fn settle(ledger: &mut Ledger, n: u8, term: u64, at: u64) {
    assert_eq!(ledger.apply(&claim(n, "a", term, at), Term(term)), DONE);
    assert_eq!(ledger.apply(&outcome(n, "a", Verdict::Accepted, true, at), Term(term)), DONE);
}

/// The number of tombstones after a claim at this time.
fn tombstones_at(ledger: &mut Ledger, term: u64, at: u64) -> usize {
    ledger.apply(&claim(u8::MAX, "a", term, at), Term(term));
    ledger.tombstones()
}

#[test]
fn format_2_expires_tombstones_after_a_fast_clock() {
    // In term 1 the clock is corrected, in term 2 another replica leads.
    for (ahead, term) in AHEAD.into_iter().flat_map(|ahead| [(ahead, 1), (ahead, 2)]) {
        let mut ledger = Ledger::default();
        (0..20).for_each(|n| settle(&mut ledger, n, 1, ahead));

        let mut format_1 = ledger.clone();
        ledger.apply(&UPGRADE, Term(1));

        let expiry = |ledger: &mut Ledger| {
            settle(ledger, 20, 1, ahead);
            (21..23).for_each(|n| settle(ledger, n, term, 0));
            [10 * MINUTE - 1, 10 * MINUTE].map(|at| tombstones_at(ledger, term, at))
        };
        assert_eq!((expiry(&mut ledger), expiry(&mut format_1)), ([23, 0], [23, 23]));
    }
}

#[test]
fn format_2_keeps_tombstones_for_a_new_leader() {
    for ahead in AHEAD {
        let mut ledger = Ledger::default();
        ledger.apply(&UPGRADE, Term(1));
        settle(&mut ledger, 1, 1, 0);
        assert_eq!([0, MINUTE - 1, MINUTE].map(|later| tombstones_at(&mut ledger, 2, ahead + later)), [1, 1, 0]);
    }
}

#[test]
fn format_2_ignores_the_clock_of_a_former_leader() {
    let mut ledger = Ledger::default();
    ledger.apply(&UPGRADE, Term(1));
    settle(&mut ledger, 1, 2, 0);

    let before = ledger.clone();
    ledger.apply(&claim(2, "a", 1, AHEAD[0]), Term(2));
    ledger.apply(&outcome(2, "a", Verdict::Lost, true, AHEAD[0]), Term(2));
    assert_eq!(ledger, before);
}

#[test]
fn upgrade_is_idempotent_and_never_goes_back() {
    let mut ledger = Ledger::default();
    ledger.apply(&UPGRADE, Term(1));
    settle(&mut ledger, 1, 1, 0);

    let before = ledger.clone();
    ledger.apply(&UPGRADE, Term(1));
    ledger.apply(&Command::Upgrade(Format::V1), Term(1));
    assert_eq!((ledger.format(), ledger), (Format::V2, before));
}

#[test]
fn a_tombstone_keeps_verdicts_but_no_accessors() {
    let mut ledger = Ledger::default();
    for (attempt, verdict, close) in [("a", Verdict::Unknown, false), ("b", Verdict::Accepted, true)] {
        ledger.apply(&claim(1, attempt, 1, 1), Term(1));
        ledger.apply(&issued(1, attempt, 1, 2), Term(1));
        ledger.apply(&outcome(1, attempt, verdict, close, 3), Term(1));
    }

    // Attempt "a" is still unsettled, and its `secret_id` may have to be destroyed.
    let accessors = |ledger: &Ledger| {
        let entry = ledger.get(&key(1)).unwrap();
        entry.attempts.iter().map(|attempt| attempt.accessors.is_some()).collect::<Vec<_>>()
    };
    assert_eq!((accessors(&ledger), ledger.tombstones()), (vec![true, true], 0));

    ledger.apply(&outcome(1, "a", Verdict::Refused, false, 4), Term(1));
    assert_eq!((accessors(&ledger), ledger.tombstones()), (vec![false, false], 1));
    assert_eq!(ledger.get(&key(1)).unwrap().accepted(), Some(&AttemptId::from("b")));
}

#[test]
fn later_commands_do_not_change_a_clone() {
    let mut ledger = Ledger::default();
    ledger.apply(&claim(1, "a", 1, 1), Term(1));
    ledger.apply(&claim(2, "a", 1, 1), Term(1));

    let clone = ledger.clone();
    let encoded = postcard::to_vec(&clone).unwrap();
    ledger.apply(&issued(1, "a", 1, 2), Term(1));
    ledger.apply(&outcome(2, "a", Verdict::NeverSent, true, 3), Term(1));
    assert_eq!(postcard::to_vec(&clone).unwrap(), encoded);
    assert_ne!(clone, ledger);
    assert_eq!(postcard::from_bytes::<Ledger>(&encoded).unwrap(), clone);
}

#[test]
fn a_full_ledger_drops_only_settled_entries() {
    let key_of = |n: usize| InstanceKey { container: format!("c{n}").into(), ..key(1) };
    let claim_of = |n: usize| match claim(1, "a", 1, 1) {
        Command::Claim(claim) => Command::Claim(Claim { key: key_of(n), ..claim }),
        other => other,
    };

    let mut ledger = Ledger::default();
    for n in 0..MAX_ENTRIES {
        assert_eq!(ledger.apply(&claim_of(n), Term(1)), DONE);
    }

    assert_eq!(ledger.apply(&claim_of(MAX_ENTRIES), Term(1)), Reply::Refused(Refused::Full));

    let verdicts = vec![(AttemptId::from("a"), Verdict::NeverSent)];
    ledger.apply(&Command::Outcome(Outcome { key: key_of(7), verdicts, close: true, at: Timestamp(2) }), Term(1));
    assert_eq!(ledger.apply(&claim_of(MAX_ENTRIES), Term(1)), DONE);
    assert!(ledger.get(&key_of(7)).is_none());
}

#[test]
fn unanswered_pushes_to_an_instance_are_limited() {
    let mut ledger = Ledger::default();
    for n in 0..MAX_ATTEMPTS {
        let name = format!("a{n}");
        assert_eq!(ledger.apply(&claim(1, &name, 1, 1), Term(1)), DONE);
        ledger.apply(&issued(1, &name, 1, 1), Term(1));
        ledger.apply(&outcome(1, &name, Verdict::Unknown, false, 1), Term(1));
    }

    assert_eq!(ledger.apply(&claim(1, "one-more", 1, 1), Term(1)), Reply::Refused(Refused::TooManyAttempts));
}

#[derive(Clone, Debug)]
struct Step {
    command: Command,
    term: u64,
}

/// All times lie within the age of a tombstone, because an expired entry may be claimed again.
fn steps() -> impl Strategy<Value = Vec<Step>> {
    let verdict = prop_oneof![
        Just(Verdict::NeverSent),
        Just(Verdict::Unknown),
        Just(Verdict::Refused),
        Just(Verdict::Accepted),
        Just(Verdict::Lost),
        Just(Verdict::RefusedForGood),
    ];

    let step = (0u8..3, 0u8..5, 1u64..4, 1u64..4, 0u8..3, verdict, any::<bool>(), 0u64..500_000).prop_map(
        |(n, attempt, by, term, kind, verdict, close, at)| {
            let attempt = format!("a{attempt}");
            let command = match kind {
                0 => claim(n, &attempt, by, at),
                1 => issued(n, &attempt, by, at),
                _ => outcome(n, &attempt, verdict, close, at),
            };
            Step { command, term }
        },
    );
    prop::collection::vec(step, 0..80)
}

proptest! {
    #[test]
    fn invariants_hold_for_any_order_of_commands(steps in steps()) {
        let mut ledger = Ledger::default();
        for Step { command, term } in steps {
            let before = ledger.clone();
            let reply = ledger.apply(&command, Term(term));
            for (key, entry) in &ledger.entries {
                let old = before.get(key);
                check_entry(key, entry, old, &command, term)?;
            }
            // Unsettled entries are never removed.
            for (key, entry) in &before.entries {
                if entry.unsettled().next().is_some() {
                    prop_assert!(ledger.get(key).is_some());
                }
            }
            if reply == Reply::Refused(Refused::Fenced) {
                prop_assert_eq!(ledger.len() <= before.len(), true);
            }
        }
    }
}

fn check_entry(
    key: &InstanceKey,
    entry: &Entry,
    old: Option<&Entry>,
    command: &Command,
    term: u64,
) -> Result<(), TestCaseError> {
    for attempt in &entry.attempts {
        let was = old.and_then(|old| old.attempt(&attempt.id)).map(|a| a.state);
        // The first verdict stays.
        if let Some(AttemptState::Over(verdict)) = was {
            prop_assert_eq!(attempt.state, AttemptState::Over(verdict));
        }

        // An attempt is issued only after a claim of the same leader, in its term.
        if attempt.state == AttemptState::Issued && was != Some(AttemptState::Issued) {
            prop_assert_eq!(was, Some(AttemptState::Claimed));
            let Command::Issued(issued) = command else { return Err(TestCaseError::fail("issued by another command")) };
            prop_assert_eq!(&issued.key, key);
            prop_assert_eq!(issued.by.term, Term(term));
            prop_assert_eq!(attempt.by, issued.by);
        }

        // No claim on a closed instance.
        if was.is_none() && old.is_some_and(|old| old.closed.is_some()) {
            return Err(TestCaseError::fail("claimed although closed"));
        }
    }

    // A leader has at most one push in progress.
    for attempt in entry.attempts.iter().filter(|a| a.state == AttemptState::Issued) {
        let same = entry.attempts.iter().filter(|a| a.state == AttemptState::Issued && a.by == attempt.by).count();
        prop_assert_eq!(same, 1);
    }

    Ok(())
}
