use super::*;
use crate::ids::{BootId, PodRef, PodUid, RoleName, Term};
use crate::ledger::Proposer;
use proptest::prelude::*;

fn id(text: &str) -> AttemptId {
    AttemptId::from(text)
}

fn entry(attempts: &[(&str, AttemptState)]) -> Entry {
    let by = Proposer { term: Term(1), boot: BootId(1) };
    Entry {
        pod: PodRef { namespace: "n".into(), name: "p".into(), uid: PodUid::from("u") },
        role: RoleName::parse("r").unwrap(),
        attempts: attempts
            .iter()
            .map(|(a, state)| Attempt { id: id(a), by, state: *state, accessors: None, pushed_until: None })
            .collect(),
        closed: None,
    }
}

fn answered(status: u16, named: Option<&str>) -> Answer {
    Answer::complete(status, &"".into(), named.map(id), false, None)
}

fn exited(code: i32) -> StartOutcome {
    StartOutcome::Exited { code, message: None, at: None, next: None }
}

const ISSUED: AttemptState = AttemptState::Issued;
const UNKNOWN: AttemptState = AttemptState::Unknown;

#[test]
fn former_leader_leaves_later_claims_alone() {
    let claimed = entry(&[("a", AttemptState::Claimed)]);
    let verdicts = |term| settle_by_start_outcome(&claimed, Term(term), &exited(0), None).unwrap().verdicts;
    assert_eq!(verdicts(0), []);
    assert_eq!(verdicts(1), [(id("a"), Verdict::NeverSent)]);
}

#[test]
fn each_status_has_its_meaning() {
    let cause = |status: u16| Problem::from(format!("it answered {status}"));
    assert_eq!(answered(200, None), Answer::Accepted { named: None });
    assert_eq!(answered(409, None), Answer::Busy(cause(409)));
    assert_eq!(answered(410, None), Answer::DoneEarlier { named: None, cause: cause(410) });
    assert_eq!(answered(421, None), Answer::WrongPod(cause(421)));
    assert_eq!(answered(422, None), Answer::TokenRefused { used: false, cause: cause(422) });

    for status in [408, 500, 503, 599] {
        assert_eq!(answered(status, None), Answer::Unable { retry_after: None, cause: cause(status) });
    }

    for status in [201, 204, 301, 302, 400, 401, 403, 404, 405, 412, 413, 418, 431, 600, 999] {
        assert_eq!(answered(status, None), Answer::Final(cause(status)));
    }

    assert!(matches!(Answer::incomplete(""), Answer::Unknown(_)));
}

#[test]
fn a_200_with_its_attempt_refuses_earlier_attempts() {
    let settled = settle_by_answer(&entry(&[("a", UNKNOWN), ("b", ISSUED)]), &id("b"), &answered(200, Some("b")));
    assert_eq!(settled.verdicts, vec![(id("b"), Verdict::Accepted), (id("a"), Verdict::Refused)]);
    assert!(settled.close);
}

#[test]
fn a_200_without_attempt_keeps_earlier_ones_unknown() {
    let settled = settle_by_answer(&entry(&[("a", UNKNOWN), ("b", ISSUED)]), &id("b"), &answered(200, None));
    assert_eq!(settled.verdicts, vec![(id("b"), Verdict::Accepted)]);
}

#[test]
fn a_410_with_an_earlier_attempt_settles_all() {
    let entry = entry(&[("a", UNKNOWN), ("b", UNKNOWN), ("c", ISSUED)]);
    let settled = settle_by_answer(&entry, &id("c"), &answered(410, Some("a")));
    assert_eq!(
        settled.verdicts,
        vec![(id("c"), Verdict::Refused), (id("a"), Verdict::Accepted), (id("b"), Verdict::Refused)]
    );
}

#[test]
fn a_410_without_attempt_destroys_no_earlier_one() {
    let entry = entry(&[("a", UNKNOWN), ("b", UNKNOWN), ("c", ISSUED)]);
    let settled = settle_by_answer(&entry, &id("c"), &answered(410, None));
    assert_eq!(settled.refused().collect::<Vec<_>>(), vec![&id("c")]);
    assert_eq!(settled.kept(), 2);
}

#[test]
fn exit_0_accepts_a_single_unknown_attempt() {
    let exit = exited(0);
    let one = settle_by_start_outcome(&entry(&[("a", UNKNOWN)]), Term(1), &exit, None).unwrap();
    assert_eq!(one.verdicts, vec![(id("a"), Verdict::Accepted)]);

    let two = settle_by_start_outcome(&entry(&[("a", UNKNOWN), ("b", UNKNOWN)]), Term(1), &exit, None).unwrap();
    assert_eq!(two.kept(), 2);

    let named =
        settle_by_start_outcome(&entry(&[("a", UNKNOWN), ("b", UNKNOWN)]), Term(1), &exit, Some(&id("b"))).unwrap();
    assert_eq!(named.verdicts, vec![(id("a"), Verdict::Refused), (id("b"), Verdict::Accepted)]);
}

// The pod's status lagged behind, so the accepted attempt was claimed for the start before.
#[test]
fn exit_0_with_an_attempt_of_another_start_refuses_all() {
    let exit = exited(0);
    let settled =
        settle_by_start_outcome(&entry(&[("a", AttemptState::Unknown)]), Term(1), &exit, Some(&id("z"))).unwrap();
    assert_eq!(settled.verdicts, [(id("a"), Verdict::Refused)]);
}

#[test]
fn a_failed_exit_refuses_unknown_attempts() {
    let exit = exited(1);
    let settled = settle_by_start_outcome(&entry(&[("a", UNKNOWN), ("b", ISSUED)]), Term(1), &exit, None).unwrap();
    assert_eq!(settled.refused().count(), 2);
}

