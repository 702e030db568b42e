mod promises;
mod simulation;
mod unlisted;
mod world;

use std::collections::BTreeMap;
use std::net::IpAddr;

use super::*;
use crate::ids::{BootId, NodeId};

fn listed(n: u8) -> Listed {
    Listed { uid: uid(n), name: format!("vault-{n}").into(), address: IpAddr::from([10, 0, 0, n]) }
}

fn uid(n: u8) -> PodUid {
    PodUid::from(format!("uid-{n}").as_str())
}

fn list(of: &[u8]) -> Vec<Listed> {
    of.iter().map(|n| listed(*n)).collect()
}

fn node(n: u8, node_state: NodeState) -> Bootstrap {
    let me = LocalNode { uid: uid(n), node: NodeId(n.into()), boot: BootId(n.into()), bound_to_pod: true };
    Bootstrap::new(me, node_state, None)
}

fn probe(n: u8) -> Probe {
    Probe { from: listed(n), node: NodeId(n.into()), boot: BootId(n.into()) }
}

fn answer(n: u8, node_state: NodeState, of: &[u8]) -> ProbeResult {
    let list = Some(of.iter().map(|n| uid(*n)).collect());
    let (node, boot) = (NodeId(n.into()), BootId(n.into()));
    ProbeResult::Answer(Answer {
        uid: uid(n),
        node,
        boot,
        bound_to_pod: true,
        node_state,
        list,
        held: false,
        log: None,
    })
}

fn no_answer(pod: PodState) -> ProbeResult {
    ProbeResult::NoAnswer(ProbeError::Refused, pod)
}

fn round(of: &[u8], heard: &[(u8, ProbeResult)]) -> Round {
    let heard: BTreeMap<_, _> = heard.iter().map(|(n, heard)| (uid(*n), heard.clone())).collect();
    Round { listed: list(of), heard, second: None, unlisted: Vec::new(), identity: true }
}

/// A whole round of `node`. `second` is the second list.
fn run(node: &mut Bootstrap, mut round: Round, second: &[u8]) -> RoundDecision {
    node.begin(&round.listed);
    let first = node.decide(&round);
    if first.decision != Decision::ReadAgain {
        return first;
    }

    round.second = Some(list(second));
    node.decide(&round)
}

fn lines(result: &RoundDecision) -> String {
    result.reasons.iter().map(|reason| format!("{reason}\n")).collect()
}

const NEW: NodeState = NodeState::Uninitialised;

fn member(cluster: u64, ever_voter: bool, leader: bool) -> NodeState {
    NodeState::Member { cluster: ClusterId(cluster), epoch: Epoch(0), ever_voter, leader }
}

fn remembers(cluster: u64, ever_voter: bool) -> NodeState {
    NodeState::Remembers { cluster: ClusterId(cluster), epoch: Epoch(0), ever_voter }
}

#[test]
fn an_unlisted_node_waits_and_probes_no_peer() {
    let mut one = node(1, NEW);
    assert!(one.begin(&list(&[2])).is_empty());
    assert_eq!(one.probe(&list(&[2])), None);

    let result = run(&mut one, round(&[2], &[(2, member_answer(2, 7))]), &[2]);
    assert_eq!((result.decision, result.reasons), (Decision::Wait, vec![Reason::NotListed]));
    assert_eq!(one.begin(&list(&[1, 2])), list(&[2]));
    assert_eq!(one.probe(&list(&[1, 2])), Some(probe(1)));
}

fn member_answer(n: u8, cluster: u64) -> ProbeResult {
    answer(n, member(cluster, true, true), &[])
}

#[test]
fn a_single_replica_initialises_after_two_equal_reads() {
    let mut one = node(1, NEW);
    one.begin(&list(&[1]));
    assert_eq!(one.decide(&round(&[1], &[])).decision, Decision::ReadAgain);
    assert_eq!(run(&mut one, round(&[1], &[]), &[1, 2]).decision, Decision::Wait);
    assert_eq!(run(&mut one, round(&[1], &[]), &[1]).decision, Decision::Initialise);
    assert_eq!(one.node_state(), NodeState::Initialising);
    assert_eq!(one.answer(&probe(2)).list, None);
}

