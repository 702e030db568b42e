//! Reads whether a Rollout of Argo can restart, and whether it is restarting.
//!
//! A canary, a pause step and an abort are no obstacles. They can last for days, and a restart changes none of them.

use serde_json::Value;

use super::fields::{number, time};
use domain::restart::{ON_CHANGE_ANNOTATION, Obstacle, Status};

pub(super) fn obstacle(rollout: &Value) -> Option<Obstacle> {
    let spec = &rollout["spec"];
    let asks = |object: &Value| object["metadata"]["annotations"][ON_CHANGE_ANNOTATION] == "restart";
    if !asks(&spec["template"]) && !asks(rollout) {
        Some(if spec["workloadRef"].is_object() { Obstacle::WorkloadRef } else { Obstacle::NotRequested })
    } else if spec["paused"] == true {
        Some(Obstacle::RolloutPaused)
    } else if replicas(spec) == 1 {
        Some(Obstacle::SingleReplica)
    } else {
        routes_to_single_pod(rollout).then_some(Obstacle::SinglePod)
    }
}

pub(super) fn status(rollout: &Value) -> Status {
    let spec = &rollout["spec"];
    let status = &rollout["status"];
    let second = |value: &Value| Some(time(value.as_str()?)?.0 / 1_000);
    let is_restarting = second(&spec["restartAt"]) > second(&status["restartedAt"]);
    let wanted = replicas(spec);
    let available = number(&status["availableReplicas"]);
    Status {
        is_current: true,
        wanted,
        // The status does not say how many are left.
        old_pods: is_restarting.into(),
        available,
        has_completed: true,
        has_too_few_ready: available < 2 || wanted.saturating_sub(available) >= evictions_at_once(spec),
        ..Status::default()
    }
}

fn replicas(spec: &Value) -> u64 {
    spec["replicas"].as_u64().unwrap_or(1)
}

/// With `trafficRouting`, each version has its own Service, so the other pods cannot take its requests.
fn routes_to_single_pod(rollout: &Value) -> bool {
    let status = &rollout["status"];
    let canary = number(&status["updatedReplicas"]);
    let stable = number(&status["replicas"]).saturating_sub(canary);
    let has_canary = status["stableRS"] != status["currentPodHash"];
    rollout["spec"]["strategy"]["canary"]["trafficRouting"].is_object() && has_canary && (canary == 1 || stable == 1)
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
    fn restart_ends_when_the_status_has_its_time() {
        let spec = json!({"restartAt": "2030-01-01T00:00:01.5Z"});
        let old_pods = |time: Option<&str>| status(&asking(&spec, &json!({"restartedAt": time}))).old_pods;
        assert_eq!([None, Some("2030-01-01T00:00:00Z"), Some("2030-01-01T00:00:01Z")].map(old_pods), [1, 1, 0]);
    }
}
