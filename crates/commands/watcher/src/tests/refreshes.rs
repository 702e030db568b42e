//! Which pods of a workload get a patch, and how often Vault is asked with the interval `auto`.

use super::*;
use crate::vault_schedule::share_of_pod;

fn with_three_replicas() -> World {
    let mut world = World::new(true);
    for name in ["a", "b", "c"] {
        world.add_replica(name, "first", true);
    }

    world.run(20);
    world.reads.clear();
    world.version = 2;
    world.run(5);
    world
}

#[test]
fn rollout_costs_one_patch_and_one_log_for_each_new_pod() {
    let mut world = with_three_replicas();

    for (old, new) in [("a", "d"), ("b", "e"), ("c", "f")] {
        world.add_replica(new, "second", true);
        world.run(3);

        world.pods.get_mut(new).unwrap().0["metadata"]["resourceVersion"] = json!("running");
        world.pods.remove(old);
        world.list();
        world.run(3);
    }

    world.run(100);
    assert_eq!(world.patched(), ["a"]);
    assert_eq!(Vec::from_iter(world.reads.iter().map(|(_, pod)| pod)), ["d", "e", "f"]);
}

#[test]
fn other_pods_get_their_patch_if_no_rollout_replaces_them() {
    for (has_new_pod, seconds) in [(false, 10), (true, 120)] {
        let mut world = with_three_replicas();
        if has_new_pod {
            world.add_replica("d", "second", false);
        }
        world.run(200);

        assert_eq!(world.patched(), ["a", "b", "c"]);
        assert_eq!(world.patches[2].0 - world.patches[0].0, seconds);
    }
}

#[test]
fn correction_reaches_each_unready_pod_at_once() {
    let mut world = with_three_replicas();
    world.add_replica("d", "second", false);
    world.add_replica("e", "second", false);
    world.run(5);

    world.version = 3;
    world.run(5);
    assert_eq!(world.patched(), ["a", "d", "e"]);
}

#[test]
fn shared_path_gets_the_requests_that_its_sidecars_save() {
    for (pods, other_paths, requests) in [(1, 0, 10), (20, 0, 40), (20, 1, 20), (150, 0, 200)] {
        let state = State::new([None].into_iter(), Answers::default(), Some(RefreshInterval::Auto));
        let mut world = World { state, ..World::new(true) };
        for pod in 0..pods {
            let paths = (0..other_paths).map(|_| format!("kv/{pod}")).chain(["kv/shared".to_owned()]);
            world.add(&pod.to_string(), true, &Vec::from_iter(paths.map(|path| kv(&path, 1))));
        }
        world.run(699);

        assert_eq!(count(&world.requests, 100, "kv/shared"), requests, "{pods} pods");
    }
}

#[test]
fn sidecar_that_reads_seldom_saves_no_request() {
    let shares =
        [None, Some(300), Some(301)].map(|seconds| share_of_pod(seconds.map(Duration::from_secs), 2).to_string());

    assert_eq!(shares, ["0.5", "0.5", "0"]);
}
