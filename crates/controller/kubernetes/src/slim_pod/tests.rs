//! The states that a real kubelet reports, and missing, null or unknown values.

use proptest::prelude::*;
use serde_json::{Value, json};

use super::*;
use domain::pod::{
    CONTAINER_ANNOTATION, Decision, LOGIN_ANNOTATION, ROLE_ANNOTATION, StartOutcome, decide, start_outcome,
};

fn mk_pod(status: &Value) -> Value {
    json!({
        "metadata": {
            "namespace": "team-a", "name": "web-0", "uid": "u-1", "resourceVersion": "41",
            "labels": {"app": "web"},
            "annotations": {ROLE_ANNOTATION: "web", CONTAINER_ANNOTATION: "install", "other": "x"},
            "managedFields": [{"manager": "kubelet", "fieldsV1": {"f:status": {}}}],
        },
        "spec": {
            "nodeName": "node-1", "serviceAccountName": "web", "restartPolicy": "Always",
            "initContainers": [{"name": "first", "image": "a"}, {"name": "install", "image": "b"}],
            "containers": [{"name": "app", "image": "c"}],
        },
        "status": status,
    })
}

fn read(value: Value) -> Pod {
    serde_json::from_value::<SlimPod>(value).unwrap().into_pod().unwrap()
}

fn init_status(pod: &Pod) -> (&ContainerStatus, u32) {
    match &pod.role_request.as_ref().unwrap().target {
        Target::Init { status, restarts, .. } => (status, *restarts),
        other => panic!("{other:?}"),
    }
}

fn status_of(ip: &str, init: &Value) -> Value {
    json!({
        "phase": "Pending", "podIP": ip, "podIPs": [{"ip": ip}],
        "initContainerStatuses": [{"name": "first", "restartCount": 0, "state": {"terminated": {"exitCode": 0}}}, init],
    })
}

#[test]
fn the_states_of_a_real_kubelet_are_decoded() {
    let created = read(mk_pod(&json!({"phase": "Pending"})));
    assert_eq!(decide(&created), Decision::Wait);

    let waiting = json!({"name": "install", "containerID": "", "restartCount": 0, "state": {"waiting": {"reason": "PodInitializing"}}, "lastState": {}});
    assert_eq!(decide(&read(mk_pod(&json!({"phase": "Pending", "initContainerStatuses": [waiting]})))), Decision::Wait);

    let running = json!({"name": "install", "containerID": "containerd://A", "restartCount": 0, "state": {"running": {"startedAt": "2026-08-01T10:00:00Z"}}, "lastState": {}});
    let pod = read(mk_pod(&status_of("10.244.0.4", &running)));
    let Decision::Deliver(candidate) = decide(&pod) else { panic!("{:?}", decide(&pod)) };
    assert_eq!(candidate.container_id, ContainerId::from("containerd://A"));
    assert_eq!(candidate.running_since, Some(Timestamp(1_785_578_400_000)));
    assert_eq!(pod.ips, ["10.244.0.4".parse::<IpAddr>().unwrap()]);

    let ended = json!({"name": "install", "restartCount": 0, "containerID": "containerd://A", "state": {"terminated": {"exitCode": 0, "containerID": "containerd://A", "finishedAt": "2026-08-01T10:00:05Z", "message": "attempt=x1"}}});
    let after = read(mk_pod(&status_of("10.244.0.4", &ended)));
    let outcome = start_outcome(Some(&after), &pod.reference, &candidate.container_id);
    let at = Some(Timestamp(1_785_578_405_000));
    assert_eq!(outcome, StartOutcome::Exited { code: 0, message: Some("attempt=x1".into()), at, next: None });

    let again = json!({"name": "install", "restartCount": 1, "containerID": "containerd://B", "state": {"running": {"startedAt": "2026-08-01T10:00:09Z"}}, "lastState": {"terminated": {"exitCode": 137, "containerID": "containerd://A", "reason": "Error"}}});
    let again = read(mk_pod(&status_of("10.244.0.5", &again)));
    let replaced = start_outcome(Some(&again), &pod.reference, &candidate.container_id);
    let next = Some(Timestamp(1_785_578_409_000));
    assert_eq!(replaced, StartOutcome::Exited { code: 137, message: None, at: None, next });
    let (status, restarts) = init_status(&again);
    assert_eq!((restarts, status.last.as_ref().map(|end| end.exit_code)), (1, Some(137)));
    assert!(matches!(decide(&again), Decision::Deliver(new) if new.container_id.as_str() == "containerd://B"));
}

