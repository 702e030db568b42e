//! Causes in the pod itself.

use super::*;

#[test]
fn a_missing_pod_is_explained() {
    let conclusion = with(|case| (case.pod, case.work) = (None, None));
    assert_eq!(conclusion, Conclusion::NotFound);

    says(&conclusion, &["There is no pod"]);
    let deleted = with(|case| {
        (case.pod, case.work) = (None, None);
        case.ledger = vec![entry(ACCEPTED, true)];
    });
    says(&deleted, &["was deleted", "attempt 0a was accepted"]);

    let lost = with(|case| {
        case.pod = None;
        case.ledger = vec![entry(AttemptState::Over(Verdict::Lost), true)];
    });
    says(&lost, &["was deleted", "without an answer"]);
    says(&of(|pod| pod.deleting = true), &["being deleted"]);
}

#[test]
fn an_unreadable_pod_is_explained() {
    let unreadable = |watched| {
        let case = Case { watched, ..case() };
        let found = Found::Unreadable("the API server answered 403: no".to_owned());
        conclude(&Facts { found, ..case.facts() })
    };
    says(&unreadable(true), &["is unknown", "403"]);
    assert_eq!(unreadable(false), Conclusion::NotWatched, "the controller may not read pods in other namespaces");
    assert_eq!(unreadable(true).delivery_status(), DeliveryStatus::Unknown);
}

#[test]
fn missing_or_wrong_annotations_are_explained() {
    says(&of(|pod| pod.role_request = None), &["has no kubernetes-vault annotations"]);
    let role_request = |change: fn(&mut RoleRequest)| of(|pod| change(pod.role_request.as_mut().unwrap()));
    says(&role_request(|role_request| role_request.container = None), &["vault-init-container is missing"]);
    says(&role_request(|role_request| role_request.role = None), &["vault-approle is missing"]);
    says(&role_request(|role_request| role_request.role = Some("../x".into())), &["not a valid AppRole name"]);
    says(&role_request(|role_request| role_request.target = Target::Missing), &["no init container of that name"]);
    says(&role_request(|role_request| role_request.target = Target::Ordinary), &["a regular container"]);

    let never = role_request(|role_request| {
        let status = ContainerStatus { state: ContainerState::Terminated(ended(1)), last: None };
        role_request.target = Target::Init { sidecar: false, never_restarts: true, restarts: 0, status };
    });
    says(&never, &["its restartPolicy is Never"]);
}

#[test]
fn an_unwatched_namespace_is_explained() {
    let conclusion = with(|case| case.watched = false);
    says(&conclusion, &["kubernetes.watchNamespace", "team-a"]);
    assert!(conclusion.advice(&name())[0].contains("kubernetes.watchNamespace"));
}

#[test]
fn a_pod_after_its_init_container_is_explained() {
    let served = |phase, ledger: Vec<(InstanceKey, Entry)>| {
        with(|case| {
            case.pod = Some(Pod { phase, ..pod(ContainerState::Waiting, None) });
            (case.ledger, case.work) = (ledger, None);
        })
    };

    for phase in [Phase::Running, Phase::Succeeded] {
        let known = served(phase, vec![entry(ACCEPTED, true)]);
        assert_eq!(
            (known.clone(), known.delivery_status()),
            (Conclusion::Delivered(Some("0a".into())), DeliveryStatus::Served)
        );

        says(&known, &["has its token", "attempt 0a"]);
        says(&served(phase, vec![]), &["has succeeded", "10 minutes"]);
    }

    says(&served(Phase::Failed, vec![]), &["failed"]);
    says(&served(Phase::Unknown, vec![]), &["node does not report"]);

    let done = with(|case| {
        case.pod = Some(pod(ContainerState::Terminated(ended(0)), None));
        case.ledger = vec![entry(ACCEPTED, true)];
    });
    assert_eq!(done, Conclusion::Delivered(Some("0a".into())), "the pod is not Running yet");
}

#[test]
fn a_stopped_init_container_is_explained() {
    let state = |state, last| with(|case| case.pod = Some(pod(state, last)));
    assert_eq!(state(ContainerState::Waiting, None), Conclusion::InitWaiting);

    says(&state(ContainerState::Waiting, None), &["has not been started"]);
    for (code, words) in [
        (2, "environment variables"),
        (3, "within its TIMEOUT"),
        (4, "CREDENTIALS_PATH"),
        (5, "port 50000"),
        (6, "VAULT_ROLE_ID"),
        (137, "killed"),
    ] {
        let conclusion = state(ContainerState::Terminated(ended(code)), None);
        says(&conclusion, &[&format!("exit code {code}"), words]);
        assert_eq!(state(ContainerState::Waiting, Some(ended(code))), conclusion, "the same before its next start");
        assert!(!conclusion.advice(&name()).is_empty());
    }

    says(&state(ContainerState::Terminated(ended(99)), None), &["exit code 99"]);
    says(&of(|pod| pod.ips.clear()), &["no pod IP"]);

    let nameless = ContainerState::Running { id: None, since: None };
    says(&state(nameless, None), &["no containerID"]);
}