#[test]
fn only_the_smallest_uid_initialises() {
    let all = [1, 2, 3];
    let heard = |me: u8| all.into_iter().filter(|n| *n != me).map(|n| (n, answer(n, NEW, &all))).collect::<Vec<_>>();
    assert_eq!(run(&mut node(1, NEW), round(&all, &heard(1)), &[3, 2, 1]).decision, Decision::Initialise);
    let result = run(&mut node(2, NEW), round(&all, &heard(2)), &all);
    let left = vec![Reason::LeftToSmallest { peer: listed(1) }];
    assert_eq!((result.decision, result.reasons), (Decision::Wait, left));
}

#[test]
fn nodes_with_different_lists_wait() {
    let result = run(&mut node(1, NEW), round(&[1, 2], &[(2, answer(2, NEW, &[1, 2, 3]))]), &[1, 2]);
    assert_eq!(result.decision, Decision::Wait);
    assert_eq!(lines(&result), "peer vault-2 (10.0.0.2) has a different list of peers (3 entries instead of 2)\n");
}

#[test]
fn a_node_joins_a_member_while_others_do_not_answer() {
    let heard = [(2, no_answer(PodState::Running)), (3, member_answer(3, 7))];
    let result = run(&mut node(1, NEW), round(&[1, 2, 3], &heard), &[]);
    let join = Decision::Join { at: listed(3), node: NodeId(3), cluster: ClusterId(7), epoch: Epoch(0) };
    assert_eq!(result.decision, join);
    assert!(lines(&result).contains("vault-2 (10.0.0.2) does not answer: the connection is refused"));
}

#[test]
fn a_node_joins_through_the_latest_epoch_with_a_leader() {
    let later = NodeState::Member { cluster: ClusterId(7), epoch: Epoch(1), ever_voter: false, leader: true };
    let heard = [
        (2, answer(2, member(7, true, true), &[])),
        (3, answer(3, later, &[])),
        (4, answer(4, member(7, true, false), &[])),
    ];
    let result = run(&mut node(1, NEW), round(&[1, 2, 3, 4], &heard), &[]);
    assert!(matches!(result.decision, Decision::Join { node: NodeId(3), epoch: Epoch(1), .. }), "{result:?}");
}

#[test]
fn only_peers_reported_not_running_count_as_absent() {
    for pod in [PodState::Running, PodState::Unknown] {
        let mut one = node(1, NEW);
        for _ in 0..3 {
            let result = run(&mut one, round(&[1, 2], &[(2, no_answer(pod))]), &[1, 2]);
            assert_eq!(result.decision, Decision::Wait, "{pod:?}");
            assert!(
                lines(&result).starts_with("peer vault-2 (10.0.0.2) does not answer: the connection is refused; its ")
            );
        }
    }

    for pod in [PodState::NotRunning, PodState::Gone] {
        let mut one = node(1, NEW);
        let changed = run(&mut one, round(&[1, 2], &[(2, no_answer(pod))]), &[1, 2]);
        assert_eq!(changed.decision, Decision::Wait, "the list has to stay the same for a whole round");
        let result = run(&mut one, round(&[1, 2], &[(2, no_answer(pod))]), &[1, 2]);
        assert_eq!(result.decision, Decision::Initialise, "{pod:?}");
        assert!(lines(&result).ends_with("so it counts as absent\n"), "{}", lines(&result));
    }
}

#[test]
fn a_peer_that_has_probed_is_absent_once_its_pod_is_gone() {
    let mut one = node(1, NEW);
    one.answer(&probe(2));

    for _ in 0..3 {
        let result = run(&mut one, round(&[1, 2], &[(2, no_answer(PodState::NotRunning))]), &[1, 2]);
        assert_eq!(result.decision, Decision::Wait);
        assert!(lines(&result).contains("but it has contacted this node"), "{}", lines(&result));
    }

    run(&mut one, round(&[1, 2], &[(2, no_answer(PodState::Gone))]), &[1, 2]);
    let result = run(&mut one, round(&[1, 2], &[(2, no_answer(PodState::Gone))]), &[1, 2]);
    assert_eq!(result.decision, Decision::Initialise);
}