#[test]
fn pod_with_its_own_login_requests_no_role() {
    let ended = json!({"name": "install", "state": {"terminated": {"exitCode": 0, "message": "done"}}});
    let mut object = mk_pod(&status_of("10.244.0.4", &ended));
    object["metadata"]["annotations"] = json!({LOGIN_ANNOTATION: "install"});
    let pod = read(object);
    assert!(pod.role_request.is_none());
    assert_eq!(pod.success_message(), Some("done"));
}

#[test]
fn keep_is_the_last_word_of_a_container() {
    for (container, expected) in [
        (json!({"name": "a", "args": ["keep"]}), true),
        (json!({"name": "a", "command": ["/kubernetes-vault-init", "keep"], "args": null}), true),
        (json!({"name": "a", "command": ["keep"], "args": ["--logs"]}), false),
        (json!({"name": "keep"}), false),
    ] {
        for list in ["initContainers", "containers"] {
            let mut object = mk_pod(&json!({}));
            object["spec"][list].as_array_mut().unwrap().push(container.clone());
            assert_eq!(read(object).has_keep, expected, "{container} in {list}");
        }
    }
}

#[test]
fn only_a_token_for_a_controller_is_an_identity() {
    let token = |audience| json!({"projected": {"sources": [{"configMap": {}}, {"serviceAccountToken": {"audience": audience}}]}});
    for (volume, expected) in [
        (token(json!("kubernetes-vault://kubernetes-vault/kubernetes-vault")), true),
        (token(json!("kubernetes-vault-applications")), false),
        (token(json!(null)), false),
        (json!({"projected": {"sources": null}}), false),
        (json!({"name": "vault-identity", "emptyDir": {}}), false),
    ] {
        let mut object = mk_pod(&json!({}));
        object["spec"]["volumes"] = json!([{"name": "other"}, volume]);
        assert_eq!(read(object).has_identity, expected, "{volume}");
    }
}

#[test]
fn reference_in_an_unlabelled_pod_is_an_oversight() {
    for (annotations, value, is_oversight) in [
        (json!(null), "vault:kv/a#k", true),
        (json!({"a": "b"}), "postgres://${vault:kv/a#k}@db", true),
        (json!(null), "vault:8200/ui", false),
        (json!(null), "vault: fix auth/jwt (#412)", false),
        (json!(null), "$${vault:kv/a#k}", false),
        (json!({"pod.boostport.com/vault-literal-env": "true"}), "vault:kv/a#k", false),
        (json!({"pod.boostport.com/vault-unresolved-references": "ignore"}), "vault:kv/a#k", false),
    ] {
        let mut object = mk_pod(&json!({}));
        object["metadata"]["annotations"] = annotations;
        object["spec"]["containers"][0]["env"] = json!([{"name": "EMPTY"}, {"name": "A", "value": value}]);
        let expected = is_oversight.then(|| Oversight::ReferenceWithoutLabel("app".into()));
        assert_eq!(read(object).oversight, expected, "{value}");
    }
}

#[test]
fn oversight_is_seen_in_metadata_and_arguments() {
    let resolve = json!({"pod.boostport.com/vault-resolve": "secret/a"});
    let ignore = json!({"pod.boostport.com/vault-unresolved-references": "ignore"});
    let manual = json!({"pod.boostport.com/vault-on-change": "restart", CONTAINER_ANNOTATION: "install"});
    let in_arguments = Some(Oversight::ReferenceInArguments("app".into()));
    for (label, annotations, expected) in [
        ("app", &resolve, Some(Oversight::NoLabel)),
        ("app", &ignore, None),
        ("app", &manual, None),
        (ROLE_ANNOTATION, &manual, in_arguments.clone()),
        ("pod.boostport.com/vault-role", &resolve, in_arguments),
        (ROLE_ANNOTATION, &ignore, None),
    ] {
        let mut object = mk_pod(&json!({}));
        object["metadata"]["labels"] = json!({label: "a"});
        object["metadata"]["annotations"] = annotations.clone();
        object["spec"]["containers"][0]["args"] = json!(["--vault=vault:8200/v1", "--key=${vault:kv/a#k}"]);
        assert_eq!(read(object).oversight, expected, "{label}: {annotations}");
    }
}

