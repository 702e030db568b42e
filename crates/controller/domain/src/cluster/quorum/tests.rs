mod properties;

use std::net::IpAddr;

use super::*;
use crate::ids::{BootId, Term};
use crate::peers::NodeState;

const CLUSTER: ClusterId = ClusterId(7);

fn uid(n: u64) -> PodUid {
    PodUid::from(format!("pod-{n}").as_str())
}

fn listed(n: u64) -> Listed {
    Listed { uid: uid(n), name: format!("vault-{n}").into(), address: IpAddr::from([10, 0, 0, n as u8]) }
}

fn log(term: u64, index: u64, configuration: u64) -> LogState {
    let at = |term, index| LogId { term: Term(term), index };
    LogState { last: at(term, index), configuration: at(1, configuration) }
}

#[derive(Clone, Debug)]
struct Pod {
    node: u64,
    node_state: NodeState,
    log: Option<LogState>,
    unanswered: Option<PodState>,
}

/// The last configuration, and the pods that are listed now.
#[derive(Clone, Debug, Default)]
struct LostQuorum {
    configuration: Configuration,
    pods: BTreeMap<u64, Pod>,
    /// Members' pods that are neither listed nor gone.
    unlisted: BTreeMap<PodUid, PodState>,
    lost: BTreeSet<NodeId>,
}

impl LostQuorum {
    /// Voters 1 to `n`, each in the pod of its number. All pods are gone.
    fn of(n: u64) -> Self {
        let member = |n| Member { address: listed(n).address, pod: uid(n), bound_to_pod: true };
        let members = (1..=n).map(|n| (NodeId(n), member(n))).collect();
        let voters = (1..=n).map(NodeId).collect();
        let configuration = Configuration { members, voters, outgoing: None };
        Self { configuration, ..Self::default() }
    }

    fn survivor(mut self, n: u64, log: LogState) -> Self {
        self.pods.insert(n, Pod { node: n, node_state: node_state(0, false), log: Some(log), unanswered: None });
        self
    }

    fn newcomer(mut self, pod: u64, node: u64) -> Self {
        self.pods.insert(pod, Pod { node, node_state: NodeState::Uninitialised, log: None, unanswered: None });
        self
    }

    fn without_answer(mut self, n: u64, state: PodState) -> Self {
        let (node_state, log) = (node_state(0, false), Some(log(1, 1, 1)));
        self.pods.insert(n, Pod { node: n, node_state, log, unanswered: Some(state) });
        self
    }

    fn unlisted(mut self, n: u64, state: PodState) -> Self {
        self.unlisted.insert(uid(n), state);
        self
    }

    fn persistent(mut self, n: u64) -> Self {
        self.configuration.members.get_mut(&NodeId(n)).unwrap().bound_to_pod = false;
        self
    }

