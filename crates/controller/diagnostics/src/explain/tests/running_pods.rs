//! Pods in the phase `Running`: their init container may run again, or run as a sidecar.

use super::*;

#[test]
fn a_rerun_init_container_is_explained_like_a_first_run() {
    let again = |state, last| with(|case| case.pod = Some(Pod { phase: Phase::Running, ..pod(state, last) }));
    let failed = again(ContainerState::Waiting, Some(ended(3)));
    assert_eq!((failed.clone(), failed.delivery_status()), (Conclusion::InitFailed(3), DeliveryStatus::Stuck));
    assert_eq!(again(ContainerState::Terminated(ended(3)), None), Conclusion::InitFailed(3));
    assert_eq!(again(running(), None), with(|_| {}), "as in phase Pending");
    assert_eq!(
        again(ContainerState::Waiting, Some(ended(0))),
        Conclusion::InitWaiting,
        "an earlier init container runs again"
    );

    let wrong = with(|case| {
        let mut pod = Pod { phase: Phase::Running, ..pod(ContainerState::Waiting, None) };
        pod.role_request.as_mut().unwrap().target = Target::Missing;
        case.pod = Some(pod);
    });
    says(&wrong, &["no init container of that name"]);
}

#[test]
fn a_running_sidecar_counts_as_served() {
    let beside = |restarts, ledger: Vec<(InstanceKey, Entry)>| {
        with(|case| {
            let mut pod = Pod { phase: Phase::Running, ..pod(running(), None) };
            if let Some(RoleRequest { target: Target::Init { sidecar, restarts: all, .. }, .. }) = &mut pod.role_request
            {
                (*sidecar, *all) = (true, restarts);
            }
            (case.pod, case.ledger, case.work) = (Some(pod), ledger, None);
        })
    };

    assert_eq!(beside(0, vec![entry(ACCEPTED, true)]), Conclusion::Delivered(Some("0a".into())));
    assert_eq!(beside(1, vec![]), Conclusion::Delivered(None));
    assert_eq!(beside(0, vec![entry(AttemptState::Claimed, false)]).delivery_status(), DeliveryStatus::Stuck);
}

#[test]
fn keep_that_cannot_work_is_named() {
    let explained = |phase, fails, accepts_calls| {
        let case = Case { pod: Some(Pod { phase, ..pod(ContainerState::Terminated(ended(0)), None) }), ..case() };
        let spec = Spec { keep: Some(Keep { container: "k".to_owned(), fails }), mounts_ca: true, ..Spec::default() };
        conclude(&Facts { spec, accepts_calls, ..case.facts() })
    };
    assert_eq!(explained(Phase::Running, false, true), Conclusion::Delivered(None));
    assert_eq!(explained(Phase::Succeeded, true, false), Conclusion::Delivered(None));

    let limited = explained(Phase::Running, false, false);
    says(&limited, &["accepts no calls"]);
    assert_eq!((limited.kind(), limited.delivery_status()), ("delivered", DeliveryStatus::Served));

    let failing = explained(Phase::Running, true, true);
    assert_eq!(failing.delivery_status(), DeliveryStatus::Stuck);
    assert_eq!(failing.advice(&name()), ["Its log says why: kubectl -n team-a logs web -c k."]);
}
