//! With scripted answers. `tests/subjects/rotation/` has the real API server and its controllers.

use super::*;
use crate::test_support::fake_api::{Answer, FakeApi, status};
use domain::restart::ON_CHANGE_ANNOTATION;

fn owned_by(version: &str, kind: &str, name: &str) -> Value {
    json!({"uid": "uid", "ownerReferences": [{"apiVersion": version, "kind": kind, "name": name, "uid": "uid", "controller": true}]})
}

fn owner(kind: &str) -> Owner {
    let kinds = [OwnerKind::Deployment, OwnerKind::StatefulSet, OwnerKind::DaemonSet];
    decode::owner("shop", &owned_by("apps/v1", kind, "web"), &kinds).unwrap()
}

fn workload(mut spec: Value, status: &Value) -> Value {
    spec["template"] = json!({"metadata": {"annotations": {ON_CHANGE_ANNOTATION: "restart"}}});
    json!({"metadata": {"uid": "uid", "resourceVersion": "7", "generation": 2}, "spec": spec, "status": status})
}

#[test]
fn forged_owner_never_becomes_a_path() {
    let obstacle = |metadata: Value| decode::origin("shop", &json!({"metadata": metadata})).owner.unwrap_err();
    assert_eq!(obstacle(json!({})), Obstacle::NoOwner);
    assert_eq!(obstacle(owned_by("batch/v1", "Job", "a")), Obstacle::UnknownOwner("Job".into()));
    assert_eq!(obstacle(owned_by("other/v1", "StatefulSet", "a")), Obstacle::UnknownOwner("StatefulSet".into()));

    for name in ["", "..", "../../other/deployments/a", "a?b", "a%2Fb", "a/scale"] {
        assert_eq!(obstacle(owned_by("apps/v1", "DaemonSet", name)), Obstacle::OwnerGone, "{name}");
    }
}

#[test]
fn only_a_ready_pod_has_a_start_time() {
    let probes =
        json!({"startupProbe": {"periodSeconds": 10, "failureThreshold": 3}, "readinessProbe": {"periodSeconds": 5}});

    for (status, day, seconds) in [("True", 1, Some(90)), ("False", 1, None), ("True", 3, Some(35))] {
        let ready =
            json!({"type": "Ready", "status": status, "lastTransitionTime": format!("2027-01-0{day}T00:01:30Z")});
        let metadata = json!({"creationTimestamp": "2027-01-01T00:00:00Z"});
        let pod = json!({"metadata": metadata, "spec": {"containers": [probes]}, "status": {"conditions": [ready]}});

        assert_eq!(decode::origin("shop", &pod).start_time.map(|time| time.as_secs()), seconds);
    }
}

#[tokio::test]
async fn only_a_running_sidecar_with_the_rule_restarts_in_place() {
    let sidecar = |action: &str| json!({"name": "keep", "args": ["keep"], "restartPolicy": "Always", "restartPolicyRules": [{"action": action}]});
    let running = json!({"running": {"startedAt": "1970-01-01T00:00:00Z"}});
    let finished = json!({"terminated": {"exitCode": 0, "finishedAt": "1970-01-01T00:03:20Z"}});
    let failed = json!({"terminated": {"exitCode": 1, "finishedAt": "1970-01-01T00:03:20Z"}});

    for (action, of_sidecar, of_migration, allowed) in [
        ("RestartAllContainers", &running, &finished, Some((200, 120))),
        ("RestartAllContainers", &running, &failed, Some((0, 120))),
        ("RestartAllContainers", &running, &running, Some((0, 300))),
        ("RestartAllContainers", &Value::Null, &Value::Null, None),
        ("Restart", &running, &Value::Null, None),
    ] {
        let pod = json!({
            "metadata": {"namespace": "shop", "name": "a", "uid": "uid"},
            "spec": {"initContainers": [sidecar(action), {"name": "migrate"}], "containers": [{"name": "a", "readinessProbe": {"periodSeconds": 5}}]},
            "status": {"initContainerStatuses": [{"name": "keep", "state": of_sidecar}, {"name": "migrate", "state": of_migration}]},
        });

        let api = FakeApi::new([], Answer::Json(200, json!({"metadata": {}, "items": [pod]})));
        let wanted = PodRef { namespace: "shop".into(), name: "a".into(), uid: "uid".into() };
        let (_, origin) =
            KubeWorkloads::new(api.client(), RestartLimits::default()).origin(&wanted).await.unwrap().unwrap();

        assert_eq!(origin.in_place.map(|start| (start.at.0 / 1_000, start.allowed.as_secs())), allowed);
    }
}