#[test]
fn missing_role_id_is_an_oversight() {
    for (message, is_missing) in [
        ("couldn't find key web in ConfigMap shop/kubernetes-vault-role-ids", true),
        ("configmap \"kubernetes-vault-role-ids\" not found", true),
        ("couldn't find key other in ConfigMap shop/settings", false),
    ] {
        let mut object = mk_pod(&json!({}));
        object["metadata"]["labels"] = json!({ROLE_ANNOTATION: "web"});
        object["status"]["initContainerStatuses"] =
            json!([{"name": "install", "state": {"waiting": {"message": message}}}]);

        assert_eq!(read(object).oversight, is_missing.then(|| Oversight::NoRoleId("web".into())), "{message}");
    }
}

#[test]
fn both_annotations_are_read() {
    let pod = read(mk_pod(&Value::Null));
    let role_request = pod.role_request.unwrap();
    assert_eq!((role_request.role.as_deref(), role_request.container.as_deref()), (Some("web"), Some("install")));
}

#[test]
fn either_annotation_is_a_role_request() {
    let mut pod = mk_pod(&Value::Null);
    pod["metadata"]["annotations"] = json!({"other": "x"});
    assert_eq!(read(pod.clone()).role_request, None);

    pod["metadata"]["annotations"] = Value::Null;
    assert_eq!(read(pod.clone()).role_request, None);

    pod["metadata"]["annotations"] = json!({"pod.boostport.com/vault-approl": "web"});
    assert_eq!(
        read(pod.clone()).role_request.unwrap().misspelt.unwrap().role.as_deref(),
        Some("pod.boostport.com/vault-approl")
    );

    pod["metadata"]["annotations"] = json!({ROLE_ANNOTATION: "web"});
    assert_eq!(read(pod).role_request.unwrap().target, Target::Missing);
}

#[test]
fn long_annotations_are_truncated() {
    let mut pod = mk_pod(&json!({}));
    pod["metadata"]["annotations"]["pod.boostport.com/vault-approle"] = "r".repeat(200_000).into();
    pod["metadata"]["annotations"]["pod.boostport.com/vault-init-container"] = "c".repeat(50_000).into();
    let role_request = read(pod).role_request.unwrap();
    assert_eq!(role_request.role.unwrap().len(), MAX_NAME_BYTES);
    assert_eq!((role_request.container.unwrap().len(), role_request.target), (MAX_NAME_BYTES, Target::Missing));
}

#[test]
fn the_init_container_is_found_by_name() {
    let mut pod = mk_pod(&Value::Null);
    for (name, expected) in [("absent", Target::Missing), ("app", Target::Ordinary)] {
        pod["metadata"]["annotations"][CONTAINER_ANNOTATION] = json!(name);
        assert_eq!(read(pod.clone()).role_request.unwrap().target, expected);
    }

    pod["metadata"]["annotations"][CONTAINER_ANNOTATION] = json!("install");
    pod["spec"]["initContainers"][1]["restartPolicy"] = json!("Always");
    pod["spec"]["restartPolicy"] = json!("Never");

    let target = read(pod).role_request.unwrap().target;
    assert!(matches!(target, Target::Init { sidecar: true, never_restarts: false, .. }), "{target:?}");
}

#[test]
fn a_containers_restart_policy_precedes_the_pods() {
    let never_restarts = |of_pod: &str, own: Value, rules: Value, code: i32| {
        let ended =
            json!({"name": "install", "containerID": "containerd://A", "state": {"terminated": {"exitCode": code}}});
        let mut pod = mk_pod(&status_of("10.0.0.1", &ended));
        pod["spec"]["restartPolicy"] = json!(of_pod);
        pod["spec"]["initContainers"][1]["restartPolicy"] = own;
        pod["spec"]["initContainers"][1]["restartPolicyRules"] = rules;
        matches!(read(pod).role_request.unwrap().target, Target::Init { never_restarts: true, .. })
    };

    let rule = |operator: &str| json!([{"action": "Restart", "exitCodes": {"operator": operator, "values": [3, 42]}}]);
    assert!(never_restarts("Never", Value::Null, Value::Null, 3));
    assert!(!never_restarts("Always", Value::Null, Value::Null, 3));
    assert!(!never_restarts("Never", json!("OnFailure"), Value::Null, 3));
    assert!(never_restarts("Always", json!("Never"), Value::Null, 3));
    assert!(!never_restarts("Never", json!("Never"), rule("In"), 3));
    assert!(never_restarts("Never", json!("Never"), rule("In"), 4));
    assert!(never_restarts("Never", json!("Never"), rule("NotIn"), 3));
    assert!(!never_restarts("Never", json!("Never"), rule("NotIn"), 4));
}

