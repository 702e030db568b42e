use super::text::{size, waiting};
use super::*;
use util::output::{EXIT_FAILURE, EXIT_OK};
use util::print::{Paint, WIDTH, chars};

/// The status of a healthy leader.
pub(crate) fn healthy() -> Status {
    let member = |node: &str, host: u8, pod: &str, lag, acknowledged_ms, reachable| Member {
        node: node.to_owned(),
        address: format!("10.88.0.{host}:45679"),
        pod: Some(pod.to_owned()),
        kind: MemberKind::Voter,
        progress: Some(Progress { lag, acknowledged_ms }),
        reachable,
    };

    Status {
        version: "0.1.0".to_owned(),
        node: "a1b2c3d4e5f60718".to_owned(),
        pod: Some("kubernetes-vault-7d9c5b7f4-x2k8p".to_owned()),
        cluster: Some("00c0ffee00c0ffee".to_owned()),
        epoch: 1,
        role: Role::Leader,
        term: 7,
        leader: Some("a1b2c3d4e5f60718".to_owned()),
        log: Log { committed: Some(8120), applied: Some(8120), last: Some(8121), snapshot: None },
        members: vec![
            member("a1b2c3d4e5f60718", 10, "kubernetes-vault-7d9c5b7f4-x2k8p", 0, None, Some(true)),
            member("0f1e2d3c4b5a6978", 11, "kubernetes-vault-7d9c5b7f4-9wq4z", 1, Some(12), Some(true)),
            member("77665544332211ff", 12, "kubernetes-vault-7d9c5b7f4-mm7rt", 8121, Some(83_000), Some(false)),
        ],
        vault: None,
        watch: None,
        waiting: Waiting::default(),
        ledger: Ledger { entries: 42, open: 1, tombstones: 41, format: 1 },
        storage: Storage {
            directory: "/var/lib/kubernetes-vault/".to_owned(),
            bytes: Some(12_897_485),
            bound_to_pod: true,
        },
        forming: None,
        identity: "a key derived from vault.token".to_owned(),
        another_cluster_met_ms: None,
        certificate: None,
        wrong_address: None,
        leader_status: None,
        leader_error: None,
    }
}

fn text(status: &Status) -> String {
    let text = output(status, View::Text(Paint::PLAIN)).text;
    assert!(text.lines().all(|line| chars(line) <= WIDTH), "a line is too long: {text}");
    text
}

#[test]
fn leader_shows_all_members() {
    let text = text(&healthy());
    let golden = "\
version  0.1.0
node     a1b2c3d4e5f60718, pod kubernetes-vault-7d9c5b7f4-x2k8p
group    00c0ffee00c0ffee, epoch 1
role     leader, term 7
leader   a1b2c3d4e5f60718, pod kubernetes-vault-7d9c5b7f4-x2k8p
vault    usable
watch    up to date
waiting  no pods
log      committed 8120, applied 8120, last 8121, snapshot none
ledger   42 entries: 1 open, 41 tombstones
format   1, no action needed. The next leader of this version upgrades it
storage  /var/lib/kubernetes-vault/, 12.3 MiB, ephemeral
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
    let mut status = healthy();
    status.role = Role::Follower;
    status.members.truncate(1);

    let member = &mut status.members[0];
    (member.progress, member.reachable, member.kind) = (None, None, MemberKind::Learner);
    member.address = "[2001:db8:1111:2222:3333:4444:5555:6666]:45679".to_owned();
    member.pod = Some("a-release-of-a-chart-with-a-long-name-kubernetes-vault-0".to_owned());

    let text = text(&status);
    let golden = "
NODE      KIND     LAG  ACKED  UP  ADDRESS                POD
a1b2c3d4  learner    ?      ?  ?   …33:4444:5555:6666     …me-kubernetes-vault-0

?: only the leader knows this value.
";

    let table: String = text.lines().skip_while(|line| !line.is_empty()).map(|line| line.to_owned() + "\n").collect();
    let squeezed = |text: &str| text.split_whitespace().map(str::to_owned).collect::<Vec<_>>();
    assert_eq!(squeezed(&table)[..7], squeezed(golden)[..7]);
    assert!(table.contains("  …") && table.contains(":6666  ") && table.contains("kubernetes-vault-0\n"), "{table}");
    assert!(table.ends_with("\n?: only the leader knows this value.\n"));
}

#[test]
fn follower_without_an_answer_names_the_pod_to_ask() {
    let status = Status { role: Role::Follower, leader_error: Some("it is old".to_owned()), ..healthy() };
    let text = text(&status);
    assert!(text.ends_with("Run status in the pod kubernetes-vault-7d9c5b7f4-x2k8p: it is old.\n"), "{text}");
}

#[test]
fn problems_come_first() {
    let mut status = healthy();
    (status.role, status.leader, status.cluster) = (Role::Forming, None, None);
    status.members.clear();
    status.forming = Some(vec![
        "10.88.0.11 (pod kubernetes-vault-1) does not answer: connection refused; its container is running, so it is waited for"
            .to_owned(),
    ]);
    let output = output(&status, View::Text(Paint::PLAIN));
    assert_eq!(output.code, EXIT_FAILURE);
    let golden = "\
! this replica is in no Raft group yet
! 10.88.0.11 (pod kubernetes-vault-1) does not answer: connection refused; its
  container is running, so it is waited for

version  0.1.0
";
    assert!(text(&status).starts_with(golden), "{}", output.text);
}

