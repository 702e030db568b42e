//! Who may report, and the answer.

use super::application::Spec;
use super::kubernetes::{Kind, PodState};
use super::{Rig, api, deadline};
use crate::ports::PodEvent;
use crate::tests::env::TestEnv;
use crate::tests::fixtures::{pod, token_of, with_status};
use domain::pod::{ContainerState, Pod, Termination};
use domain::restart::Obstacle;

#[tokio::test(start_paused = true)]
async fn forged_owner_and_other_address_restart_nothing() {
    let rig = Rig::changed(Spec { replicas: 2, ..Spec::HEALTHY }).await;
    let (own, report) = rig.due_reports().remove(0);

    // It names the Deployment of another namespace.
    let forger = api::pod("bank", 0, 1);
    rig.reports.receive(&token_of(&forger), forger.ips[0], report, deadline()).await.unwrap();
    assert!(rig.reports.receive(&token_of(&own), "10.9.9.9".parse().unwrap(), report, deadline()).await.is_err());

    rig.env.advance(60).await;
    assert_eq!((rig.restarts("shop").len(), rig.env.announced("RestartBlocked")), (0, 0));
}

#[tokio::test(start_paused = true)]
async fn flood_of_reports_is_refused() {
    let rig = Rig::changed(Spec::HEALTHY).await;
    let (pod, report) = rig.due_reports().remove(0);
    let token = token_of(&pod);
    let answers =
        futures::future::join_all((0..1_000).map(|_| rig.reports.receive(&token, pod.ips[0], report, deadline())))
            .await;
    assert!(answers.iter().filter(|answer| answer.is_ok()).count() < 50);

    rig.env.advance(5).await;
    assert_eq!(rig.restarts("shop").len(), 1);
}

#[tokio::test(start_paused = true)]
async fn answer_says_whether_a_restart_is_under_way() {
    for (obstacle, expected) in [(None, true), (Some(Obstacle::Paused), false)] {
        let rig = Rig::changed(Spec::HEALTHY).await;
        rig.api.with(0, |application| application.obstacle = obstacle);
        rig.run_for(10).await;

        let (pod, report) = rig.due_reports().remove(0);
        assert_eq!(
            rig.reports.receive(&token_of(&pod), pod.ips[0], report, deadline()).await.map(|answer| answer.keeps_files),
            Ok(expected)
        );
    }
}

#[tokio::test(start_paused = true)]
async fn expiring_secret_without_keep_gets_one_warning() {
    let env = TestEnv::new();
    let ports = env.ports();
    tokio::spawn(async move { crate::reports::warn_starting_pods(&ports, false).await });

    let message = Some(format!("attempt=a\n{}", wire::report::expiry_line(3_600)).into());
    let state = ContainerState::Terminated(Termination { id: None, exit_code: 0, at: None, message });
    let done = |name| with_status(pod(name, "10.0.0.1"), state.clone());
    for pod in [done("a"), done("a"), Pod { has_keep: true, ..done("b") }, pod("c", "10.0.0.3")] {
        env.apply(&pod).await;
    }

    env.advance(1).await;
    assert_eq!(env.announced("SecretNotRenewed"), 1);
}

#[tokio::test(start_paused = true)]
async fn event_for_a_missing_label_can_be_turned_off() {
    for (is_ignored, events) in [(false, 1), (true, 0)] {
        let env = TestEnv::new();
        let ports = env.ports();
        tokio::spawn(async move { crate::reports::warn_starting_pods(&ports, is_ignored).await });

        let oversight = Some(domain::pod::Oversight::ReferenceWithoutLabel("app".into()));
        env.apply(&Pod { oversight, ..pod("a", "10.0.0.1") }).await;
        env.advance(1).await;
        assert_eq!(env.announced("PodNotInjected"), events);
    }
}

#[tokio::test(start_paused = true)]
async fn each_warning_of_a_starting_pod_comes_once() {
    let env = TestEnv::new();
    let ports = env.ports();
    tokio::spawn(async move { crate::reports::warn_starting_pods(&ports, false).await });

    let message = Some("attempt=a\nciphertext=secret/a, key k, line 1\nno-token-file=app\npath-conflict=a".into());
    let state = ContainerState::Terminated(Termination { id: None, exit_code: 0, at: None, message });

    let starting =
        Pod { oversight: Some(domain::pod::Oversight::ReferenceInArguments("app".into())), ..pod("a", "10.0.0.1") };
    let done = with_status(starting.clone(), state);
    for pod in [&starting, &done, &done] {
        env.apply(pod).await;
    }

    env.advance(1).await;
    assert_eq!(
        ["ReferenceNotResolved", "TokenFileNotWritten", "SecretsPathConflict"].map(|reason| env.announced(reason)),
        [2, 1, 1]
    );
}

#[tokio::test(start_paused = true)]
async fn known_pods_leave_room_for_the_warning_of_a_new_one() {
    let env = TestEnv::new();
    let ports = env.ports();
    tokio::spawn(async move { crate::reports::warn_starting_pods(&ports, false).await });
    let with = |name: &str, oversight| Pod { oversight: Some(oversight), ..pod(name, "10.0.0.1") };
    let old =
        (0..150).map(|number| with(&number.to_string(), domain::pod::Oversight::ReferenceInArguments("a".into())));

    for round in 1..=2 {
        env.send(PodEvent::Restarted).await;
        for pod in old.clone() {
            env.apply(&pod).await;
        }
        env.send(PodEvent::Synced).await;

        // The pods now run, and change twice.
        for pod in old.clone().chain(old.clone()) {
            env.send(PodEvent::Removed(pod.into())).await;
        }
        env.apply(&with(&format!("new-{round}"), domain::pod::Oversight::NoLabel)).await;
        env.advance(60).await;

        assert_eq!(env.announced("PodNotInjected"), round);
        assert_eq!(env.announced("ReferenceNotResolved"), 100);
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_ready_pod_keeps_its_old_files() {
    let rig = Rig::changed(Spec::HEALTHY).await;
    let (pod, report) = rig.due_reports().remove(0);
    assert_eq!(
        rig.reports.receive(&token_of(&pod), pod.ips[0], report, deadline()).await.map(|answer| answer.keeps_files),
        Ok(true)
    );

    rig.env.advance(60).await;
    rig.api.with(0, |application| application.workload.pods[0].state = PodState::Unready);
    assert_eq!(
        rig.reports.receive(&token_of(&pod), pod.ips[0], report, deadline()).await.map(|answer| answer.keeps_files),
        Ok(false)
    );
}

#[tokio::test(start_paused = true)]
async fn pod_that_has_recovered_is_not_told_to_be_deleted() {
    let rig = Rig::changed(Spec { kind: Kind::OrderedReady, ..Spec::HEALTHY }).await;
    let (pod, report) = rig.due_reports().remove(0);
    rig.api.with(0, |application| application.workload.pods[0].state = PodState::Unready);
    rig.reports.receive(&token_of(&pod), pod.ips[0], report, deadline()).await.unwrap();
    rig.api.with(0, |application| application.workload.pods[0].state = PodState::Ready);
    rig.env.advance(5).await;
    assert_eq!((rig.env.announced("RestartBlocked"), rig.restarts("shop").len()), (0, 1));
}
