//! Each complete answer of an init container: the Events on the pod, and the secret_ids left in Vault.

use std::time::Duration;

use anyhow::{Result, ensure};
use reqwest::Method;
use serde_json::json;
use support::simulated_init_container::Reaction;
use testbed::ControllerPolicy;

use crate::helpers::controller::{Controller, Settings};
use crate::helpers::pods::{Pod, namespace};
use crate::helpers::suite::{LIMIT, Suite};

testbed::cases! {
    Shared: an_accepted_push_uses_one_secret_id,
    Shared: final_refusals_leave_no_secret_id,
    Shared: a_410_settles_the_pod_as_served,
    Shared: a_retry_gets_a_new_secret_id,
    Shared: a_busy_receiver_gets_the_same_attempt_again,
    Shared: a_used_wrapping_token_is_a_security_event,
    Shared: without_destroy_right_refused_ones_are_unwrapped,
}

async fn an_accepted_push_uses_one_secret_id(suite: &Suite) -> Result<()> {
    let (namespace, controller) = Controller::in_new_namespace(suite, "taken").await?;
    let (pod, receiver) = Pod::running(suite, &namespace, "taken", &[Reaction::Accepts]).await?;
    let push = &receiver.wait_for(1).await?[0];
    let note = pod.event(suite, "SecretIdDelivered").await?;
    ensure!(note.contains(push.attempt()), "{note}");

    let message = &push.message;
    ensure!(message["podName"] == "taken" && message["podNamespace"] == namespace.as_str(), "{message}");
    ensure!(suite.secret_ids(&pod.role).await?.len() == 1);

    let log = controller.log();
    let token = message["token"].as_str().unwrap_or("no token in the push");
    ensure!(!log.contains(token) && !log.contains("hvs."), "a token was logged");
    Ok(())
}

async fn final_refusals_leave_no_secret_id(suite: &Suite) -> Result<()> {
    let (namespace, _controller) = Controller::in_new_namespace(suite, "final").await?;
    let statuses = [201, 204, 299, 302, 400, 404, 405, 412, 418];
    let mut served = Vec::new();
    for status in statuses {
        let pod = Pod::pending(suite, &namespace, &format!("final-{status}")).await?;
        let head = if status == 302 { "location: https://10.99.0.1/\r\n" } else { "" };
        let body = if status == 204 { "" } else { "no" };
        let receiver = pod.run_with(suite, &[Reaction::Answers(status, head, body)]).await?;
        served.push((status, pod, receiver));
    }

    for (status, pod, receiver) in &served {
        let note = pod.event(suite, "PushRefused").await?;
        ensure!(note.contains(&status.to_string()), "{note}");
        suite.wait_for_secret_ids(&pod.role, 0).await?;
        ensure!(receiver.pushes().len() == 1, "{status}: pushed {} times", receiver.pushes().len());
    }

    Ok(())
}

async fn a_410_settles_the_pod_as_served(suite: &Suite) -> Result<()> {
    let (namespace, _controller) = Controller::in_new_namespace(suite, "done").await?;
    let (pod, receiver) = Pod::running(suite, &namespace, "done", &[Reaction::Answers(410, "", "")]).await?;
    pod.event(suite, "SecretIdDeliveredEarlier").await?;
    suite.wait_for_secret_ids(&pod.role, 0).await?;
    ensure!(receiver.pushes().len() == 1);
    Ok(())
}

async fn a_retry_gets_a_new_secret_id(suite: &Suite) -> Result<()> {
    let (namespace, _controller) = Controller::in_new_namespace(suite, "again").await?;
    let mut served = Vec::new();
    for (status, head) in [(500, ""), (503, "retry-after: 3\r\n"), (599, ""), (422, ""), (421, "")] {
        let pod = Pod::pending(suite, &namespace, &format!("again-{status}")).await?;
        let script = [Reaction::Answers(status, head, "expired: or so"), Reaction::Accepts];
        let receiver = pod.run_with(suite, &script).await?;
        served.push((status, pod, receiver));
    }

    for (status, pod, receiver) in &served {
        let pushes = receiver.wait_for(2).await?;
        pod.event(suite, "SecretIdDelivered").await?;
        ensure!(pushes[0].attempt() != pushes[1].attempt(), "{status}: the same attempt again");
        ensure!(pushes[0].message["token"] != pushes[1].message["token"], "{status}: the same token again");

        let pause = pushes[1].at - pushes[0].at;
        ensure!(pause >= Duration::from_millis(450), "{status}: again after {pause:?}");

        if *status == 503 {
            ensure!(pause >= Duration::from_secs(3), "Retry-After was not honoured: {pause:?}");
        }
        if *status != 421 {
            ensure!(pod.event(suite, "SecretIdRetrying").await?.contains(&status.to_string()));
        }

        // The refused secret_id is revoked, the accepted one stays.
        suite.wait_for_secret_ids(&pod.role, 1).await?;
    }

    Ok(())
}

async fn a_busy_receiver_gets_the_same_attempt_again(suite: &Suite) -> Result<()> {
    let (namespace, _controller) = Controller::in_new_namespace(suite, "busy").await?;
    let pod = Pod::pending(suite, &namespace, "busy").await?;
    let busy = Reaction::Answers(409, "", "");
    let receiver = pod.run_with(suite, &[busy.clone(), busy, Reaction::Accepts]).await?;
    let pushes = receiver.wait_for(3).await?;

    pod.event(suite, "SecretIdDelivered").await?;
    ensure!(pushes.iter().all(|push| push.message == pushes[0].message), "another attempt");
    ensure!(suite.secret_ids(&pod.role).await?.len() == 1);
    Ok(())
}

// Another client may have unwrapped the token.
async fn a_used_wrapping_token_is_a_security_event(suite: &Suite) -> Result<()> {
    let (namespace, controller) = Controller::in_new_namespace(suite, "used").await?;
    let pod = Pod::pending(suite, &namespace, "used").await?;
    let used = Reaction::Answers(422, "", "used: Vault does not know the wrapping token");
    let receiver = pod.run_with(suite, &[used, Reaction::Accepts]).await?;

    let note = pod.event(suite, "WrappingTokenUsedByAnother").await?;
    ensure!(note.contains("SECURITY") && note.contains("audit log"), "{note}");

    receiver.wait_for(2).await?;
    suite.wait_for_secret_ids(&pod.role, 1).await?;
    ensure!(controller.log().contains("SECURITY"));
    Ok(())
}

async fn without_destroy_right_refused_ones_are_unwrapped(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "reference").await?;
    let settings = Settings { policy: ControllerPolicy::Minimal, ..Settings::default() };
    let _controller = Controller::start_with(suite, &namespace, settings).await?;

    let (pod, receiver) = Pod::running(suite, &namespace, "reference", &[Reaction::Answers(400, "", "no")]).await?;
    pod.event(suite, "PushRefused").await?;

    let token = receiver.pushes()[0].message["token"].as_str().unwrap_or_default().to_owned();
    let gone = || async {
        let body = json!({"token": token});
        let lookup = suite.vault()?.call(Method::POST, "sys/wrapping/lookup", None, Some(&body)).await;
        Ok(lookup.is_err().then_some(()))
    };
    testbed::poll_until("the end of the wrapping token", LIMIT, gone).await
}
