//! What holds for any state of the voters.

use proptest::prelude::*;

use super::*;

/// The state of one voter after the failure.
#[derive(Clone, Copy, Debug)]
enum VoterState {
    Survives { term: u64, index: u64, cut_off: bool },
    PodGone,
    StorageLost,
    Down(PodState),
    Unlisted(PodState),
}

fn state() -> impl Strategy<Value = VoterState> {
    let survives = (1u64..3, 1u64..4, any::<[bool; 2]>());
    let pod = || prop_oneof![Just(PodState::Running), Just(PodState::NotRunning), Just(PodState::Unknown)];
    prop_oneof![
        3 => survives.prop_map(|(term, index, [a, b])| VoterState::Survives { term, index, cut_off: a && b }),
        2 => Just(VoterState::PodGone),
        2 => Just(VoterState::StorageLost),
        1 => pod().prop_map(VoterState::Down),
        1 => pod().prop_map(VoterState::Unlisted),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1500, ..ProptestConfig::default() })]

    #[test]
    fn at_most_one_reforms_and_only_without_a_quorum(
        states in proptest::collection::vec((state(), any::<bool>()), 1..=5), joint in any::<Option<u8>>(),
    ) {
        let mut cluster = LostQuorum::of(states.len() as u64);
        if let Some(joint) = joint {
            let voters = cluster.configuration.voters.iter().filter(|n| joint >> n.0 & 1 == 1).copied();
            cluster.configuration.outgoing = Some(voters.collect()).filter(|outgoing: &BTreeSet<_>| !outgoing.is_empty());
        }
        // The voters whose storage may still exist.
        let mut could_vote = BTreeSet::new();
        for (n, (state, bound)) in (1..).zip(states) {
            if !bound {
                cluster = cluster.persistent(n);
            }
            cluster = match state {
                VoterState::Survives { term, index, cut_off } => {
                    let mut cluster = cluster.survivor(n, log(term, index, 1));
                    cluster.pods.get_mut(&n).unwrap().unanswered = cut_off.then_some(PodState::Running);
                    cluster
                }
                VoterState::PodGone => cluster,
                VoterState::StorageLost => cluster.newcomer(n, n + 50),
                VoterState::Down(state) => cluster.without_answer(n, state),
                VoterState::Unlisted(state) => cluster.unlisted(n, state),
            };
            let dead = bound && matches!(state, VoterState::PodGone | VoterState::StorageLost);
            if !dead {
                could_vote.insert(NodeId(n));
            }
        }
        let survivors: Vec<u64> = cluster.pods.iter()
            .filter(|(_, pod)| pod.node_state.cluster().is_some())
            .map(|(n, _)| *n)
            .collect();
        let reform: Vec<u64> = survivors.iter().copied().filter(|n| cluster.decide(*n) == REFORM).collect();
        prop_assert!(reform.len() <= 1, "{reform:?} of {cluster:?}");
        if !reform.is_empty() {
            prop_assert!(!cluster.configuration.is_quorum(|node| could_vote.contains(&node)), "{cluster:?}");
        }
        // Without an obstacle, one survivor does re-form the cluster.
        let all_answer = cluster.pods.values().all(|pod| pod.unanswered.is_none());
        let all_known = could_vote.iter().all(|node| survivors.contains(&node.0));
        let quorum = cluster.configuration.is_quorum(|node| could_vote.contains(&node));
        if all_answer && all_known && !quorum && !survivors.is_empty() {
            prop_assert_eq!(reform.len(), 1);
        }
        // With `recover`: at most one of the nodes that reach each other, and none while a quorum answers.
        let forced = survivors.iter().filter(|n| cluster.pods[n].unanswered.is_none());
        let forced = forced.filter(|n| cluster.with(**n, recover).outcome.is_ok()).count();
        prop_assert!(forced <= 1 && !(forced == 1 && quorum && all_answer && all_known));
    }
}
