//! Reads whether a Rollout of Argo can restart, and whether it is restarting.
//!
//! A canary, a pause step and an abort are no obstacles. They can last for days, and a restart changes none of them.

use serde_json::Value;

use super::fields::{is_name, number, text, time};
use domain::restart::{ON_CHANGE_ANNOTATION, Obstacle, Status};

pub(super) fn obstacle(rollout: &Value) -> Option<Obstacle> {
    let spec = &rollout["spec"];
    let asks = |object: &Value| object["metadata"]["annotations"][ON_CHANGE_ANNOTATION] == "restart";
    if !asks(&spec["template"]) && !asks(rollout) {
        Some(if spec["workloadRef"].is_object() { Obstacle::WorkloadRef } else { Obstacle::NotRequested })
    } else if replicas(spec) == 1 {
        Some(Obstacle::SingleReplica)
    } else if spec["paused"] == true {
        Some(Obstacle::RolloutPaused)
    } else {
        routed_versions(rollout).contains(&1).then_some(Obstacle::SinglePod)
    }
}

pub(super) fn status(rollout: &Value) -> Status {
    let spec = &rollout["spec"];
    let status = &rollout["status"];
    let second = |value: &Value| Some(time(value.as_str()?)?.0 / 1_000);
    let is_restarting = second(&spec["restartAt"]) > second(&status["restartedAt"]);
    let available = number(&status["availableReplicas"]);
    let smaller_version = routed_versions(rollout).into_iter().filter(|pods| *pods > 0).min();

    Status {
        is_current: true,
        wanted: replicas(spec),
        // The status does not say how many are left.
        old_pods: is_restarting.into(),
        available,
        has_completed: true,
        has_too_few_ready: available < 2 || !can_evict(spec, replicas(spec), available),
        may_evict_whole_version: smaller_version.is_some_and(|pods| pods <= evictions_at_once(spec)),
        ..Status::default()
    }
}

/// The names of the stable ReplicaSet and of the canary or preview. The list is empty unless both exist.
///
/// The Rollout's status cannot replace them. It lacks the pods that a quota refuses, and with `blueGreen` it counts only
/// the available pods of one version.
pub(super) fn replica_sets(name: &str, rollout: &Value) -> Vec<String> {
    let status = &rollout["status"];
    let (Some(stable), Some(new)) = (text(&status["stableRS"]), text(&status["currentPodHash"])) else {
        return Vec::new();
    };

    if stable == new || !is_name(stable) || !is_name(new) {
        return Vec::new();
    }
    vec![format!("{name}-{stable}"), format!("{name}-{new}")]
}

/// Argo Rollouts counts the pods of all versions, so an unready canary or preview stops each eviction.
pub(super) fn has_too_few_ready(rollout: &Value, replica_sets: &[Value]) -> bool {
    let mut wanted = 0;
    let mut available = 0;
    for replica_set in replica_sets {
        wanted += number(&replica_set["spec"]["replicas"]);
        available += number(&replica_set["status"]["availableReplicas"]);
    }

    !can_evict(&rollout["spec"], wanted, available)
}

fn can_evict(spec: &Value, wanted: u64, available: u64) -> bool {
    wanted.saturating_sub(available) < evictions_at_once(spec)
}

fn replicas(spec: &Value) -> u64 {
    spec["replicas"].as_u64().unwrap_or(1)
}

/// The numbers of canary pods and of stable pods, if the Rollout routes requests to each version. The pods of one
/// version then cannot take the requests of the other.
fn routed_versions(rollout: &Value) -> Vec<u64> {
    let status = &rollout["status"];
    let has_canary = status["stableRS"] != status["currentPodHash"];
    if !has_canary || !rollout["spec"]["strategy"]["canary"]["trafficRouting"].is_object() {
        return Vec::new();
    }

    let canary = number(&status["updatedReplicas"]);
    vec![canary, number(&status["replicas"]).saturating_sub(canary)]
}