    fn with<T>(&self, pod: u64, ask: impl Fn(&Round<'_>) -> T) -> T {
        let list: Vec<Listed> = self.pods.keys().map(|n| listed(*n)).collect();
        let others = self.pods.iter().filter(|(n, _)| **n != pod);
        let heard = others.map(|(n, pod)| (uid(*n), pod.heard(*n))).collect();
        let gone = self.configuration.members.values().map(|member| (member.pod.clone(), PodState::Gone));
        let unlisted = gone.chain(self.unlisted.clone()).collect();
        let me = &self.pods[&pod];
        let Some((cluster, epoch)) = me.node_state.cluster() else { panic!("{pod} is no survivor") };

        ask(&Round {
            node: NodeId(me.node),
            uid: &uid(pod),
            cluster,
            epoch,
            log: me.log.unwrap(),
            leader: me.node_state.knows_leader(),
            configuration: &self.configuration,
            listed: Some(&list),
            heard: &heard,
            unlisted: &unlisted,
            lost: &self.lost,
        })
    }

    fn decide(&self, pod: u64) -> Verdict {
        self.with(pod, decide)
    }

    fn missing(&self, pod: u64) -> String {
        match self.decide(pod) {
            Verdict::Blocked(missing) => missing.iter().map(|missing| format!("{missing}\n")).collect(),
            verdict => panic!("{verdict:?}"),
        }
    }
}

impl Pod {
    fn heard(&self, n: u64) -> ProbeResult {
        if let Some(state) = self.unanswered {
            return ProbeResult::NoAnswer(ProbeError::TimedOut, state);
        }
        let (node, node_state, log) = (NodeId(self.node), self.node_state, self.log);
        let (boot, bound_to_pod, list, held) = (BootId(n), true, None, false);
        ProbeResult::Answer(Answer { uid: uid(n), node, boot, bound_to_pod, node_state, list, held, log })
    }
}

fn node_state(epoch: u64, leader: bool) -> NodeState {
    NodeState::Member { cluster: CLUSTER, epoch: Epoch(epoch), ever_voter: true, leader }
}

const REFORM: Verdict = Verdict::Reform(Epoch(1));

#[test]
fn a_survivor_reforms_once_no_other_voter_can_return() {
    let gone = LostQuorum::of(3).survivor(1, log(2, 9, 1));
    assert_eq!(gone.decide(1), REFORM, "their pods are gone");
    let replaced = gone.clone().newcomer(2, 22).newcomer(3, 33);
    assert_eq!(replaced.decide(1), REFORM, "their pods show other ids");
    let new_pods = gone.newcomer(4, 4).newcomer(5, 5);
    assert_eq!(new_pods.decide(1), REFORM, "other pods answer");
}

#[test]
fn an_unlisted_voter_is_not_gone() {
    let hidden = |state| LostQuorum::of(3).survivor(1, log(2, 9, 1)).unlisted(2, state).unlisted(3, state);
    assert!(hidden(PodState::Running).missing(1).contains("(UID pod-2) exists and its container is running"));
    assert!(hidden(PodState::NotRunning).missing(1).contains("correct the pod's labels"));
    assert!(hidden(PodState::Unknown).missing(1).contains("grant list on pods"));

    let unread = hidden(PodState::Gone).with(1, |round| decide(&Round { unlisted: &BTreeMap::new(), ..round.clone() }));
    assert!(matches!(unread, Verdict::Blocked(_)), "{unread:?}");
    assert!(hidden(PodState::Unknown).with(1, has_unlisted_voter));
    assert!(!hidden(PodState::Gone).with(1, has_unlisted_voter));
}

#[test]
fn recover_respects_unlisted_voters() {
    let hidden = |state| LostQuorum::of(3).survivor(1, log(2, 9, 1)).unlisted(2, state).unlisted(3, state);
    let outcome = |cluster: &LostQuorum| cluster.with(1, recover).outcome;
    assert!(matches!(outcome(&hidden(PodState::Running)), Err(RecoverError::QuorumPossible(_))));
    assert_eq!(outcome(&hidden(PodState::NotRunning)), Ok(Epoch(1)));

    let mut unknown = hidden(PodState::Unknown);
    assert!(matches!(outcome(&unknown), Err(RecoverError::CutOff(_))));

    unknown.lost = [2, 3].map(NodeId).into();
    assert_eq!(outcome(&unknown), Ok(Epoch(1)));
}

#[test]
fn the_most_up_to_date_survivor_reforms() {
    let by_term = LostQuorum::of(5).survivor(1, log(3, 5, 1)).survivor(2, log(2, 9, 1));
    assert_eq!(by_term.decide(1), REFORM);

    let last = log(3, 5, 1).last;
    assert_eq!(by_term.decide(2), Verdict::Follow { node: NodeId(1), last });

    let by_index = LostQuorum::of(5).survivor(1, log(3, 5, 1)).survivor(2, log(3, 9, 1));
    assert_eq!(by_index.decide(2), REFORM);

    let tie = LostQuorum::of(5).survivor(1, log(3, 5, 1)).survivor(2, log(3, 5, 1));
    assert_eq!(tie.decide(2), REFORM);
    assert_eq!(tie.decide(1), Verdict::Follow { node: NodeId(2), last });
}

#[test]
fn every_listed_peer_has_to_answer() {
    for state in [PodState::Running, PodState::NotRunning, PodState::Unknown] {
        let silent = LostQuorum::of(3).survivor(1, log(2, 9, 1)).without_answer(2, state);
        assert!(silent.missing(1).contains("vault-2 (10.0.0.2) does not answer: no answer in time"));
        let bystander = LostQuorum::of(3).survivor(1, log(2, 9, 1)).without_answer(8, state);
        assert!(bystander.missing(1).contains("vault-8"), "a peer that is no voter has to answer too");
    }
}

#[test]
fn a_voter_on_persistent_storage_is_never_gone() {
    let cluster = LostQuorum::of(3).survivor(1, log(2, 9, 1)).newcomer(2, 22).persistent(2).persistent(3);
    let missing = cluster.missing(1);
    assert!(missing.contains("voter 0000000000000002") && missing.contains("voter 0000000000000003"), "{missing}");
    assert!(missing.contains("its storage outlives its pod"), "{missing}");
    assert_eq!(
        LostQuorum::of(3).persistent(1).survivor(1, log(2, 9, 1)).decide(1),
        REFORM,
        "the survivor's own storage may outlive its pod"
    );
}

#[test]
fn an_answering_quorum_needs_no_reform() {
    let two = LostQuorum::of(3).survivor(1, log(2, 9, 1)).survivor(2, log(2, 8, 1));
    assert_eq!(two.decide(1), Verdict::Alive);
    let mut joint = LostQuorum::of(5).survivor(1, log(2, 9, 1)).survivor(2, log(2, 8, 1));
    joint.configuration.outgoing = Some([4, 5].map(NodeId).into());
    joint.configuration.voters = [1, 2, 3].map(NodeId).into();
    assert_eq!(joint.decide(1), REFORM, "both halves need a quorum");
}

#[test]
fn a_peer_with_newer_state_blocks() {
    let base = LostQuorum::of(3).survivor(1, log(2, 9, 1));
    let with = |node_state, log| {
        let mut cluster = base.clone();
        cluster.pods.insert(4, Pod { node: 4, node_state, log: Some(log), unanswered: None });
        cluster.missing(1)
    };
    assert!(with(node_state(0, true), log(2, 9, 1)).contains("knows a leader"));
    assert!(with(node_state(0, false), log(2, 9, 2)).contains("later configuration"));
    assert!(with(node_state(1, false), log(2, 9, 1)).contains("later epoch"));

    let other = NodeState::Member { cluster: ClusterId(8), epoch: Epoch(0), ever_voter: true, leader: false };
    assert!(with(other, log(2, 9, 1)).contains("another Raft group"));
}

#[test]
fn former_voters_reform_if_their_successor_is_lost() {
    let mut cluster = LostQuorum::of(3).survivor(1, log(2, 9, 1)).survivor(2, log(2, 8, 1));
    cluster.configuration.voters = [NodeId(3)].into();
    assert_eq!(cluster.decide(1), Verdict::Reform(Epoch(1)));
    assert!(matches!(cluster.decide(2), Verdict::Follow { node: NodeId(1), .. }));
    // But the successor may still run behind a network cut, or its storage may return.
    assert!(cluster.clone().without_answer(3, PodState::Running).missing(1).contains("does not answer"));
    assert!(cluster.persistent(3).missing(1).contains("not a voter"));
}

#[test]
fn a_cut_off_node_respects_a_quorum_in_later_pods() {
    let later = |state| {
        LostQuorum::of(3)
            .persistent(2)
            .persistent(3)
            .survivor(1, log(2, 9, 1))
            .without_answer(12, state)
            .without_answer(13, state)
    };

    let outcome = |cluster: LostQuorum| cluster.with(1, recover).outcome;
    assert!(matches!(outcome(later(PodState::Running)), Err(RecoverError::QuorumPossible(_))));
    assert!(matches!(outcome(later(PodState::Unknown)), Err(RecoverError::CutOff(_))));
    assert_eq!(outcome(later(PodState::NotRunning)), Ok(Epoch(1)));
}

#[test]
fn only_a_listed_voter_reforms() {
    let mut learner = LostQuorum::of(3).survivor(1, log(2, 9, 1)).survivor(9, log(2, 9, 1));
    learner.pods.remove(&1);
    assert!(learner.missing(9).contains("not a voter"));

    let base = LostQuorum::of(3).survivor(1, log(2, 9, 1));
    let none = |listed: Option<&[Listed]>| base.with(1, |round| decide(&Round { listed, ..round.clone() }));
    for list in [None, Some([].as_slice()), Some([listed(2)].as_slice())] {
        assert_eq!(none(list), Verdict::Blocked(vec![Missing::NoList]));
    }
}

#[test]
fn a_voter_may_answer_from_another_pod() {
    let mut moved = LostQuorum::of(5).survivor(1, log(2, 9, 1)).persistent(2);
    moved.pods.insert(6, Pod { node: 2, node_state: node_state(0, false), log: Some(log(2, 4, 1)), unanswered: None });
    assert_eq!(moved.decide(1), REFORM);
}

#[test]
fn recover_reforms_despite_missing_proofs() {
    let cluster = LostQuorum::of(3).survivor(1, log(2, 9, 1)).persistent(2).persistent(3);
    let recovery = cluster.with(1, recover);
    assert_eq!(recovery.outcome, Ok(Epoch(1)));

    let last = Some(log(2, 9, 1).last);
    let survivor = AnsweringPeer { peer: listed(1), node: NodeId(1), epoch: Some(Epoch(0)), last };
    assert_eq!((recovery.node, recovery.answers), (NodeId(1), vec![survivor]));
    assert_eq!(recovery.missing.len(), 2);

    let unreadable = LostQuorum::of(3)
        .survivor(1, log(2, 9, 1))
        .without_answer(2, PodState::Unknown)
        .without_answer(3, PodState::NotRunning);
    let recovery = unreadable.with(1, recover);
    assert_eq!(recovery.outcome, Ok(Epoch(1)));

    let unaccounted = |missing: &&Missing| matches!(missing, Missing::Unaccounted(..));
    assert_eq!(
        recovery.missing.iter().filter(unaccounted).count(),
        2,
        "voters without an answer are reported as voters too"
    );
}

#[test]
fn recover_refuses_while_a_quorum_could_answer() {
    let refused = |cluster: &LostQuorum, pod| cluster.with(pod, recover).outcome.unwrap_err();
    let answers = LostQuorum::of(3).survivor(1, log(2, 9, 1)).survivor(2, log(2, 9, 1));
    assert!(matches!(refused(&answers, 2), RecoverError::QuorumPossible(_)));

    let runs = LostQuorum::of(3).survivor(1, log(2, 9, 1)).without_answer(2, PodState::Running);
    let refusal = refused(&runs, 1);
    assert!(matches!(refusal, RecoverError::QuorumPossible(_)) && refusal.to_string().contains("delete their pods"));

    let mut leader = LostQuorum::of(3).survivor(1, log(2, 9, 1)).newcomer(5, 5);
    leader.pods.get_mut(&5).unwrap().node_state = node_state(0, true);
    assert_eq!(refused(&leader, 1), RecoverError::Leader);

    let greater = LostQuorum::of(5).survivor(1, log(2, 9, 1)).survivor(2, log(2, 10, 1));
    assert!(matches!(refused(&greater, 1), RecoverError::GreaterLog { node: NodeId(2), .. }));

    let later = LostQuorum::of(5).survivor(1, log(2, 9, 1)).survivor(2, log(2, 10, 2));
    assert!(matches!(refused(&later, 1), RecoverError::Outdated(_)));
}

// With raft.peers, or without the right to list pods, the state of a peer that does not answer is unknown.
#[test]
fn a_node_that_may_be_cut_off_needs_the_lost_voters() {
    let mut cluster = LostQuorum::of(3)
        .survivor(1, log(2, 9, 1))
        .without_answer(2, PodState::Unknown)
        .without_answer(3, PodState::Unknown);
    let refusal = cluster.with(1, recover).outcome.unwrap_err();
    assert!(matches!(refusal, RecoverError::CutOff(_)), "{refusal:?}");

    let named = "recover --yes --lost 0000000000000002 --lost 0000000000000003";
    assert!(refusal.to_string().ends_with(named), "{refusal}");

    cluster.lost = [2, 3].map(NodeId).into();
    assert_eq!(cluster.with(1, recover).outcome, Ok(Epoch(1)));
    assert!(matches!(cluster.decide(1), Verdict::Blocked(_)), "never without an operator");

    // The API server's answer counts more than the operator's.
    cluster = cluster.without_answer(2, PodState::Running);
    assert!(matches!(cluster.with(1, recover).outcome, Err(RecoverError::QuorumPossible(_))));

    let mut two_of_five = LostQuorum::of(5).survivor(1, log(2, 9, 1)).survivor(2, log(2, 9, 1));
    for n in 3..=5 {
        two_of_five = two_of_five.without_answer(n, PodState::Unknown);
    }

    assert!(matches!(two_of_five.with(2, recover).outcome, Err(RecoverError::CutOff(_))));
}

#[test]
fn recover_waits_for_the_log_of_a_starting_voter() {
    let mut cluster = LostQuorum::of(5).survivor(1, log(2, 9, 1)).survivor(2, log(2, 10, 1));
    let starting = cluster.pods.get_mut(&2).unwrap();
    starting.node_state = NodeState::Remembers { cluster: CLUSTER, epoch: Epoch(0), ever_voter: true };
    starting.log = None;

    let refusal = cluster.with(1, recover).outcome.unwrap_err();
    let says = "peer vault-2 (10.0.0.2) does not report its last log entry";
    assert!(matches!(refusal, RecoverError::Outdated(_)) && refusal.to_string().contains(says), "{refusal}");
}

#[test]
fn recover_lists_answering_peers_by_their_logs() {
    let cluster = LostQuorum::of(5).survivor(1, log(2, 9, 1)).survivor(2, log(2, 10, 1)).newcomer(3, 33);
    let answers = cluster.with(1, recover).answers;
    let shown = |one: &AnsweringPeer| (one.peer.name.to_string(), one.node.0, one.last.map(|last| last.index));
    let expected = [("vault-2", 2, Some(10)), ("vault-1", 1, Some(9)), ("vault-3", 33, None)];
    let expected = expected.map(|(pod, node, last)| (pod.to_owned(), node, last));
    assert_eq!(answers.iter().map(shown).collect::<Vec<_>>(), expected);
}

#[test]
fn an_up_to_date_log_beats_a_later_configuration() {
    let cluster = LostQuorum::of(5).survivor(1, log(3, 9, 1)).survivor(2, log(2, 12, 2));
    assert_eq!(cluster.with(1, recover).outcome, Ok(Epoch(1)));
    let last = log(3, 9, 1).last;
    assert_eq!(cluster.with(2, recover).outcome, Err(RecoverError::GreaterLog { node: NodeId(1), last }));
    assert!(cluster.missing(1).contains("later configuration"), "never without an operator");
}

#[test]
fn only_a_leader_of_a_later_epoch_counts() {
    let led = |cluster, epoch, leader| {
        let node_state =
            NodeState::Member { cluster: ClusterId(cluster), epoch: Epoch(epoch), ever_voter: true, leader };
        let pod = Pod { node: 1, node_state, log: Some(log(2, 9, 1)), unanswered: None };
        has_leader_in_later_epoch(CLUSTER, Epoch(1), &[(uid(1), pod.heard(1))].into())
    };
    assert!(led(7, 2, true));
    assert!(!led(7, 2, false) && !led(7, 1, true) && !led(7, 0, true) && !led(8, 2, true));

    let silent = ProbeResult::NoAnswer(ProbeError::TimedOut, PodState::Running);
    assert!(!has_leader_in_later_epoch(CLUSTER, Epoch(1), &[(uid(1), silent)].into()));
}

#[test]
fn recover_needs_a_list_and_a_voter() {
    let base = LostQuorum::of(3).survivor(1, log(2, 9, 1));
    let none = base.with(1, |round| recover(&Round { listed: None, ..round.clone() }).outcome);
    assert_eq!(none, Err(RecoverError::NoList));
    let learner = LostQuorum::of(3).survivor(9, log(2, 9, 1));
    assert_eq!(learner.with(9, recover).outcome, Err(RecoverError::NotAVoter));
}
