//! Init containers without a complete answer: no secret_id is revoked while it may be in use, and other pods are not
//! delayed.

use std::time::Duration;

use anyhow::{Result, ensure};
use support::simulated_init_container::{Reaction, Receiver};
use tokio::time::Instant;

use crate::helpers::commands::explained;
use crate::helpers::controller::Controller;
use crate::helpers::pods::Pod;
use crate::helpers::suite::{LIMIT, Suite};

testbed::cases! {
    Shared: a_hanging_init_container_delays_no_other_pod,
    Shared: an_unanswered_push_is_revoked_after_a_failed_exit,
    Shared: an_unanswered_push_is_kept_after_a_successful_exit,
    Shared: the_termination_message_names_the_used_attempt,
    Shared: a_failed_secret_is_not_a_refused_push,
    Shared: an_accepted_attempt_refuses_the_earlier_ones,
    Shared: an_unnamed_200_leaves_earlier_attempts_unknown,
    Shared: a_pod_that_vanishes_keeps_its_secret_id,
    Shared: a_pod_that_left_pending_has_used_its_secret_id,
    Shared: an_init_container_that_still_waits_is_served_again,
    Shared: an_answer_of_1_gib_is_cut_off,
    Shared: a_failed_handshake_uses_no_secret_id,
}

async fn a_hanging_init_container_delays_no_other_pod(suite: &Suite) -> Result<()> {
    let (namespace, _controller) = Controller::in_new_namespace(suite, "hangs").await?;
    let mut hanging = Vec::new();
    for index in 0..3 {
        hanging.push(
            Pod::running(suite, &namespace, &format!("hangs-{index}"), &[Reaction::Hangs, Reaction::Accepts]).await?,
        );
    }

    for (pod, receiver) in &hanging {
        receiver.wait_for(1).await?;
        // The outcome is unknown, so the secret_id stays.
        ensure!(suite.secret_ids(&pod.role).await?.len() == 1);
    }

    let quick = Pod::pending(suite, &namespace, "quick").await?;
    let receiver = Receiver::start(quick.ip, &[Reaction::Accepts]).await?;
    let began = Instant::now();
    quick.run(suite).await?;
    receiver.wait_for(1).await?;
    ensure!(began.elapsed() < Duration::from_secs(5), "another pod waited {:?}", began.elapsed());

    for (pod, receiver) in &hanging {
        let pushes = receiver.wait_for(2).await?;
        ensure!(pushes[1].at - pushes[0].at >= Duration::from_secs(30), "the sender did not wait");
        suite.wait_for_secret_ids(&pod.role, 1).await?;
    }

    Ok(())
}

/// A pod whose init container got one push, gave no complete answer, and accepts no second one.
async fn unanswered(suite: &Suite, namespace: &str, name: &str, reaction: Reaction) -> Result<(Pod, String)> {
    let pod = Pod::pending(suite, namespace, name).await?;
    // Nothing listens for a second attempt.
    let receiver = Receiver::start_for_one(pod.ip, reaction).await?;
    pod.run(suite).await?;

    let attempt = receiver.wait_for(1).await?[0].attempt().to_owned();
    ensure!(suite.secret_ids(&pod.role).await?.len() == 1, "destroyed while its fate was unknown");
    Ok((pod, attempt))
}

async fn an_unanswered_push_is_revoked_after_a_failed_exit(suite: &Suite) -> Result<()> {
    let (namespace, _controller) = Controller::in_new_namespace(suite, "closes").await?;
    for (name, reaction) in [("closes", Reaction::Closes), ("cuts", Reaction::Truncates)] {
        let (pod, _) = unanswered(suite, &namespace, name, reaction).await?;
        pod.event(suite, "SecretIdRetrying").await?;
        ensure!(suite.secret_ids(&pod.role).await?.len() == 1, "destroyed while its fate was unknown");
        pod.exit(suite, 1, "").await?;
        suite.wait_for_secret_ids(&pod.role, 0).await?;
    }

    Ok(())
}

