//! Replicas that exist, but are missing from the list.

use super::*;

/// The decision of the only listed node, after it has probed the unlisted replica 2.
fn decision(own: NodeState, heard: ProbeResult) -> RoundDecision {
    run(&mut node(1, own), Round { unlisted: list(&[2]), ..round(&[1], &[(2, heard)]) }, &[1])
}

#[test]
fn a_new_node_waits_for_an_unlisted_replica() {
    for pod in [PodState::Running, PodState::Unknown] {
        let result = decision(NEW, no_answer(pod));
        assert_eq!(result.decision, Decision::Wait);
        assert!(lines(&result).contains("vault-2 (10.0.0.2) is not among the endpoints"), "{result:?}");
    }

    assert_eq!(decision(NEW, answer(2, remembers(7, true), &[])).decision, Decision::Wait);
    for heard in [no_answer(PodState::NotRunning), no_answer(PodState::Gone), answer(2, NEW, &[])] {
        assert_eq!(decision(NEW, heard).decision, Decision::Initialise);
    }
}

#[test]
fn a_new_node_joins_an_unlisted_member() {
    let result = decision(NEW, member_answer(2, 7));
    assert!(matches!(&result.decision, Decision::Join { at, .. } if *at == listed(2)), "{result:?}");
}

#[test]
fn a_learner_waits_for_an_unlisted_replica() {
    let learner = member(7, false, false);
    for heard in [no_answer(PodState::Running), member_answer(2, 7)] {
        assert_eq!(decision(learner, heard).decision, Decision::Stay);
    }
    assert_eq!(decision(learner, answer(2, NEW, &[])).decision, Decision::StartOver { cluster: ClusterId(7) });
}