#[test]
fn a_probe_of_an_absent_peer_stops_the_round() {
    let mut one = node(1, NEW);
    let absent = round(&[1, 2], &[(2, no_answer(PodState::NotRunning))]);
    run(&mut one, absent.clone(), &[1, 2]);
    one.begin(&absent.listed);
    assert_eq!(one.decide(&absent).decision, Decision::ReadAgain);
    assert_eq!(one.answer(&probe(2)).list, Some(vec![uid(1)]));

    let second = Round { second: Some(list(&[1, 2])), ..absent };
    assert_eq!(one.decide(&second).decision, Decision::Wait);
}

#[test]
fn absent_peers_are_left_out_of_the_list() {
    let mut two = node(2, NEW);
    let heard = [(1, no_answer(PodState::NotRunning)), (3, answer(3, NEW, &[2, 3]))];
    run(&mut two, round(&[1, 2, 3], &heard), &[1, 2, 3]);
    assert_eq!(two.answer(&probe(3)).list, Some(vec![uid(2), uid(3)]));
    assert_eq!(run(&mut two, round(&[1, 2, 3], &heard), &[1, 2, 3]).decision, Decision::Initialise);
}

#[test]
fn two_clusters_are_a_conflict() {
    let heard = [(2, member_answer(2, 8)), (3, member_answer(3, 7))];
    let conflict = Decision::Conflict { clusters: vec![ClusterId(7), ClusterId(8)] };
    assert_eq!(run(&mut node(1, NEW), round(&[1, 2, 3], &heard), &[]).decision, conflict);
    let mut voter = node(1, remembers(7, true));
    assert_eq!(run(&mut voter, round(&[1, 2], &[(2, member_answer(2, 8))]), &[]).decision, conflict);
}

#[test]
fn a_node_that_remembers_a_cluster_rejoins_it() {
    for ever_voter in [false, true] {
        let mut one = node(1, remembers(7, ever_voter));
        let result = run(&mut one, round(&[1, 2], &[(2, member_answer(2, 7))]), &[]);
        assert!(matches!(result.decision, Decision::Join { node: NodeId(2), .. }), "{result:?}");
    }
}

#[test]
fn a_member_follows_its_cluster_into_a_later_epoch() {
    let mut one = node(1, member(7, true, true));
    assert_eq!(run(&mut one, round(&[1, 2], &[(2, member_answer(2, 8))]), &[]).decision, Decision::Stay);

    let mut one = node(1, member(7, true, false));
    assert_eq!(run(&mut one, round(&[1, 2], &[(2, member_answer(2, 7))]), &[]).decision, Decision::Stay);

    let later = NodeState::Member { cluster: ClusterId(7), epoch: Epoch(1), ever_voter: true, leader: true };
    let result = run(&mut one, round(&[1, 2], &[(2, answer(2, later, &[]))]), &[]);
    assert!(matches!(result.decision, Decision::Join { epoch: Epoch(1), .. }), "{result:?}");
}

#[test]
fn a_learner_of_a_lost_cluster_starts_over() {
    let over = Decision::StartOver { cluster: ClusterId(7) };
    let peers = [NEW, remembers(7, false), member(7, false, false), member(8, true, true)];
    for mine in [remembers(7, false), member(7, false, false)] {
        for peer_state in peers {
            let result = run(&mut node(1, mine), round(&[1, 2], &[(2, answer(2, peer_state, &[]))]), &[1, 2]);
            assert_eq!(result.decision, over, "{peer_state:?}");
        }

        for heard in [
            answer(2, remembers(7, true), &[]),
            answer(2, member(7, true, false), &[]),
            no_answer(PodState::Running),
            no_answer(PodState::NotRunning),
        ] {
            let result = run(&mut node(1, mine), round(&[1, 2], &[(2, heard.clone())]), &[1, 2]);
            assert_ne!(result.decision, over, "{heard:?}");
        }

        assert_eq!(run(&mut node(1, mine), round(&[1, 2], &[(2, answer(2, NEW, &[]))]), &[1]).decision, Decision::Wait);
    }

    for mine in [remembers(7, true), member(7, true, false)] {
        assert_ne!(run(&mut node(1, mine), round(&[1, 2], &[(2, answer(2, NEW, &[]))]), &[1, 2]).decision, over);
    }
}