#[test]
fn a_restarted_earlier_container_means_waiting() {
    let done = json!({"name": "install", "containerID": "containerd://A", "state": {"terminated": {"exitCode": 0}}});
    let mut pod = mk_pod(&status_of("10.0.0.1", &done));
    pod["status"]["phase"] = json!("Running");
    assert!(matches!(init_status(&read(pod.clone())).0.state, ContainerState::Terminated(_)));

    pod["status"]["initContainerStatuses"][0]["state"] = json!({"running": {}});
    let again = read(pod.clone());
    let status = init_status(&again).0;
    assert!(status.state == ContainerState::Waiting && status.last.as_ref().is_some_and(|end| end.exit_code == 0));

    // An earlier sidecar restarts alone.
    pod["spec"]["initContainers"][0]["restartPolicy"] = json!("Always");
    assert!(matches!(init_status(&read(pod)).0.state, ContainerState::Terminated(_)));
}

#[test]
fn invalid_addresses_are_skipped() {
    let ips = |status: Value| read(mk_pod(&status)).ips;
    assert_eq!(ips(json!({"podIP": "10.0.0.1", "podIPs": [{"ip": "fd00::1"}, {"ip": "x"}, {}]})).len(), 1);
    assert_eq!(ips(json!({"podIP": "10.0.0.1"})), ["10.0.0.1".parse::<IpAddr>().unwrap()]);
    assert_eq!(ips(json!({"podIP": "", "podIPs": []})), Vec::<IpAddr>::new());
}

#[test]
fn only_a_missing_identity_is_an_error() {
    let bare = json!({"metadata": {"namespace": "n", "name": "p", "uid": "u"}, "spec": null, "status": null});
    let pod = read(bare);
    assert_eq!((pod.phase, pod.deleting, &*pod.node), (Phase::Pending, false, ""));

    let mut odd = mk_pod(&json!({"phase": "Sleeping", "initContainerStatuses": null, "podIPs": null}));
    odd["metadata"]["deletionTimestamp"] = json!("2026-08-01T10:00:00Z");

    let pod = read(odd);
    assert_eq!((pod.phase, pod.deleting), (Phase::Unknown, true));

    for missing in ["namespace", "name", "uid"] {
        let mut pod = mk_pod(&Value::Null);
        pod["metadata"][missing] = json!("");
        let slim: SlimPod = serde_json::from_value(pod).unwrap();
        assert_eq!(slim.into_pod(), Err(NoIdentity(missing)));
    }
}

#[test]
fn a_missing_exit_code_is_not_a_success() {
    let ended = json!({"name": "install", "containerID": "containerd://A", "state": {"terminated": {}}});
    let pod = read(mk_pod(&status_of("10.0.0.1", &ended)));
    let ContainerState::Terminated(end) = &init_status(&pod).0.state else { panic!() };
    assert_eq!((end.exit_code, end.id.as_ref().map(ContainerId::as_str)), (-1, Some("containerd://A")));
}

proptest! {
    #[test]
    fn a_termination_message_is_truncated(text in "\\PC{0,600}") {
        let ended = json!({"name": "install", "state": {"terminated": {"exitCode": 1, "message": text}}});
        let pod = read(mk_pod(&status_of("10.0.0.1", &ended)));
        let ContainerState::Terminated(end) = &init_status(&pod).0.state else { panic!() };
        let kept = end.message.as_deref().unwrap_or_default();
        prop_assert!(text.starts_with(kept) && kept.len() <= MAX_TERMINATION_MESSAGE_BYTES);
        prop_assert!(kept.len() + 4 > MAX_TERMINATION_MESSAGE_BYTES || kept == text);
    }
}