#[test]
fn waiting_and_rejected_pods_are_counted() {
    let line = |pods, oldest_ms, refused| waiting(Waiting { pods, oldest_ms, refused });
    assert_eq!(line(1, 4_200, 0), "1 pod, for 4.2s");
    assert_eq!(line(30, 180_000, 2), "30 pods, the oldest for 3m; rejected until changed: 2");

    let mut status = healthy();
    (status.vault, status.watch) = (Some("Vault is sealed".to_owned()), Some("connection refused".to_owned()));

    let text = text(&status);
    assert!(text.contains("\nvault    not usable\nwatch    not up to date\n"), "{text}");
}

#[test]
fn json_is_the_answer_itself() {
    let output = output(&healthy(), View::Json);
    assert_eq!(output.code, EXIT_OK);
    assert_eq!(serde_json::from_str::<Status>(&output.text).unwrap(), healthy());
}

#[test]
fn sizes_are_short() {
    let sizes = [None, Some(0), Some(1_025), Some(1 << 20), Some(u64::MAX)].map(size);
    assert_eq!(sizes, ["size unknown", "0 KiB", "2 KiB", "1.0 MiB", "17592186044415.9 MiB"]);
}

#[test]
fn a_lost_quorum_or_leader_is_a_problem() {
    let mut status = healthy();
    assert_eq!(status.problems(), [""; 0]);

    status.members[1].reachable = Some(false);
    assert_eq!(status.problems(), ["only 1 of 3 voters can be reached: quorum is lost"]);

    status.leader = None;
    assert!(status.problems()[0].contains("quorum is lost"), "a leader without a lease says why it has none");

    status.members[1].reachable = Some(true);
    assert!(status.problems()[0].contains("quorum is lost"), "also before a voter counts as lost");

    status.members[1].reachable = Some(false);
    status.leader = healthy().leader;
    status.role = Role::Follower;
    assert_eq!(status.problems(), [""; 0], "a follower's view of others says nothing of the quorum");

    status.leader = None;
    assert!(status.problems()[0].starts_with("no leader is known"));
}

#[test]
fn two_clusters_behind_one_service_are_a_problem() {
    let mut status = healthy();
    status.another_cluster_met_ms = Some(4_000);

    let problems = status.problems();
    assert!(
        problems.len() == 1 && problems[0].contains("two Raft groups") && problems[0].contains("raftDir"),
        "{problems:?}"
    );

    status.leader = None;
    assert_eq!(status.problems().len(), 2, "other problems are still reported");
}

#[test]
fn causes_of_waiting_pods_are_problems() {
    let mut status = healthy();
    status.role = Role::Follower;
    status.waiting = Waiting { pods: 3, oldest_ms: 120_000, refused: 1 };
    assert_eq!(status.problems(), [""; 0], "they may be served any moment");

    status.waiting.oldest_ms = 180_000;
    status.vault = Some("Vault is sealed; unseal it".to_owned());
    status.watch = Some("connection refused".to_owned());
    assert_eq!(
        status.problems(),
        [
            "this replica cannot use Vault: Vault is sealed; unseal it",
            "the watch on pods is not up to date: connection refused",
            "a pod has waited for its secret_id for 3m; its Events and explain say why",
        ]
    );

    status.leader = None;
    assert_eq!(status.problems().len(), 4, "other problems are still reported");
}

#[test]
fn follower_reports_the_problems_of_its_leader() {
    let mut own = Status { role: Role::Follower, node: "0f1e2d3c4b5a6978".to_owned(), ..healthy() };
    own.members.iter_mut().for_each(|member| (member.progress, member.reachable) = (None, None));

    let leader = Status { vault: Some("sealed".to_owned()), watch: Some("403".to_owned()), ..healthy() };
    let merged = own.clone().with_leader(leader.clone());
    assert_eq!(
        merged.problems(),
        ["the leader cannot use Vault: sealed", "the leader's watch on pods is not up to date: 403"]
    );
    assert_eq!(merged, Status { members: leader.members.clone(), leader_status: Some(leader.into()), ..own });
}

#[test]
fn a_forming_replica_reports_its_reasons() {
    let mut status = healthy();
    status.role = Role::Forming;
    status.forming = Some(vec!["10.88.0.11 does not answer".to_owned()]);
    assert_eq!(status.problems(), ["this replica is in no Raft group yet", "10.88.0.11 does not answer"]);
}

#[test]
fn json_has_null_for_unknown_and_text_for_ids() {
    let json = serde_json::to_value(healthy()).unwrap();
    assert_eq!(json["node"], "a1b2c3d4e5f60718");
    assert_eq!(json["role"], "leader");
    assert_eq!(json["storage"]["boundToPod"], true);
    assert_eq!(json["members"][1]["progress"]["acknowledgedMs"], 12);
    assert!(json["forming"].is_null());
    assert_eq!(serde_json::from_value::<Status>(json).unwrap(), healthy());
}