async fn an_unanswered_push_is_kept_after_a_successful_exit(suite: &Suite) -> Result<()> {
    let (namespace, controller) = Controller::in_new_namespace(suite, "success").await?;
    let (pod, _) = unanswered(suite, &namespace, "success", Reaction::Closes).await?;
    pod.event(suite, "SecretIdRetrying").await?;
    pod.exit(suite, 0, "").await?;
    controller.settled(&pod).await?;
    ensure!(suite.secret_ids(&pod.role).await?.len() == 1, "an accepted secret_id was destroyed");
    Ok(())
}

async fn the_termination_message_names_the_used_attempt(suite: &Suite) -> Result<()> {
    let (namespace, _controller) = Controller::in_new_namespace(suite, "named").await?;
    let (pod, receiver) = Pod::running(suite, &namespace, "named", &[Reaction::Closes]).await?;
    let pushes = receiver.wait_for(2).await?;
    drop(receiver);
    ensure!(suite.secret_ids(&pod.role).await?.len() >= 2, "destroyed while its fate was unknown");

    pod.exit(suite, 0, &format!("attempt={}", pushes[0].attempt())).await?;
    suite.wait_for_secret_ids(&pod.role, 1).await
}

async fn a_failed_secret_is_not_a_refused_push(suite: &Suite) -> Result<()> {
    let (namespace, controller) = Controller::in_new_namespace(suite, "denied").await?;
    let (pod, attempt) = unanswered(suite, &namespace, "denied", Reaction::Closes).await?;
    pod.event(suite, "SecretIdRetrying").await?;

    // The watch keeps only the start of such a message.
    let reference = format!("secret/{}#key", "a".repeat(300));
    pod.exit(suite, 10, &format!("attempt={attempt}\nsecret: Vault denies {reference}. Add the rule.")).await?;

    let name = format!("{namespace}/denied");
    explained(&controller, &name, "secretFailed", 1, &["got its token", &reference]).await?;

    let is_accepted = || async {
        let printed = controller.run(&["explain", "pod", &name, "--output=json"]).await?;
        Ok(printed.says(1, &[&format!("attempt {attempt} accepted"), "Add the rule."]).ok())
    };
    testbed::poll_until("the accepted attempt in the ledger", LIMIT, is_accepted).await?;
    ensure!(suite.secret_ids(&pod.role).await?.len() == 1, "an accepted secret_id was destroyed");
    Ok(())
}

async fn an_accepted_attempt_refuses_the_earlier_ones(suite: &Suite) -> Result<()> {
    let (namespace, _controller) = Controller::in_new_namespace(suite, "later").await?;
    let (pod, receiver) =
        Pod::running(suite, &namespace, "later", &[Reaction::Closes, Reaction::Truncates, Reaction::Accepts]).await?;
    receiver.wait_for(3).await?;
    pod.event(suite, "SecretIdDelivered").await?;
    suite.wait_for_secret_ids(&pod.role, 1).await
}

async fn an_unnamed_200_leaves_earlier_attempts_unknown(suite: &Suite) -> Result<()> {
    let (namespace, controller) = Controller::in_new_namespace(suite, "go").await?;
    let (pod, receiver) =
        Pod::running(suite, &namespace, "go", &[Reaction::Closes, Reaction::Answers(200, "", "")]).await?;
    receiver.wait_for(2).await?;
    pod.event(suite, "SecretIdDelivered").await?;
    ensure!(suite.secret_ids(&pod.role).await?.len() == 2, "destroyed while its fate was unknown");

    // It fails after all, so neither secret_id was used successfully.
    pod.exit(suite, 1, "").await?;
    controller.settled(&pod).await?;
    suite.wait_for_secret_ids(&pod.role, 1).await
}

async fn a_pod_that_vanishes_keeps_its_secret_id(suite: &Suite) -> Result<()> {
    let (namespace, controller) = Controller::in_new_namespace(suite, "vanishes").await?;
    let (pod, _) = unanswered(suite, &namespace, "vanishes", Reaction::Closes).await?;
    pod.event(suite, "SecretIdRetrying").await?;
    testbed::fake_pods::delete(&suite.bed.client(), &pod.fake).await?;
    controller.settled(&pod).await?;
    ensure!(suite.secret_ids(&pod.role).await?.len() == 1, "destroyed although it may have been used");

    // Counted once the ledger has it, so after the line in the log.
    let lost = "kubernetesvault_incidents_total{kind=\"fate_unknown\"}";
    let counted = || async { Ok((controller.metric(lost).await? == 1.0).then_some(())) };
    testbed::poll_until("the count of unknown outcomes", LIMIT, counted).await
}