/// This is `maxUnavailable`, which is 25% by default, but at least one.
fn evictions_at_once(spec: &Value) -> u64 {
    let strategy = if spec["strategy"]["canary"].is_object() { "canary" } else { "blueGreen" };
    let limit = &spec["strategy"][strategy]["maxUnavailable"];
    let percent = limit.as_str().and_then(|text| text.strip_suffix('%')?.parse().ok()).unwrap_or(25);
    limit.as_u64().unwrap_or(replicas(spec).saturating_mul(percent) / 100).max(1)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn asking(spec: &Value, status: &Value) -> Value {
        json!({"metadata": {"annotations": {ON_CHANGE_ANNOTATION: "restart"}}, "spec": spec, "status": status})
    }

    #[test]
    fn canary_is_an_obstacle_only_with_a_single_routed_pod() {
        let canary = |pods| json!({"replicas": 4, "updatedReplicas": pods, "stableRS": "a", "currentPodHash": "b"});
        let basic = json!({"replicas": 4, "strategy": {"canary": {}}});
        let routed = json!({"replicas": 4, "strategy": {"canary": {"trafficRouting": {}}}});
        for (rollout, expected) in [
            (json!({"spec": basic}), Some(Obstacle::NotRequested)),
            (json!({"spec": {"workloadRef": {}}}), Some(Obstacle::WorkloadRef)),
            (asking(&json!({}), &json!({})), Some(Obstacle::SingleReplica)),
            (asking(&json!({"replicas": 2, "paused": true}), &json!({})), Some(Obstacle::RolloutPaused)),
            (asking(&json!({"replicas": 1, "paused": true}), &json!({})), Some(Obstacle::SingleReplica)),
            (asking(&basic, &canary(1)), None),
            (asking(&routed, &canary(1)), Some(Obstacle::SinglePod)),
            (asking(&routed, &canary(2)), None),
            (asking(&routed, &canary(3)), Some(Obstacle::SinglePod)),
        ] {
            assert_eq!(obstacle(&rollout), expected, "{rollout}");
        }
    }

    #[test]
    fn enough_pods_are_ready_if_one_can_be_evicted() {
        for (strategy, least) in [
            (json!({"canary": {}}), 7),
            (json!({"canary": {"maxUnavailable": 0}}), 8),
            (json!({"canary": {"maxUnavailable": "100%"}}), 2),
            (json!({"blueGreen": {"maxUnavailable": 3}}), 6),
        ] {
            let spec = json!({"replicas": 8, "strategy": strategy});
            let is_enough = |pods: &u64| !status(&asking(&spec, &json!({"availableReplicas": pods}))).has_too_few_ready;
            assert_eq!((0..=8).find(is_enough), Some(least), "{strategy}");
        }
    }

    #[test]
    fn small_routed_version_may_be_evicted_at_once() {
        let routed = json!({"trafficRouting": {}});
        for (canary, new_pods, expected) in [
            (routed.clone(), 6, true),
            (routed.clone(), 2, true),
            (routed.clone(), 5, false),
            (routed, 0, false),
            (json!({"trafficRouting": {}, "maxUnavailable": 1}), 6, false),
            (json!({}), 6, false),
        ] {
            let spec = json!({"replicas": 8, "strategy": {"canary": canary}});
            let paused = json!({"replicas": 8, "updatedReplicas": new_pods, "stableRS": "a", "currentPodHash": "b"});

            assert_eq!(status(&asking(&spec, &paused)).may_evict_whole_version, expected, "{spec}, {new_pods}");
        }
    }

    #[test]
    fn forged_hash_never_becomes_a_path() {
        let rollout = json!({"status": {"stableRS": "a", "currentPodHash": "b/../../secrets"}});
        assert!(replica_sets("web", &rollout).is_empty());
    }

    #[test]
    fn restart_ends_when_the_status_has_its_time() {
        let spec = json!({"restartAt": "2030-01-01T00:00:01.5Z"});
        let old_pods = |time: Option<&str>| status(&asking(&spec, &json!({"restartedAt": time}))).old_pods;
        assert_eq!([None, Some("2030-01-01T00:00:00Z"), Some("2030-01-01T00:00:01Z")].map(old_pods), [1, 1, 0]);
    }
}