/// The learner reads an old list that contains only itself.
#[test]
fn a_learner_stays_while_a_promised_peer_may_be_a_voter() {
    let over = Decision::StartOver { cluster: ClusterId(7) };
    for (heard, starts_over) in [
        (answer(2, member(7, true, true), &[]), false),
        (answer(2, remembers(7, true), &[]), false),
        (no_answer(PodState::Running), false),
        (no_answer(PodState::Gone), true),
        (answer(2, NEW, &[2]), true),
        (answer(2, member(8, true, true), &[]), true),
    ] {
        for mine in [remembers(7, false), member(7, false, false)] {
            let mut one = node(1, NEW);
            one.begin(&list(&[1, 2]));
            one.answer(&probe(2));
            one.set_node_state(mine, None);
            let result = run(&mut one, round(&[1], &[(2, heard.clone())]), &[1]);
            assert_eq!(result.decision == over, starts_over, "{heard:?}: {result:?}");
        }
    }
}

#[test]
fn no_node_starts_over_on_persistent_storage() {
    let mut one = node(1, remembers(7, false));
    one.me.bound_to_pod = false;
    let result = run(&mut one, round(&[1, 2], &[(2, answer(2, NEW, &[]))]), &[1, 2]);
    assert_eq!(result.decision, Decision::Wait);
    assert!(result.reasons.contains(&Reason::VoterMayReturn { cluster: ClusterId(7) }));
}

#[test]
fn a_peer_that_remembers_a_cluster_prevents_another() {
    for (ever_voter, word) in [(true, "kubernetes-vault recover"), (false, "start over")] {
        let heard = [(2, answer(2, remembers(7, ever_voter), &[]))];
        let result = run(&mut node(1, NEW), round(&[1, 2], &heard), &[1, 2]);
        assert_eq!(result.decision, Decision::Wait);
        assert!(lines(&result).contains(word), "{}", lines(&result));
    }
}

#[test]
fn only_a_second_replica_needs_an_identity() {
    let no_identity = |of: &[u8], pod| {
        let heard =
            if of.len() > 1 { vec![(2, ProbeResult::NoAnswer(ProbeError::NoIdentity, pod))] } else { Vec::new() };
        Round { identity: false, ..round(of, &heard) }
    };
    let alone = run(&mut node(1, NEW), no_identity(&[1], PodState::Gone), &[1]);
    assert_eq!(alone.decision, Decision::Initialise);

    let joining = run(&mut node(1, NEW), no_identity(&[1, 2], PodState::Running), &[1, 2]);
    assert_eq!(joining.decision, Decision::NeedIdentity);
    assert!(lines(&joining).contains("raft.secrets"), "{}", lines(&joining));

    let mut after_the_other = node(1, NEW);
    run(&mut after_the_other, no_identity(&[1, 2], PodState::Gone), &[1, 2]);

    let result = run(&mut after_the_other, no_identity(&[1, 2], PodState::Gone), &[1, 2]);
    assert_eq!(result.decision, Decision::Initialise);

    let inside = run(&mut node(1, member(7, true, true)), no_identity(&[1, 2], PodState::Running), &[]);
    assert_eq!(inside.decision, Decision::Stay);
    assert!(lines(&inside).contains("raft.secrets"), "a member continues, and logs the cause");
}

