//! The controller with an API server that sends broken answers or denies all optional rights.

use std::time::Duration;

use anyhow::{Result, ensure};
use support::simulated_init_container::{Reaction, Receiver};
use testbed::{ControllerPolicy, poll_until};
use tokio::time::Instant;

use crate::helpers::accounts::watcher_kubeconfig;
use crate::helpers::api_proxy::ApiProxy;
use crate::helpers::controller::{Controller, Settings};
use crate::helpers::pods::{Pod, namespace, undecodable_pod};
use crate::helpers::suite::{LIMIT, Suite};

testbed::cases! {
    Shared: ending_watches_cause_no_busy_loop_and_lose_no_pod,
    Shared: an_undecodable_pod_hides_no_other_pod,
    Shared: the_go_versions_rights_suffice_with_one_warning,
}

async fn ending_watches_cause_no_busy_loop_and_lose_no_pod(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "storm").await?;
    let proxy = ApiProxy::start(suite, None).await?;
    let controller = Controller::start_with(suite, &namespace, proxy.settings()).await?;
    let pod = Pod::pending(suite, &namespace, "storm").await?;
    let receiver = Receiver::start(pod.ip, &[Reaction::Accepts]).await?;
    let before = proxy.watches();
    let began = Instant::now();
    proxy.end_watches(true);

    let ended = || async { Ok((proxy.watches() >= before + 8).then_some(())) };
    poll_until("eight further watches", LIMIT, ended).await?;
    ensure!(began.elapsed() >= Duration::from_secs(2), "eight watches within {:?}", began.elapsed());

    pod.run(suite).await?;
    proxy.end_watches(false);
    receiver.wait_for(1).await?;
    pod.event(suite, "SecretIdDelivered").await?;

    let lines = controller.log().matches("the watch of pods was interrupted").count();
    ensure!((1..=4).contains(&lines), "{lines} lines about one storm");
    ensure!(suite.secret_ids(&pod.role).await?.len() == 1);
    Ok(())
}

async fn an_undecodable_pod_hides_no_other_pod(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "spoilt").await?;
    let proxy = ApiProxy::start(suite, Some((r#""hostNetwork":true"#, r#""hostNetwork":"no""#))).await?;

    // One arrives in the list, one in the watch.
    undecodable_pod(suite, &namespace, "listed").await?;

    let controller = Controller::start_with(suite, &namespace, proxy.settings()).await?;
    undecodable_pod(suite, &namespace, "watched").await?;

    let (pod, receiver) = Pod::running(suite, &namespace, "sound", &[Reaction::Accepts]).await?;
    receiver.wait_for(1).await?;
    pod.event(suite, "SecretIdDelivered").await?;

    let met = controller.metric("kubernetesvault_watch_undecodable_pods_total").await?;
    ensure!(met >= 2.0, "{met} pods were counted");

    let log = controller.log();
    ensure!(
        log.contains("a pod cannot be decoded and is left out") && log.contains("spoilt"),
        "the log does not report the pod"
    );
    Ok(())
}

// The Go version's manifests grant only this: list and watch pods, and create secret_ids.
async fn the_go_versions_rights_suffice_with_one_warning(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "denied").await?;
    let kubeconfig = Some(watcher_kubeconfig(suite, &namespace).await?);
    let settings = Settings { kubeconfig, policy: ControllerPolicy::Minimal, ..Settings::default() };
    let controller = Controller::start_with(suite, &namespace, settings).await?;

    let mut served = Vec::new();
    for index in 0..3 {
        served.push(
            Pod::running(suite, &namespace, &format!("denied-{index}"), &[Reaction::Closes, Reaction::Accepts]).await?,
        );
    }

    for (pod, receiver) in &served {
        receiver.wait_for(2).await?;
        pod.exit(suite, 0, &format!("attempt={}", receiver.pushes()[1].attempt())).await?;
    }

    let taken = || async { Ok((controller.log().matches("INFO delivered").count() == 3).then_some(())) };
    poll_until("three deliveries", LIMIT, taken).await?;
    controller.wait_for_log("events.k8s.io").await?;

    let warnings = controller.log().lines().filter(|line| line.contains("events.k8s.io")).count();
    ensure!(warnings == 1, "{warnings} warnings about Events");
    ensure!(served[0].0.events(suite).await?.is_empty());
    Ok(())
}
