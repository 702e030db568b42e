use super::*;
use crate::ids::PodUid;
use crate::test_support::{init, mk_pod};

fn pod(target: Target) -> Pod {
    mk_pod("apps", "web-0", "uid-1", target)
}

fn running(id: &str) -> ContainerState {
    ContainerState::Running { id: Some(ContainerId::from(id)), since: None }
}

fn ended(id: &str, exit_code: i32) -> Termination {
    Termination { id: Some(ContainerId::from(id)), exit_code, at: None, message: None }
}

fn refusal(pod: &Pod) -> PodError {
    match decide(pod) {
        Decision::Refuse(refusal) => refusal,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_running_init_container_gets_a_delivery() {
    let Decision::Deliver(candidate) = decide(&pod(init(running("a"), None))) else { panic!() };
    assert_eq!(candidate.container_id, ContainerId::from("a"));
    assert_eq!(candidate.role.as_str(), "web");
}

#[test]
fn a_delivery_waits_for_the_id_and_the_address() {
    let no_id = ContainerState::Running { id: None, since: None };
    assert_eq!(decide(&pod(init(no_id, None))), Decision::Wait);
    let mut no_ip = pod(init(running("a"), None));
    no_ip.ips.clear();
    assert_eq!(decide(&no_ip), Decision::Wait);
    assert_eq!(decide(&pod(init(ContainerState::Waiting, None))), Decision::Wait);
}

#[test]
fn only_final_phases_exclude_a_running_init_container() {
    let mut gone = pod(init(running("a"), None));
    gone.deleting = true;
    assert_eq!(decide(&gone), Decision::Ignore);

    for phase in [Phase::Pending, Phase::Running, Phase::Unknown] {
        assert!(matches!(decide(&Pod { phase, ..pod(init(running("a"), None)) }), Decision::Deliver(_)), "{phase:?}");
    }

    for phase in [Phase::Succeeded, Phase::Failed] {
        assert_eq!(decide(&Pod { phase, ..pod(init(running("a"), None)) }), Decision::Ignore, "{phase:?}");
    }
}

const NOW: Timestamp = Timestamp(1_000_000_000);

#[test]
fn a_running_pod_starts_while_init_containers_rerun() {
    let up = |target| is_starting(&Pod { phase: Phase::Running, ..pod(target) }, NOW);
    assert!(up(init(running("b"), None)));
    assert!(up(init(ContainerState::Terminated(ended("b", 3)), None)), "it restarts");
    assert!(up(init(ContainerState::Waiting, Some(ended("b", 3)))), "between two starts");
    assert!(!up(init(ContainerState::Terminated(ended("b", 0)), Some(ended("a", 3)))));
    assert!(!up(init(ContainerState::Waiting, None)), "the kubelet reports no status after a success");
    assert!(!up(Target::Missing) && !up(Target::Ordinary));

    let going = Pod { phase: Phase::Running, deleting: true, ..pod(init(running("b"), None)) };
    assert!(!is_starting(&going, NOW));

    let stranger = Pod { phase: Phase::Running, role_request: None, ..pod(Target::Missing) };
    assert!(!is_starting(&stranger, NOW) && is_starting(&Pod { phase: Phase::Pending, ..stranger }, NOW));
}

#[test]
fn a_sidecar_counts_as_starting_for_a_few_minutes() {
    let up = |restarts, since: u64| {
        let state = ContainerState::Running { id: Some(ContainerId::from("a")), since: Some(Timestamp(since)) };
        let status = ContainerStatus { state, last: None };
        let target = Target::Init { sidecar: true, never_restarts: false, restarts, status };
        is_starting(&Pod { phase: Phase::Running, ..pod(target) }, NOW)
    };
    assert!(up(0, NOW.0 - 1_000));
    assert!(!up(1, NOW.0 - 1_000), "it is served at its first start only");
    assert!(!up(0, NOW.0 - 3_600_000));
}

#[test]
fn a_container_that_cannot_be_served_is_refused() {
    assert!(matches!(refusal(&pod(Target::Missing)), PodError::NoSuchContainer(_)));
    assert!(matches!(refusal(&pod(Target::Ordinary)), PodError::OrdinaryContainer(_)));

    let never = Target::Init {
        sidecar: false,
        never_restarts: true,
        restarts: 0,
        status: ContainerStatus { state: ContainerState::Terminated(ended("a", 3)), last: None },
    };
    assert_eq!(refusal(&pod(never)), PodError::WillNotRestart("install".into(), 3));

    let again = init(ContainerState::Terminated(ended("a", 3)), None);
    assert_eq!(decide(&pod(again)), Decision::Wait);
}

#[test]
fn a_failure_after_a_push_is_not_a_refusal() {
    let decision = |code, message: &str| {
        let end = Termination { message: Some(message.into()), ..ended("a", code) };
        let status = ContainerStatus { state: ContainerState::Terminated(end), last: None };
        decide(&pod(Target::Init { sidecar: false, never_restarts: true, restarts: 0, status }))
    };
    assert_eq!(decision(EXIT_SECRET_FAILED, "secret: denied"), Decision::Wait);
    assert_eq!(decision(4, "attempt=0a\ndirectory: full"), Decision::Wait);
    assert!(matches!(decision(4, "directory: full"), Decision::Refuse(PodError::WillNotRestart(..))));
}

#[test]
fn one_annotation_without_the_other_is_refused() {
    let mut half = pod(init(running("a"), None));
    half.role_request.as_mut().unwrap().role = None;
    assert_eq!(refusal(&half), PodError::AnnotationMissing(ROLE_ANNOTATION, None));

    let misspelt = Misspelt { role: Some("pod.boostport.com/vault-aprole".into()), container: None };
    half.role_request.as_mut().unwrap().misspelt = Some(misspelt.into());

    let told = refusal(&half).to_string();
    assert!(told.contains("vault-approle is missing (there is pod.boostport.com/vault-aprole);"), "{told}");

    half.role_request.as_mut().unwrap().role = Some("web".into());
    half.role_request.as_mut().unwrap().container = None;
    assert_eq!(refusal(&half), PodError::AnnotationMissing(CONTAINER_ANNOTATION, None));
}

#[test]
fn a_role_with_a_path_traversal_is_refused() {
    let mut bad = pod(init(running("a"), None));
    bad.role_request.as_mut().unwrap().role = Some("../../sys/seal".into());
    assert!(matches!(refusal(&bad), PodError::InvalidRole(_)));
}

#[test]
fn a_sidecar_is_served_at_its_first_start_only() {
    let sidecar = |restarts| Target::Init {
        sidecar: true,
        never_restarts: false,
        restarts,
        status: ContainerStatus { state: running("a"), last: None },
    };
    assert!(matches!(decide(&pod(sidecar(0))), Decision::Deliver(_)));
    assert!(matches!(refusal(&pod(sidecar(1))), PodError::RestartedSidecar(_)));
}

#[test]
fn the_status_shows_how_a_start_ended() {
    let a = ContainerId::from("a");
    let outcome_in = |state, last| {
        let found = pod(init(state, last));
        start_outcome(Some(&found), &found.reference, &a)
    };

    let exited = |code| StartOutcome::Exited { code, message: None, at: None, next: None };
    let replaced = |code| StartOutcome::Exited { code, message: None, at: None, next: Some(Timestamp::default()) };

    assert_eq!(outcome_in(running("a"), None), StartOutcome::Open);
    assert_eq!(outcome_in(ContainerState::Terminated(ended("a", 0)), None), exited(0));
    assert_eq!(outcome_in(running("b"), Some(ended("a", 1))), replaced(1));
    assert_eq!(outcome_in(ContainerState::Terminated(ended("b", 0)), Some(ended("a", 1))), replaced(1));
    assert_eq!(outcome_in(ContainerState::Waiting, Some(ended("a", 1))), exited(1));
    assert_eq!(outcome_in(running("b"), None), StartOutcome::Lost);
    assert_eq!(outcome_in(running("c"), Some(ended("b", 0))), StartOutcome::Lost);

    // A stale read may show the status from before the start.
    assert_eq!(outcome_in(ContainerState::Waiting, None), StartOutcome::Open);
}

#[test]
fn a_running_pod_shows_how_a_start_ended() {
    let outcome_in = |phase, state, last| {
        let found = Pod { phase, ..pod(init(state, last)) };
        start_outcome(Some(&found), &found.reference, &ContainerId::from("a"))
    };

    let up = |state, last| outcome_in(Phase::Running, state, last);
    assert_eq!(up(running("a"), None), StartOutcome::Open, "initialised again");
    assert_eq!(
        up(ContainerState::Waiting, None),
        StartOutcome::Passed,
        "the kubelet reports no status after a success"
    );
    assert!(matches!(up(ContainerState::Waiting, Some(ended("a", 3))), StartOutcome::Exited { code: 3, .. }));
    assert_eq!(up(running("b"), None), StartOutcome::Lost);

    let nameless = |exit_code| ContainerState::Terminated(Termination { id: None, ..ended("", exit_code) });
    assert_eq!((up(nameless(0), None), up(nameless(137), None)), (StartOutcome::Passed, StartOutcome::Lost));
    assert_eq!(outcome_in(Phase::Succeeded, running("a"), None), StartOutcome::Passed);
    assert_eq!(outcome_in(Phase::Failed, running("a"), None), StartOutcome::Lost);
}

#[test]
fn a_start_is_lost_once_its_pod_is_replaced() {
    let found = pod(init(running("a"), None));
    let mut reference = found.reference.clone();
    reference.uid = PodUid::from("uid-0");
    assert_eq!(start_outcome(Some(&found), &reference, &ContainerId::from("a")), StartOutcome::Lost);
    assert_eq!(start_outcome(None, &reference, &ContainerId::from("a")), StartOutcome::Lost);
}

// Otherwise the leader would end the start and serve it again, without a pause.
#[test]
fn a_start_that_is_served_has_not_ended() {
    for phase in [Phase::Pending, Phase::Running] {
        for last in [None, Some(ended("a", 0)), Some(ended("a", 137)), Some(ended("b", 1))] {
            let found = Pod { phase, ..pod(init(running("a"), last)) };
            let Decision::Deliver(candidate) = decide(&found) else { panic!("{found:?}") };
            let outcome = start_outcome(Some(&found), &found.reference, &candidate.container_id);
            assert_eq!(outcome, StartOutcome::Open, "{found:?}");
        }
    }
}
