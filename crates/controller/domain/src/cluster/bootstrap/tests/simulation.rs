//! Up to seven pods under random schedules: lists that arrive late, differ, shrink and grow; crashes that keep or lose
//! storage; one-way network cuts; lost answers.

use super::world::{MAX_PODS, Op, Reads, World};
use proptest::prelude::*;

fn ops() -> impl Strategy<Value = Vec<Op>> {
    let at = 0usize..MAX_PODS;
    let op = prop_oneof![
        80 => (at.clone(), 0usize..3).prop_map(|(at, back)| Op::Step(at, back)),
        8 => at.clone().prop_map(Op::Start),
        8 => at.clone().prop_map(Op::List),
        2 => (at.clone(), any::<bool>()).prop_map(|(at, keep)| Op::Crash(at, keep)),
        1 => Just(Op::Spawn),
        1 => at.clone().prop_map(Op::Delete),
        1 => at.clone().prop_map(Op::Unlist),
        2 => (at.clone(), at.clone()).prop_map(|(from, to)| Op::Cut(from, to)),
        1 => Just(Op::Heal),
        1 => at.prop_map(Op::Promote),
    ];
    proptest::collection::vec(op, 0..300)
}

/// All pods are listed from the start. There are one-way network cuts, but no crashes.
fn cuts() -> impl Strategy<Value = Vec<Op>> {
    let at = 0usize..4;
    let op = prop_oneof![
        40 => at.clone().prop_map(|at| Op::Step(at, 0)),
        3 => (at.clone(), at).prop_map(|(from, to)| Op::Cut(from, to)),
        1 => Just(Op::Heal),
    ];
    proptest::collection::vec(op, 0..300)
}

fn reads() -> impl Strategy<Value = Reads> {
    prop_oneof![Just(Reads::Fresh), Just(Reads::ListsAlone), Just(Reads::Stale)]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 500, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn one_node_initialises_and_all_join_its_cluster(
        pods in 1usize..=5, reads in reads(), ops in ops(),
    ) {
        let mut world = World::new(pods, reads);
        for op in ops {
            world.apply(op)?;
        }
        world.settle()?;
    }

    #[test]
    fn a_lagging_pod_status_causes_no_second_cluster(pods in 2usize..=4, ops in cuts()) {
        let mut world = World::new(pods, Reads::Lagging);
        for at in 0..pods {
            world.set_listed(at, true);
            world.start(at);
        }
        for op in ops {
            world.apply(op)?;
        }
        world.settle()?;
        prop_assert!(world.initialised == 1);
    }
}