// The pod's status lagged behind, so the attempt was claimed for the start before.
#[test]
fn a_failed_exit_keeps_what_the_next_start_may_use() {
    let verdict = |until: Option<u64>, at: Option<u64>, next: Option<u64>| {
        let mut entry = entry(&[("a", if until.is_some() { UNKNOWN } else { ISSUED })]);
        let seconds = |seconds: u64| Timestamp(seconds * 1_000);
        entry.attempts[0].pushed_until = until.map(seconds);
        let exit = StartOutcome::Exited { code: 137, message: None, at: at.map(seconds), next: next.map(seconds) };
        settle_by_start_outcome(&entry, Term(1), &exit, None).unwrap().verdicts[0].1
    };

    // The push ended long before the next start.
    assert_eq!(verdict(Some(100), Some(100), Some(110)), Verdict::Refused);
    assert_eq!(verdict(Some(100), Some(100), None), Verdict::Refused);
    // The clocks may differ too much to decide.
    assert_eq!(verdict(Some(100), Some(100), Some(102)), Verdict::Lost);
    assert_eq!(verdict(Some(100), Some(90), Some(91)), Verdict::Lost);

    // The sender crashed, so the end of the push is unknown.
    assert_eq!(verdict(None, Some(100), Some(110)), Verdict::Lost);
    assert_eq!(verdict(None, Some(100), None), Verdict::Refused);
    // The push ended after this start, and the status does not show the next one yet.
    assert_eq!(verdict(Some(104), Some(100), None), Verdict::Lost);
    assert_eq!(verdict(Some(103), Some(100), None), Verdict::Refused);
}

#[test]
fn a_failure_after_a_push_accepts_the_named_attempt() {
    let both = entry(&[("a", UNKNOWN), ("b", UNKNOWN)]);
    for code in [4, EXIT_SECRET_FAILED, 143] {
        let settled = settle_by_start_outcome(&both, Term(1), &exited(code), Some(&id("b"))).unwrap();
        assert_eq!(settled.verdicts, [(id("a"), Verdict::Refused), (id("b"), Verdict::Accepted)], "{code}");
    }

    // Unlike a success, a failure is followed by another start, which the other push may have reached.
    let restarted = StartOutcome::Exited { code: 10, message: None, at: None, next: Some(Timestamp(1)) };
    let settled = settle_by_start_outcome(&both, Term(1), &restarted, Some(&id("a"))).unwrap();
    assert_eq!(settled.verdicts, [(id("a"), Verdict::Accepted), (id("b"), Verdict::Lost)]);
}

#[test]
fn a_failed_secret_without_a_message_refuses_nothing() {
    let settle =
        |attempts| settle_by_start_outcome(&entry(attempts), Term(1), &exited(EXIT_SECRET_FAILED), None).unwrap();
    assert_eq!(settle(&[("a", UNKNOWN)]).verdicts, [(id("a"), Verdict::Accepted)]);
    assert_eq!(settle(&[("a", UNKNOWN), ("b", UNKNOWN)]).kept(), 2);
}

#[test]
fn a_lost_instance_keeps_its_secret_ids() {
    let settled = settle_by_start_outcome(&entry(&[("a", UNKNOWN)]), Term(1), &StartOutcome::Lost, None).unwrap();
    assert_eq!(settled.kept(), 1);
    assert_eq!(settled.refused().count(), 0);
    assert_eq!(settle_by_start_outcome(&entry(&[("a", UNKNOWN)]), Term(1), &StartOutcome::Open, None), None);
}

#[test]
fn a_token_is_not_sent_shortly_before_it_expires() {
    let secs = Duration::from_secs;
    assert!(may_still_be_sent(secs(60), secs(0)));
    assert!(may_still_be_sent(secs(60), secs(50)));
    assert!(!may_still_be_sent(secs(60), secs(51)));
    assert!(may_still_be_sent(secs(4), secs(2)));
    assert!(!may_still_be_sent(secs(4), secs(3)));
    assert!(!may_still_be_sent(secs(0), secs(0)));
}

fn states() -> impl Strategy<Value = Vec<AttemptState>> {
    let state = prop_oneof![
        Just(AttemptState::Claimed),
        Just(ISSUED),
        Just(UNKNOWN),
        Just(AttemptState::Over(Verdict::Refused)),
        Just(AttemptState::Over(Verdict::Accepted)),
    ];
    prop::collection::vec(state, 1..6)
}

proptest! {
    #[test]
    fn settling_accepts_at_most_one_attempt(
        states in states(), status in 100u16..600, named in prop::option::of(0usize..6),
        code in prop::sample::select(vec![0, 1, EXIT_SECRET_FAILED]),
    ) {
        let names = ["a", "b", "c", "d", "e", "f"];
        let list: Vec<_> = states.iter().enumerate().map(|(n, state)| (names[n], *state)).collect();
        let entry = entry(&list);
        let current = id(names[states.len() - 1]);
        let name = named.map(|n| id(names[n]));
        let by_answer = settle_by_answer(&entry, &current, &answered(status, named.map(|n| names[n])));
        let by_fate = settle_by_start_outcome(&entry, Term(1), &exited(code), name.as_ref()).unwrap();
        for settlement in [&by_answer, &by_fate] {
            let accepted = settlement.verdicts.iter().filter(|(_, v)| *v == Verdict::Accepted).count();
            prop_assert!(accepted <= 1);
            for (id, _) in &settlement.verdicts {
                prop_assert!(entry.attempt(id).is_some());
            }
        }
        // An answer that names no attempt refuses no earlier one.
        if named.is_none() {
            prop_assert!(by_answer.refused().all(|id| *id == current));
        }
    }
}
