//! Complete expected outputs.

use super::super::fixtures;
use super::*;
use util::print::{WIDTH, chars};

fn text(answer: &Answer) -> String {
    let text = report(answer, View::Text(Paint::PLAIN)).text;
    for line in text.lines() {
        assert!(chars(line) <= WIDTH, "{} columns: {line}", chars(line));
    }
    text
}

#[test]
fn leader_shows_all_members() {
    let text = text(&Answer::Status(Box::new(fixtures::status())));
    let golden = "\
version  0.1.0
node     a1b2c3d4e5f60718, pod kubernetes-vault-7d9c5b7f4-x2k8p
cluster  00c0ffee00c0ffee, epoch 1
role     leader, term 7
leader   a1b2c3d4e5f60718, pod kubernetes-vault-7d9c5b7f4-x2k8p
vault    usable
watch    up to date
waiting  no pod
log      committed 8120, applied 8120, last 8121, snapshot none
ledger   42 entries: 1 open, 41 tombstones
format   1; upgrades to 2 after raft.rollbackWindow
storage  /var/lib/kubernetes-vault/, 12.3 MiB, goes with the pod
identity a key derived from vault.token

NODE      KIND    LAG  ACKED  UP   ADDRESS     POD
a1b2c3d4  voter     0      -  yes  10.88.0.10  kubernetes-vault-7d9c5b7f4-x2k8p
0f1e2d3c  voter     1   12ms  yes  10.88.0.11  kubernetes-vault-7d9c5b7f4-9wq4z
77665544  voter  8121     1m  no   10.88.0.12  kubernetes-vault-7d9c5b7f4-mm7rt
";
    assert_eq!(text, golden);
}

#[test]
fn follower_shows_unknown_values_as_question_marks() {
    let mut status = fixtures::status();
    status.role = Role::Follower;
    status.members.truncate(1);
    let member = &mut status.members[0];
    (member.progress, member.reachable, member.kind) = (None, None, MemberKind::Learner);
    member.address = "[2001:db8:1111:2222:3333:4444:5555:6666]:45679".to_owned();
    member.pod = Some("a-release-of-a-chart-with-a-long-name-kubernetes-vault-0".to_owned());
    let text = text(&Answer::Status(Box::new(status)));
    let golden = "
NODE      KIND     LAG  ACKED  UP  ADDRESS                POD
a1b2c3d4  learner    ?      ?  ?   …33:4444:5555:6666     …me-kubernetes-vault-0

? is known to the leader only.
";
    let table: String = text.lines().skip_while(|line| !line.is_empty()).map(|line| line.to_owned() + "\n").collect();
    let squeezed = |text: &str| text.split_whitespace().map(str::to_owned).collect::<Vec<_>>();
    assert_eq!(squeezed(&table)[..7], squeezed(golden)[..7]);
    assert!(table.contains("  …") && table.contains(":6666  ") && table.contains("kubernetes-vault-0\n"), "{table}");
    assert!(table.ends_with("\n? is known to the leader only.\n"));
}

#[test]
fn follower_without_an_answer_names_the_pod_to_ask() {
    let status = Status { role: Role::Follower, leader_error: Some("it is old".to_owned()), ..fixtures::status() };
    let text = text(&Answer::Status(Box::new(status)));
    assert!(text.ends_with("Run status in the pod kubernetes-vault-7d9c5b7f4-x2k8p: it is old.\n"), "{text}");
}

#[test]
fn problems_come_first() {
    let mut status = fixtures::status();
    (status.role, status.leader, status.cluster) = (Role::Forming, None, None);
    status.members.clear();
    status.forming = Some(vec![
        "10.88.0.11 (pod kubernetes-vault-1) does not answer: connection refused; its container is running, so it is waited for"
            .to_owned(),
    ]);
    let report = report(&Answer::Status(Box::new(status.clone())), View::Text(Paint::PLAIN));
    assert!(!report.well);
    let golden = "\
! this replica is in no cluster yet
! 10.88.0.11 (pod kubernetes-vault-1) does not answer: connection refused; its
  container is running, so it is waited for

version  0.1.0
";
    assert!(text(&Answer::Status(Box::new(status))).starts_with(golden), "{}", report.text);
}

#[test]
fn waiting_and_rejected_pods_are_counted() {
    let announced = |pods, oldest_ms, refused| waiting(Waiting { pods, oldest_ms, refused });
    assert_eq!(announced(1, 4_200, 0), "1 pod, for 4.2s");
    assert_eq!(announced(30, 180_000, 2), "30 pods, the first for 3m; rejected until changed: 2");
    let mut status = fixtures::status();
    (status.vault, status.watch) = (Some("Vault is sealed".to_owned()), Some("connection refused".to_owned()));
    let text = text(&Answer::Status(Box::new(status)));
    assert!(text.contains("\nvault    not usable\nwatch    not up to date\n"), "{text}");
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
    let answer =
        Answer::Recovery(Recovery { has_leader: false, peers: peers(), verdict: Verdict::Refused { reasons } });
    assert!(!report(&answer, View::Text(Paint::PLAIN)).well);
    let golden = "\
Nothing was changed: this replica must not form the cluster again now.
- two of three voters answer: they elect a leader by themselves
";
    assert_eq!(text(&answer), format!("{TABLE}{golden}"));
}

#[test]
fn possible_recovery_describes_its_effects() {
    let plan =
        Plan { survivor: "a1b2c3d4e5f60718".to_owned(), epoch: 1, unaccounted: vec!["0f1e2d3c4b5a6978".to_owned()] };
    let possible =
        Answer::Recovery(Recovery { has_leader: false, peers: peers(), verdict: Verdict::Possible(plan.clone()) });
    assert!(report(&possible, View::Text(Paint::PLAIN)).well);
    let golden = "\
Nothing was changed yet.
The quorum is lost. With --yes, node a1b2c3d4e5f60718, which has the newest log
(term 7, index 812), forms the cluster again under epoch 1, with its own ledger.
Nothing is known of the voters 0f1e2d3c4b5a6978: entries that only they have
stored are lost, and they are rejected if they come back. Make sure that they
are permanently lost before you continue.
";
    assert_eq!(text(&possible), format!("{TABLE}{golden}"));
    let done = Answer::Recovery(Recovery { has_leader: false, peers: peers(), verdict: Verdict::Done(plan) });
    let golden = "\
Node a1b2c3d4e5f60718 has formed the cluster again, under epoch 1. The others
join it automatically.
";
    assert_eq!(text(&done), format!("{TABLE}{golden}"));
}

#[test]
fn json_is_the_answer_itself() {
    let report = report(&Answer::Status(Box::new(fixtures::status())), View::Json);
    assert!(report.well);
    assert_eq!(serde_json::from_str::<Status>(&report.text).unwrap(), fixtures::status());
}

#[test]
fn sizes_are_short() {
    let sizes = [None, Some(0), Some(1_025), Some(1 << 20), Some(u64::MAX)].map(size);
    assert_eq!(sizes, ["of unknown size", "0 KiB", "2 KiB", "1.0 MiB", "17592186044415.9 MiB"]);
}
