use super::answer::{LogPosition, Peer, Plan};
use super::*;
use domain::ids::{Epoch, NodeId, Term};
use domain::membership;
use domain::peers::{Listed, LogId, PodState, ProbeError};
use domain::quorum::{self, AnsweringPeer, Missing};
use util::output::{EXIT_FAILURE, EXIT_OK};
use util::print::{Paint, WIDTH, chars};

fn text(recovery: &Recovery) -> String {
    let text = output(recovery, View::Text(Paint::PLAIN)).text;
    assert!(text.lines().all(|line| chars(line) <= WIDTH), "a line is too long: {text}");
    text
}

pub(crate) fn plan() -> Plan {
    Plan { survivor: "a1b2c3d4e5f60718".to_owned(), epoch: 1, unaccounted: vec!["0f1e2d3c4b5a6978".to_owned()] }
}

fn peers() -> Vec<Peer> {
    let peer = |host: u8, node: Option<&str>, last_log: Option<LogPosition>, error: Option<&str>| Peer {
        address: format!("10.88.0.{host}:45679"),
        pod: Some(format!("kubernetes-vault-{}", host - 10)),
        node: node.map(str::to_owned),
        epoch: node.map(|_| 0),
        last_log,
        error: error.map(str::to_owned),
    };

    vec![
        peer(10, Some("a1b2c3d4e5f60718"), Some(LogPosition { term: 7, index: 812 }), None),
        peer(11, None, None, Some("connection refused")),
        peer(12, Some("77665544332211ff"), None, None),
    ]
}

const TABLE: &str = "\
NODE      EPOCH   LAST LOG  ADDRESS     POD
a1b2c3d4      0      7/812  10.88.0.10  kubernetes-vault-0
-             -  no answer  10.88.0.11  kubernetes-vault-1
77665544      0      empty  10.88.0.12  kubernetes-vault-2
! 10.88.0.11: connection refused

";

#[test]
fn refused_recovery_has_reasons() {
    let reasons = vec!["two of three voters answer: they elect a leader by themselves".to_owned()];
    let answer = Recovery { has_leader: false, peers: peers(), verdict: Verdict::Refused { reasons } };
    assert_eq!(output(&answer, View::Text(Paint::PLAIN)).code, EXIT_FAILURE);

    let golden = "\
Nothing was changed: this replica must not form the Raft group again now.
- two of three voters answer: they elect a leader by themselves
";
    assert_eq!(text(&answer), format!("{TABLE}{golden}"));
}

#[test]
fn possible_recovery_describes_its_effects() {
    let possible = Recovery { has_leader: false, peers: peers(), verdict: Verdict::Possible(plan()) };
    assert_eq!(output(&possible, View::Text(Paint::PLAIN)).code, EXIT_OK);

    let golden = "\
Nothing was changed yet.
The quorum is lost. With --yes, node a1b2c3d4e5f60718, which has the newest log
(term 7, index 812), forms the Raft group again from its own ledger, with epoch
1. The voters 0f1e2d3c4b5a6978 were not found: entries that only they have
stored are lost, and they are rejected if they come back. Make sure that they
are permanently lost before you continue.
";
    assert_eq!(text(&possible), format!("{TABLE}{golden}"));

    let done = Recovery { has_leader: false, peers: peers(), verdict: Verdict::Done(plan()) };
    let golden = "\
Node a1b2c3d4e5f60718 has formed the Raft group again, with epoch 1. The others
join it automatically.
";
    assert_eq!(text(&done), format!("{TABLE}{golden}"));
}

#[test]
fn recover_names_pods_lost_voters_or_the_leader() {
    let peer = |n: u8| Listed {
        uid: format!("uid-{n}").as_str().into(),
        name: format!("kubernetes-vault-{n}").into(),
        address: [10, 88, 0, n].into(),
    };
    let member = |n| membership::Member { address: peer(n).address, pod: peer(n).uid, bound_to_pod: false };
    let last = Some(LogId { term: Term(2), index: 9 });
    let survivor = AnsweringPeer { peer: peer(0), node: NodeId(0xa1b2_c3d4_0000_0000), epoch: Some(Epoch(0)), last };

    let newcomer = AnsweringPeer { peer: peer(1), node: NodeId(0x7766_5544_0000_0000), epoch: None, last: None };
    let silent = Missing::NoAnswer { peer: peer(2), error: ProbeError::Refused, pod: PodState::NotRunning };
    let found = quorum::Recovery {
        node: survivor.node,
        answers: vec![survivor, newcomer],
        missing: vec![
            silent,
            Missing::StorageMayExist(NodeId(5), member(1)),
            Missing::Unaccounted(NodeId(6), member(2)),
        ],
        outcome: Ok(Epoch(1)),
    };

    let possible = text(&Recovery::new(&found, false)).split_whitespace().collect::<Vec<_>>().join(" ");
    for words in [
        "a1b2c3d4 0 2/9 10.88.0.0 kubernetes-vault-0",
        "77665544 - empty 10.88.0.1 kubernetes-vault-1",
        "- - no answer 10.88.0.2 kubernetes-vault-2",
        "With --yes, node a1b2c3d400000000, which has the newest log (term 2, index 9), forms",
        "The voters 0000000000000005, 0000000000000006 were not found: entries",
    ] {
        assert!(possible.contains(words), "{words}: {possible}");
    }

    let healthy = quorum::Recovery { outcome: Err(quorum::RecoverError::Leader), ..found };
    let text = text(&Recovery::new(&healthy, true));
    assert!(text.ends_with("\nThe Raft group has a leader, so it needs no recovery. Nothing was changed.\n"));
}
