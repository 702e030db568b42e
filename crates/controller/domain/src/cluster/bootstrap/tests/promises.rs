//! An answer to a probe promises a list of peers. These tests show when a promise holds, and when it ends.

use super::*;

#[test]
fn an_answer_promises_the_list_that_it_contains() {
    let mut one = node(1, NEW);
    run(&mut one, round(&[1, 2], &[(2, answer(2, NEW, &[1]))]), &[1, 2]);
    assert_eq!(one.answer(&probe(2)).list, Some(vec![uid(1), uid(2)]));

    // 2 is missing from the list, but its pod runs, so it may be about to initialise.
    let gone = |pod| round(&[1], &[(2, no_answer(pod))]);
    assert_eq!(one.begin(&list(&[1])), list(&[2]), "receivers of promises are probed");

    let result = run(&mut one, gone(PodState::Running), &[1]);
    assert_eq!((result.decision, result.reasons), (Decision::Wait, vec![Reason::Promised { to: listed(2) }]));
    assert!(one.answer(&probe(3)).held, "no other node may rely on this list");

    // The promise ends when 2 has another list or is gone, but not while it has the same list.
    let mut same = one.clone();
    assert_eq!(run(&mut same, round(&[1], &[(2, answer(2, NEW, &[1, 2]))]), &[1]).decision, Decision::Wait);

    let mut other = one.clone();
    assert_eq!(run(&mut other, round(&[1], &[(2, answer(2, NEW, &[2]))]), &[1]).decision, Decision::Initialise);
    assert_eq!(run(&mut one, gone(PodState::Gone), &[1]).decision, Decision::Initialise);
}

#[test]
fn the_list_of_a_held_peer_does_not_count() {
    let ProbeResult::Answer(mut bound) = answer(2, NEW, &[1, 2]) else { unreachable!() };
    bound.held = true;
    let result = run(&mut node(1, NEW), round(&[1, 2], &[(2, ProbeResult::Answer(bound))]), &[1, 2]);
    assert_eq!((result.decision, result.reasons), (Decision::Wait, vec![Reason::Held { peer: listed(2) }]));
}

#[test]
fn an_answer_older_than_a_promise_does_not_end_it() {
    let mut one = node(1, NEW);
    one.begin(&list(&[1, 2]));

    let older = round(&[1, 2], &[(2, answer(2, NEW, &[2]))]);
    one.answer(&probe(2));
    one.decide(&older);
    one.begin(&list(&[1]));
    assert!(one.decide(&round(&[1], &[])).reasons.contains(&Reason::Promised { to: listed(2) }));
}

#[test]
fn a_restart_of_the_receiver_ends_a_promise() {
    let mut one = node(1, NEW);
    one.begin(&list(&[1, 2]));
    one.answer(&probe(2));
    let ProbeResult::Answer(mut restarted) = answer(2, NEW, &[1, 2]) else { unreachable!() };
    restarted.boot = BootId(99);
    assert_eq!(run(&mut one, round(&[1], &[(2, ProbeResult::Answer(restarted))]), &[1]).decision, Decision::Initialise);
}

/// Node 1 has promised {1, 2} to node 2, which has initialised since. Then node 1 reads a list without node 2.
#[test]
fn an_omitted_peer_with_a_promise_prevents_a_cluster() {
    let join = Decision::Join { at: listed(2), node: NodeId(2), cluster: ClusterId(7), epoch: Epoch(0) };
    for (peer_state, restarted, expected) in [
        (NodeState::Initialising, false, Decision::Wait),
        (member(7, true, true), false, join.clone()),
        (member(7, true, true), true, join.clone()),
        (member(7, true, false), true, join),
        (remembers(7, true), false, Decision::Wait),
        (remembers(7, true), true, Decision::Wait),
    ] {
        let ProbeResult::Answer(mut initialised) = answer(2, peer_state, &[]) else { unreachable!() };
        if restarted {
            initialised.boot = BootId(99);
        }

        let mut one = node(1, NEW);
        one.begin(&list(&[1, 2]));
        one.answer(&probe(2));

        // Joining may fail at first. 1 keeps probing 2, and each round ends the same way, even if 2 does not answer.
        for _ in 0..3 {
            let result = run(&mut one, round(&[1], &[(2, ProbeResult::Answer(initialised.clone()))]), &[1]);
            assert_eq!(result.decision, expected, "{peer_state:?} {restarted}");
            assert_eq!(one.begin(&list(&[1])), list(&[2]), "{peer_state:?} {restarted}");
            let result = run(&mut one, round(&[1], &[(2, no_answer(PodState::Running))]), &[1]);
            assert_eq!(result.decision, Decision::Wait, "{peer_state:?} {restarted}");
        }

        let result = run(&mut one, round(&[1], &[(2, no_answer(PodState::Gone))]), &[1]);
        assert_eq!(result.decision, Decision::Initialise, "{peer_state:?} {restarted}");
    }
}

/// A promise with the current list does not prevent initialising, but the receiver's cluster does.
#[test]
fn an_unlisted_peer_with_a_cluster_prevents_another() {
    for peer_state in [NodeState::Initialising, remembers(7, true), member(7, true, false)] {
        let mut one = node(1, NEW);
        one.begin(&list(&[1]));
        one.answer(&probe(2));

        for _ in 0..2 {
            let result = run(&mut one, round(&[1], &[(2, answer(2, peer_state, &[]))]), &[1]);
            assert!(matches!(result.decision, Decision::Wait | Decision::Join { .. }), "{peer_state:?}: {result:?}");
        }
    }
}