/// All of them exit with code 2. One that restarts finds that the others do not run.
#[test]
fn without_an_identity_only_the_smallest_initialises() {
    let all = [1, 2, 3];
    let alone = |me: u8, pod| {
        let others = all.into_iter().filter(|n| *n != me);
        let heard: Vec<_> = others.map(|n| (n, ProbeResult::NoAnswer(ProbeError::NoIdentity, pod))).collect();
        Round { identity: false, ..round(&all, &heard) }
    };

    for me in all {
        let mut node = node(me, NEW);
        let mut decisions = Vec::new();
        // In the first round, the list changes.
        for _ in 0..MAX_YIELDS + 2 {
            let result = run(&mut node, alone(me, PodState::NotRunning), &all);
            let says_what_to_do =
                lines(&result).contains("vault-1 (10.0.0.1) has precedence over this one: set raft.secrets");
            assert_eq!(says_what_to_do, me != 1 && (1..=MAX_YIELDS as usize).contains(&decisions.len()));
            decisions.push(result.decision);
        }

        assert_eq!(decisions.contains(&Decision::Initialise), me == 1, "{me}: {decisions:?}");
        assert_eq!(decisions.last() == Some(&Decision::NeedIdentity), me != 1, "{me}: {decisions:?}");
    }

    // The replaced pod may exist for a moment longer.
    let mut new = node(3, NEW);
    run(&mut new, alone(3, PodState::NotRunning), &all);
    assert_eq!(run(&mut new, alone(3, PodState::NotRunning), &all).decision, Decision::Wait);
    assert_eq!(run(&mut new, alone(3, PodState::Gone), &all).decision, Decision::Initialise);
}

#[test]
fn reasons_name_the_error_of_each_probe() {
    for (error, words) in [
        (ProbeError::GoVersion, "migrate from the Go version with the Recreate strategy"),
        (ProbeError::OtherSecret, "certificate is from another secret"),
        (ProbeError::TimedOut, "no answer in time"),
        (ProbeError::HandshakeFailed("alert 40".into()), "handshake failed: alert 40"),
    ] {
        let heard = [(2, ProbeResult::NoAnswer(error, PodState::Running))];
        let result = run(&mut node(1, NEW), round(&[1, 2], &heard), &[1, 2]);
        assert!(lines(&result).contains("vault-2 (10.0.0.2)") && lines(&result).contains(words), "{}", lines(&result));
    }
}

#[test]
fn the_answer_of_another_pod_is_rejected() {
    let heard = answer(3, NEW, &[1, 2]).of(&uid(2), PodState::Gone);
    assert_eq!(heard, ProbeResult::NoAnswer(ProbeError::OtherPod, PodState::Gone));
    assert_eq!(answer(2, NEW, &[1]).of(&uid(2), PodState::Running), answer(2, NEW, &[1]));
}

#[test]
fn a_node_can_fail_on_identity_alone() {
    let other = |error| (2, ProbeResult::NoAnswer(error, PodState::Running));
    let result = run(&mut node(1, NEW), round(&[1, 2], &[other(ProbeError::OtherSecret)]), &[1, 2]);
    assert!(result.fails_on_identity_alone());

    let expired = round(&[1, 2], &[other(ProbeError::CertificateExpired)]);
    assert!(run(&mut node(1, NEW), expired, &[1, 2]).fails_on_identity_alone());

    let heard = [other(ProbeError::OtherSecret), (3, ProbeResult::NoAnswer(ProbeError::TimedOut, PodState::Running))];
    assert!(!run(&mut node(1, NEW), round(&[1, 2, 3], &heard), &[]).fails_on_identity_alone());
}

#[test]
fn further_peers_get_no_list_and_no_promise() {
    let mut one = node(1, NEW);
    one.begin(&list(&[1]));

    for n in 0..MAX_ASKED {
        let mut asks = probe(2);
        asks.from.uid = PodUid::from(format!("{n}").as_str());
        assert!(one.answer(&asks).list.is_some());
    }

    assert_eq!(one.answer(&probe(2)).list, None);
}