#[test]
fn spec_can_forbid_a_restart() {
    let obstacle = |object: Value| decode::workload(&owner("StatefulSet"), &object).obstacle;
    assert_eq!(obstacle(json!({})), Some(Obstacle::NotRequested));

    for (spec, expected) in [
        (json!({"updateStrategy": {"rollingUpdate": {"partition": 0}}}), None),
        (json!({"updateStrategy": {"rollingUpdate": {"partition": 1}}}), Some(Obstacle::Partition)),
        (json!({"updateStrategy": {"type": "OnDelete"}}), Some(Obstacle::Strategy("OnDelete".into()))),
        (json!({"strategy": {"type": "Recreate"}}), Some(Obstacle::Strategy("Recreate".into()))),
        (json!({"updateStrategy": {"type": "Recreate"}}), Some(Obstacle::Strategy("Recreate".into()))),
        (json!({"paused": true}), Some(Obstacle::Paused)),
    ] {
        assert_eq!(obstacle(workload(spec, &Value::Null)), expected);
    }
}

#[test]
fn daemon_set_rolls_out_while_it_has_old_pods() {
    for (generation, updated, expected) in [(2, 3, false), (2, 2, true), (1, 3, true)] {
        let status =
            json!({"observedGeneration": generation, "currentNumberScheduled": 3, "updatedNumberScheduled": updated});
        let status = decode::workload(&owner("DaemonSet"), &workload(json!({}), &status)).status;
        assert_eq!(status.is_rolling_out(false), expected);
    }
}

#[tokio::test]
async fn old_pod_on_a_dead_node_does_not_prolong_a_rollout() {
    let status = json!({"observedGeneration": 2, "currentNumberScheduled": 3, "updatedNumberScheduled": 2, "numberAvailable": 2});
    let mut daemon_set = workload(json!({}), &status);
    daemon_set["metadata"]["annotations"] = json!({"deprecated.daemonset.template.generation": "2"});

    for (ready, owner_uid, is_rolling_out) in [("True", "uid", true), ("False", "uid", false), ("True", "other", false)]
    {
        let mut metadata = owned_by("apps/v1", "DaemonSet", "web");
        metadata["ownerReferences"][0]["uid"] = json!(owner_uid);

        let old = json!({"metadata": metadata, "status": {"conditions": [{"type": "Ready", "status": ready}]}});
        let api = FakeApi::new(
            [Answer::Json(200, daemon_set.clone())],
            Answer::Json(200, json!({"metadata": {}, "items": [old]})),
        );
        let read = KubeWorkloads::new(api.client(), RestartLimits::default()).read(&owner("DaemonSet")).await.unwrap();
        assert_eq!(read.status.is_rolling_out(false), is_rolling_out);
    }
}

