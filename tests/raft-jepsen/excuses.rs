//! Tests the checks with short histories: each known limit is excused, and the same result without it is not.

use domain::ids::{AttemptId, BootId, ClusterId, Epoch, InstanceKey, RoleName, Term, Timestamp};
use domain::ledger::{Accessors, Command, Issued, Outcome, Proposer, Refused, Reply, Verdict};
use libtest_mimic::Trial;

use crate::helpers::history::EventKind::{self, *};
use crate::helpers::history::{History, PROVEN_ROLE, RemainingSecret};
use crate::helpers::receivers::Kind;
use crate::helpers::{invariants, oracle};

const FIRST: ClusterId = ClusterId(1);

pub(crate) fn trials() -> Vec<Trial> {
    let cases: [(&str, fn()); 6] = [
        ("a_wrong_acceptance_needs_another_push", a_wrong_acceptance_needs_another_push),
        ("only_an_open_connection_is_a_proof", only_an_open_connection_is_a_proof),
        ("a_second_cluster_needs_all_members_down", a_second_cluster_needs_all_members_down),
        ("a_new_epoch_needs_a_lost_majority", a_new_epoch_needs_a_lost_majority),
        ("entries_after_a_lost_majority_are_durable", entries_after_a_lost_majority_are_durable),
        ("an_unrevoked_secret_id_needs_a_lost_entry", an_unrevoked_secret_id_needs_a_lost_entry),
    ];

    let trial = |(name, case): (&str, fn())| {
        Trial::test(format!("excuses::{name}"), move || {
            case();
            Ok(())
        })
    };
    cases.into_iter().map(trial).collect()
}

/// The number of violations. The cluster's log is empty at the end.
fn violations(check: fn(&History) -> Vec<String>, parts: &[&[EventKind]]) -> usize {
    let mut history = History { logs: [(FIRST, Vec::new())].into(), ..History::default() };
    parts.concat().into_iter().for_each(|event| history.push(0, event));
    check(&history).len()
}

fn attempt() -> AttemptId {
    "second".into()
}

fn wanted(role: &str) -> EventKind {
    let role = RoleName::parse(role).expect("the tests use valid names");
    SecretIdWanted { n: 1, attempt: attempt(), role, pod: "pod".into() }
}

/// Controller 1 records that the attempt was accepted.
fn acknowledged() -> [EventKind; 2] {
    [proposed_acceptance(attempt(), "id"), Answered { n: 1, op: 1, reply: Some(Reply::Done), applied: true }]
}

fn key(container_id: &str) -> InstanceKey {
    InstanceKey { pod: "pod".into(), container: "init".into(), container_id: container_id.into(), generation: 0 }
}

fn proposed_acceptance(attempt: AttemptId, container_id: &str) -> EventKind {
    let key = key(container_id);
    let outcome = Outcome { key, verdicts: vec![(attempt, Verdict::Accepted)], close: true, at: Timestamp(0) };
    Proposed { n: 1, op: 1, command: Command::Outcome(outcome) }
}

/// Controller `n` runs, and enters `cluster`.
fn member(n: u8, cluster: ClusterId) -> [EventKind; 2] {
    let (storage, node, boot) = (n.into(), u64::from(n).into(), BootId(1));
    [Started { n, node, boot, storage }, Marked { n, storage, cluster: Some((cluster, Epoch(0))) }]
}

fn a_wrong_acceptance_needs_another_push() {
    let served = [
        Instance { instance: 1, kind: Kind::Go, pod: "pod".into(), container: String::new() },
        Accepted { instance: 1, attempt: "first".into() },
        InstanceEnded { instance: 1, code: 0 },
    ];
    let after = |fault| violations(oracle::check, &[&served, &[fault, wanted("web")], &acknowledged()]);
    assert_eq!([AllStorageLost, ClockAhead { n: 1 }].map(after), [0, 0]);
    assert_eq!([MajorityLost { cluster: FIRST }, Fault("another".into())].map(after), [1, 1]);

    let role = RoleName::parse("web").expect("the tests use valid names");
    let first_is_for =
        |pod: &str| after(SecretIdWanted { n: 1, attempt: "first".into(), role: role.clone(), pod: pod.into() });
    assert_eq!(["another", "pod"].map(first_is_for), [0, 1]);
    assert_eq!(["earlier", "id"].map(|run| after(proposed_acceptance("first".into(), run))), [0, 1]);
}

fn only_an_open_connection_is_a_proof() {
    let connected = |n, pod: Option<&str>| Connected { n, connection: 1, proven: pod.map(Into::into) };
    let after = |events: &[EventKind]| violations(oracle::check, &[events, &[wanted(PROVEN_ROLE)]]);
    assert_eq!(after(&[connected(1, Some("pod"))]), 0);
    assert_eq!(after(&[connected(1, Some("pod")), Disconnected { connection: 1 }]), 1);

    for other in [connected(1, None), connected(1, Some("another")), connected(2, Some("pod"))] {
        assert_eq!(after(&[other]), 1);
    }
}

fn a_second_cluster_needs_all_members_down() {
    let after = |fault| {
        violations(invariants::check, &[&member(1, FIRST), &[fault, PodsRead { n: 2 }], &member(2, ClusterId(2))])
    };
    assert_eq!([Ended { n: 1, boot: BootId(1) }, StorageLost { storage: 1 }].map(after), [0, 0]);
    assert_eq!(after(MajorityLost { cluster: FIRST }), 1);
}

fn a_new_epoch_needs_a_lost_majority() {
    let (lost, formed) = ([MajorityLost { cluster: FIRST }], [FormedAgain { n: 1, cluster: FIRST }]);
    assert_eq!(violations(invariants::check, &[&lost, &formed]), 0);
    assert_eq!(violations(invariants::check, &[&lost, &formed, &formed]), 1);
}

fn entries_after_a_lost_majority_are_durable() {
    let (member, lost) = (member(1, FIRST), [MajorityLost { cluster: FIRST }]);
    assert_eq!(violations(invariants::check, &[&member, &acknowledged(), &lost]), 0);
    assert_eq!(violations(invariants::check, &[&member, &lost, &acknowledged()]), 1);
}

fn an_unrevoked_secret_id_needs_a_lost_entry() {
    let issued = |reply| {
        let by = Proposer { term: Term(1), boot: BootId(1) };
        let issued =
            Issued { key: key("id"), attempt: attempt(), accessors: Accessors::default(), by, at: Timestamp(0) };
        let answered = Answered { n: 1, op: 1, reply: Some(reply), applied: true };
        [Proposed { n: 1, op: 1, command: Command::Issued(issued) }, answered]
    };

    let after = |later: &[EventKind]| {
        let secrets = vec![RemainingSecret { attempt: attempt(), obtainable: true }];
        let mut history = History { secrets, ..History::default() };
        for event in [&member(1, FIRST), &issued(Reply::Done), later].concat() {
            history.push(0, event);
        }
        oracle::check(&history).len()
    };
    assert_eq!([after(&[]), after(&[AllStorageLost])], [1, 0]);

    let proposed_again = |reply| after(&[&[AllStorageLost], &issued(reply)[..]].concat());
    assert_eq!([Reply::Done, Reply::Refused(Refused::Fenced)].map(proposed_again), [1, 0]);
}