async fn a_pod_that_left_pending_has_used_its_secret_id(suite: &Suite) -> Result<()> {
    let (namespace, controller) = Controller::in_new_namespace(suite, "passed").await?;
    let (pod, _) = unanswered(suite, &namespace, "passed", Reaction::Closes).await?;
    pod.event(suite, "SecretIdRetrying").await?;

    // The watch shows no status between "running" and this one: the pod leaves the selection and is read by name.
    pod.run_application(suite).await?;
    controller.settled(&pod).await?;
    ensure!(suite.secret_ids(&pod.role).await?.len() == 1, "an accepted secret_id was destroyed");

    let counted = controller.metric("kubernetesvault_incidents_total{kind=\"fate_unknown\"}").await?;
    ensure!(counted == 0.0, "its fate is known");
    Ok(())
}

async fn an_init_container_that_still_waits_is_served_again(suite: &Suite) -> Result<()> {
    let (namespace, _controller) = Controller::in_new_namespace(suite, "reopened").await?;
    let (pod, receiver) = Pod::running(suite, &namespace, "reopened", &[Reaction::Accepts]).await?;
    let pushes = receiver.wait_for(2).await?;
    ensure!(pushes[1].at - pushes[0].at >= Duration::from_secs(29), "it was not given the time to exit");
    pod.event(suite, "SecretIdDeliveredAgain").await.map(drop)
}

async fn an_answer_of_1_gib_is_cut_off(suite: &Suite) -> Result<()> {
    let (namespace, controller) = Controller::in_new_namespace(suite, "floods").await?;
    let (pod, receiver) =
        Pod::running(suite, &namespace, "floods", &[Reaction::SendsOneGib, Reaction::Accepts]).await?;
    let pushes = receiver.wait_for(2).await?;
    // The controller cut the connection long before the end of the body.
    ensure!(pushes[1].at - pushes[0].at < Duration::from_secs(20));

    pod.event(suite, "SecretIdDelivered").await?;
    suite.wait_for_secret_ids(&pod.role, 1).await?;

    let peak = controller.metric("process_resident_memory_bytes").await?;
    ensure!(peak < 200e6, "the controller holds {peak} bytes");
    Ok(())
}

async fn a_failed_handshake_uses_no_secret_id(suite: &Suite) -> Result<()> {
    let (namespace, controller) = Controller::in_new_namespace(suite, "deaf").await?;
    let mut pods = Vec::new();
    for (name, reaction) in
        [("plain", Some(Reaction::PlainHttp)), ("mute", Some(Reaction::NoHandshake)), ("absent", None)]
    {
        let pod = Pod::pending(suite, &namespace, name).await?;
        let receiver = match reaction {
            Some(reaction) => Some(Receiver::start(pod.ip, &[reaction]).await?),
            None => None,
        };

        pod.run(suite).await?;
        pods.push((pod, receiver));
    }

    for (pod, _) in &pods {
        let note = pod.event(suite, "InitContainerUnreachable").await?;
        ensure!(note.contains(&pod.ip.to_string()) && note.contains("50000"), "{note}");
        ensure!(suite.secret_ids(&pod.role).await?.is_empty(), "{}: a secret_id was made", pod.fake.name);
    }

    // Nor was any issued and then revoked.
    let metrics = controller.local.metrics().await?;
    ensure!(!metrics.contains("kubernetesvault_vault_secret_id_requests_total{"), "Vault was asked:\n{metrics}");

    // It is served once it listens.
    let (pod, receiver) = &mut pods[2];
    *receiver = Some(Receiver::start(pod.ip, &[Reaction::Accepts]).await?);
    pod.event(suite, "SecretIdDelivered").await?;
    Ok(())
}
