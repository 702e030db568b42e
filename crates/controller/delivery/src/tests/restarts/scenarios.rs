//! Random workloads, faults and events, from a fixed seed.

use proptest::prelude::*;
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};

use super::application::{Fault, Spec};
use super::kubernetes::Kind;
use super::{Rig, STEP};
use crate::clock::Clock as _;

/// About ten seconds. `KV_SCENARIOS` sets another number.
const SCENARIOS: u32 = 150;

/// After the last event: the slowest rollout twice, and the time until it counts as stuck.
const QUIET_SECONDS: u64 = 2_200;

#[derive(Clone, Copy, Debug)]
enum Event {
    Change {
        is_wrong: bool,
    },
    /// The secret changes in each of this many steps.
    Changes(u64),
    Release {
        is_broken: bool,
    },
    Undo,
    DeletePod,
    Scale(usize),
    NewLeader,
}

#[derive(Clone, Debug)]
struct Scenario {
    spec: Spec,
    /// In the same namespace. Their patches fail.
    neighbours: Vec<Fault>,
    /// Each with the number of steps until the next one.
    events: Vec<(Event, u64)>,
}

fn scenario() -> impl Strategy<Value = Scenario> {
    let kind = prop::sample::select(vec![Kind::Deployment, Kind::Deployment, Kind::OrderedReady, Kind::Parallel]);
    let fault = prop::sample::select(vec![Fault::Refuses, Fault::Reverts, Fault::Unready, Fault::OnePending]);
    let spec =
        (kind, 1..=3_usize, prop::sample::select(vec![10, 40, 250]), prop::option::of(fault), any::<bool>()).prop_map(
            |(kind, replicas, start_seconds, fault, in_place)| Spec { kind, replicas, start_seconds, fault, in_place },
        );
    let neighbour = prop::sample::select(vec![Fault::Refuses, Fault::Hangs]);

    let event = prop_oneof![
        5 => prop::bool::weighted(0.2).prop_map(|is_wrong| Event::Change { is_wrong }),
        1 => (2..40_u64).prop_map(Event::Changes),
        3 => any::<bool>().prop_map(|is_broken| Event::Release { is_broken }),
        1 => Just(Event::Undo),
        1 => Just(Event::DeletePod),
        1 => (0..=3_usize).prop_map(Event::Scale),
        1 => Just(Event::NewLeader),
    ];

    let pause = prop_oneof![1..4_u64, 1..70_u64];
    let neighbours = prop_oneof![9 => Just(Vec::new()), 1 => prop::collection::vec(neighbour, 3..14)];
    (spec, neighbours, prop::collection::vec((event, pause), 1..6)).prop_map(|(spec, neighbours, events)| Scenario {
        spec,
        neighbours,
        events,
    })
}

async fn run(scenario: Scenario) -> Option<String> {
    let neighbours = scenario.neighbours.iter().map(|fault| Spec { fault: Some(*fault), ..Spec::HEALTHY });
    let mut rig = Rig::new(neighbours.chain([scenario.spec]).map(|spec| ("shop", spec))).await;
    let own = scenario.neighbours.len();
    rig.api.with(own, |application| application.is_untouched = true);

    for (event, steps) in scenario.events {
        let now = rig.env.now();
        match event {
            Event::Change { is_wrong } => rig.change_secret(is_wrong),
            Event::Changes(count) => rig.keep_changing(count * STEP).await,
            Event::Release { is_broken } => rig.api.with(own, |application| application.release(is_broken, now)),
            Event::Undo => rig.api.with(own, |application| application.undo(now)),
            Event::DeletePod => rig.api.with(own, |application| application.workload.delete_oldest_pod(now)),
            Event::Scale(replicas) => rig.api.with(own, |application| application.workload.replicas = replicas),
            Event::NewLeader => rig.replace_leader().await,
        }

        rig.api.with(own, |application| {
            application.is_undisturbed &= !matches!(event, Event::Undo | Event::DeletePod | Event::Scale(_));
            application.is_untouched &= matches!(event, Event::Change { .. } | Event::Changes(_));
            application.workload.reconcile(rig.env.now());
        });

        rig.run_for(steps * STEP).await;
    }

    rig.run_for(QUIET_SECONDS).await;
    rig.each(|application| application.check_end(rig.env.now()));
    rig.violation()
}

#[test]
fn restarts_have_all_properties() {
    let cases = std::env::var("KV_SCENARIOS").map_or(SCENARIOS, |text| text.parse().unwrap());
    let config = Config { cases, failure_persistence: None, ..Config::default() };
    let mut runner = TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::ChaCha));
    let result = runner.run(&scenario(), |scenario| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
        runtime.block_on(run(scenario)).map_or(Ok(()), |violation| Err(TestCaseError::fail(violation)))
    });

    if let Err(error) = result {
        panic!("{error}");
    }
}

#[test]
fn each_seeded_bug_applies() {
    for entry in include_str!("seeded-bugs.txt").split("\n\n").skip(1) {
        let lines: Vec<&str> = entry.lines().filter(|line| !line.starts_with('#')).collect();
        let file = lines[0].split(' ').nth(1).unwrap();
        let source = std::fs::read_to_string(format!("../{file}")).unwrap();
        assert_eq!(source.matches(&lines[1][2..]).count(), 1, "adapt seeded-bugs.txt: {}", lines[0]);
    }
}