#[tokio::test]
async fn unready_preview_leaves_too_few_ready_pods() {
    let rollout = Owner { kind: OwnerKind::Rollout, ..owner("Deployment") };
    let blue_green = json!({"replicas": 2, "strategy": {"blueGreen": {}}});
    let with_preview = json!({"replicas": 4, "availableReplicas": 2, "stableRS": "old", "currentPodHash": "new"});
    let replica_set = |available: u64| {
        Answer::Json(200, json!({"metadata": {}, "spec": {"replicas": 2}, "status": {"availableReplicas": available}}))
    };

    for (preview, expected) in
        [(replica_set(0), true), (replica_set(2), false), (Answer::Json(404, status(404, "NotFound", "")), false)]
    {
        let api =
            FakeApi::new([Answer::Json(200, workload(blue_green.clone(), &with_preview)), replica_set(2)], preview);
        let read = KubeWorkloads::new(api.client(), RestartLimits::default()).read(&rollout).await.unwrap();

        assert_eq!(read.status.has_too_few_ready, expected);
        assert!(api.requests()[2].path.ends_with("/replicasets/web-new"), "{:?}", api.requests());
    }
}

#[test]
fn deployment_tells_of_its_deadline_and_its_operator() {
    let status = json!({"conditions": [{"type": "Progressing", "reason": "ProgressDeadlineExceeded"}]});
    let mut object = workload(json!({"minReadySeconds": 9}), &status);
    object["metadata"] = owned_by("a.example/v1", "Database", "main");
    let read = decode::workload(&owner("Deployment"), &object);
    assert!(read.status.is_past_deadline && !read.status.has_completed);
    assert_eq!((read.operator.as_deref(), read.min_ready.as_secs()), (Some("Database main"), 9));
}

#[tokio::test]
async fn pod_leads_to_its_deployment_until_it_is_deleted() {
    let pod = PodRef { namespace: "shop".into(), name: "a".into(), uid: "uid".into() };
    for (uid, deleted, expected) in [
        ("uid", None, Some(Ok(OwnerKind::Deployment))),
        ("other", None, Some(Err(Obstacle::OwnerGone))),
        ("uid", Some("2030-01-01T00:00:00Z"), None),
    ] {
        let mut metadata = owned_by("apps/v1", "ReplicaSet", "web-1");
        metadata["deletionTimestamp"] = json!(deleted);
        metadata["namespace"] = json!("shop");
        metadata["name"] = json!("a");

        let mut replica_set = owned_by("apps/v1", "Deployment", "web");
        replica_set["uid"] = json!(uid);

        let pods = Answer::Json(200, json!({"metadata": {}, "items": [{"metadata": metadata}]}));
        let api = FakeApi::new([pods], Answer::Json(200, json!({"metadata": replica_set})));
        let origin = KubeWorkloads::new(api.client(), RestartLimits::default()).origin(&pod).await.unwrap();
        assert_eq!(origin.map(|(_, origin)| origin.owner.map(|owner| owner.kind)), expected);
    }
}

#[tokio::test]
async fn only_a_refused_dry_run_is_followed_by_a_patch() {
    let workload = decode::workload(&owner("DaemonSet"), &workload(json!({}), &Value::Null));
    let unguarded = FakeApi::new([], Answer::Json(200, json!({})));
    assert_eq!(
        KubeWorkloads::new(unguarded.client(), RestartLimits::default()).restart(&workload, Timestamp(0)).await,
        Err(Obstacle::NoGuard)
    );
    assert!(unguarded.requests().iter().all(|request| request.query.contains("dryRun=All")));
    assert_eq!(
        unguarded.requests()[0].body,
        json!({"spec": spec_with(OwnerKind::Deployment, "2000-01-01T00:00:00+01:00")})
    );

    let refusal = Answer::Json(403, status(403, "Forbidden", GUARD_MESSAGE));
    let guarded = FakeApi::new([refusal], Answer::Json(409, status(409, "Conflict", "")));
    assert_eq!(
        KubeWorkloads::new(guarded.client(), RestartLimits::default()).restart(&workload, Timestamp(1_500)).await,
        Ok(None)
    );
    let annotations = json!({RESTARTED_AT_ANNOTATION: "1970-01-01T00:00:01.5Z"});
    let patch =
        json!({"metadata": {"resourceVersion": "7"}, "spec": {"template": {"metadata": {"annotations": annotations}}}});
    assert_eq!(guarded.requests()[1].body, patch);
}
