//! A delivery from start to end: second addresses, expiring tokens, and a shutdown during a push.

use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::json;
use support::simulated_init_container::{Reaction, Receiver};
use testbed::poll_until;

use crate::helpers::controller::{Controller, Settings};
use crate::helpers::pods::{Pod, annotations, custom_pod, init_running, namespace};
use crate::helpers::suite::{LIMIT, Suite};

testbed::cases! {
    Shared: a_busy_init_container_gets_a_new_token_in_time,
    Shared: the_controller_finishes_a_push_before_it_stops,
    Shared: the_second_address_is_tried_if_the_first_fails,
    Shared: a_pod_on_its_nodes_network_is_served_and_warned,
    Shared: a_restarted_sidecar_gets_an_event,
}

async fn a_busy_init_container_gets_a_new_token_in_time(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "occupied").await?;
    let settings = Settings { wrapping_ttl: "4s", ..Settings::default() };
    let _controller = Controller::start_with(suite, &namespace, settings).await?;
    let (_, receiver) = Pod::running(suite, &namespace, "occupied", &[Reaction::Answers(409, "", "")]).await?;
    let another = || async {
        let pushes = receiver.pushes();
        let first = pushes.first().map(|push| push.attempt().to_owned());
        Ok(pushes.iter().any(|push| Some(push.attempt()) != first.as_deref()).then_some(pushes))
    };

    let pushes = poll_until("a second attempt", LIMIT, another).await?;
    for push in &pushes {
        let begun = pushes.iter().find(|first| first.attempt() == push.attempt()).map_or(push.at, |first| first.at);
        ensure!(push.at - begun <= Duration::from_secs(3), "a token of 4 s was sent after {:?}", push.at - begun);
    }

    Ok(())
}

async fn the_controller_finishes_a_push_before_it_stops(suite: &Suite) -> Result<()> {
    let (namespace, mut controller) = Controller::in_new_namespace(suite, "stops").await?;
    let (pod, receiver) =
        Pod::running(suite, &namespace, "stops", &[Reaction::AcceptsAfter(Duration::from_secs(3))]).await?;
    receiver.wait_for(1).await?;
    controller.terminate()?;

    let code = controller.exit_code().await?;
    ensure!(code == Some(0), "exit code {code:?}");
    ensure!(controller.log().contains("INFO delivered"), "the answer was not awaited");

    // Its last Events are written too.
    pod.event(suite, "SecretIdDelivered").await?;
    ensure!(receiver.pushes().len() == 1 && suite.secret_ids(&pod.role).await?.len() == 1);
    Ok(())
}

async fn the_second_address_is_tried_if_the_first_fails(suite: &Suite) -> Result<()> {
    let (namespace, _controller) = Controller::in_new_namespace(suite, "dual").await?;
    Pod::pending(suite, &namespace, "first").await?;

    let (role, ip) = (suite.approle("odd").await?, suite.address());
    let annotations = annotations(&role, "init");

    let mut status = init_running(ip, 0);
    status["podIP"] = json!("fd00:dead::1");
    status["podIPs"] = json!([{"ip": "fd00:dead::1"}, {"ip": ip}]);

    let receiver = Receiver::start(ip, &[Reaction::Accepts]).await?;
    let pod = custom_pod(suite, &namespace, "dual", &json!({"/metadata/annotations": annotations}), &status).await?;
    receiver.wait_for(1).await?;
    pod.event(suite, "SecretIdDelivered").await?;
    ensure!(suite.secret_ids(&role).await?.len() == 1);
    Ok(())
}

async fn a_pod_on_its_nodes_network_is_served_and_warned(suite: &Suite) -> Result<()> {
    let (namespace, _controller) = Controller::in_new_namespace(suite, "host").await?;
    Pod::pending(suite, &namespace, "first").await?;

    let (role, ip) = (suite.approle("odd").await?, suite.address());
    let change = json!({"/metadata/annotations": annotations(&role, "init"), "/spec/hostNetwork": true});
    let receiver = Receiver::start(ip, &[Reaction::Accepts]).await?;

    let mut status = init_running(ip, 0);
    status["hostIP"] = json!(ip);
    status["hostIPs"] = json!([{"ip": ip}]);

    let pod = custom_pod(suite, &namespace, "host", &change, &status).await?;
    let note = pod.event(suite, "HostNetworkPod").await?;
    ensure!(note.contains("50000"), "{note}");

    receiver.wait_for(1).await?;
    pod.event(suite, "SecretIdDelivered").await.map(drop)
}

async fn a_restarted_sidecar_gets_an_event(suite: &Suite) -> Result<()> {
    let (namespace, _controller) = Controller::in_new_namespace(suite, "sidecar").await?;
    Pod::pending(suite, &namespace, "first").await?;

    let ip = suite.address();
    let change = json!({"/spec/initContainers/0/restartPolicy": "Always"});
    let receiver = Receiver::start(ip, &[Reaction::Accepts]).await?;
    let pod = custom_pod(suite, &namespace, "sidecar", &change, &init_running(ip, 1)).await?;
    let note = pod.event(suite, "SecretIdNotDelivered").await?;
    ensure!(note.contains("first start only"), "{note}");
    ensure!(receiver.pushes().is_empty());
    Ok(())
}
