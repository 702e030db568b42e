//! While a server is away, pods wait and get an Event; they are served once it is back.

use anyhow::{Result, ensure};
use support::simulated_init_container::{Reaction, Receiver};

use crate::helpers::commands::{Checked, SEALED, found};
use crate::helpers::controller::Controller;
use crate::helpers::fault_proxy::{Fault, FaultProxy};
use crate::helpers::pods::{Pod, namespace};
use crate::helpers::suite::Suite;

testbed::cases! {
    Shared: pods_wait_while_vault_limits_the_rate,
    Shared: check_reports_that_the_controller_cannot_use_vault,
    Shared: a_lost_vault_answer_leaves_one_secret_id_to_expire,
    Shared: a_redirect_to_another_host_is_an_event,
    Exclusive: pods_that_start_during_an_api_outage_are_served,
}

/// The most log lines about an API server that was away for a few seconds.
const LOG_LINES: usize = 100;

struct Setup {
    proxy: FaultProxy,
    controller: Controller,
    pod: Pod,
    receiver: Receiver,
}

/// A controller behind a fault proxy, and a pod whose init container has not started.
async fn setup(suite: &Suite, stem: &str) -> Result<Setup> {
    let namespace = namespace(suite, stem).await?;
    let proxy = FaultProxy::start(suite).await?;
    let controller = Controller::start_with(suite, &namespace, proxy.settings()).await?;
    let pod = Pod::pending(suite, &namespace, stem).await?;
    let receiver = Receiver::start(pod.ip, &[Reaction::Accepts]).await?;
    Ok(Setup { proxy, controller, pod, receiver })
}

/// The controller reaches a sealed node, and `check` one that works.
async fn check_reports_that_the_controller_cannot_use_vault(suite: &Suite) -> Result<()> {
    let setup = setup(suite, "sealed-node").await?;
    setup.proxy.inject("/v1/", Fault::Answer(503, Vec::new(), SEALED), usize::MAX);
    setup.pod.run(suite).await?;
    setup.pod.event(suite, "VaultUnavailable").await?;

    let checked = Checked::watching(suite, "default").await?;
    let config = std::fs::read_to_string(&setup.controller.config)?;
    std::fs::write(&checked.config, config.replace(&setup.proxy.url(), &suite.vault()?.plain_address()))?;
    found(&checked.run().await?, 1, "error", &["the running controller cannot use Vault: Vault is sealed"])
}

async fn pods_wait_while_vault_limits_the_rate(suite: &Suite) -> Result<()> {
    let setup = setup(suite, "limited").await?;
    setup.proxy.inject("/secret-id", Fault::Answer(429, vec![("retry-after", "2".into())], "{}"), 2);
    setup.pod.run(suite).await?;

    let note = setup.pod.event(suite, "VaultUnavailable").await?;
    ensure!(note.contains("limits the rate"), "{note}");

    setup.receiver.wait_for(1).await?;
    ensure!(setup.proxy.seen("/secret-id").len() == 3, "asked {} times", setup.proxy.seen("/secret-id").len());
    ensure!(suite.secret_ids(&setup.pod.role).await?.len() == 1);
    Ok(())
}

async fn a_lost_vault_answer_leaves_one_secret_id_to_expire(suite: &Suite) -> Result<()> {
    let setup = setup(suite, "lost-answer").await?;
    setup.proxy.inject("/secret-id", Fault::LoseAnswer, 1);
    setup.pod.run(suite).await?;
    setup.receiver.wait_for(1).await?;
    setup.pod.event(suite, "SecretIdDelivered").await?;
    ensure!(suite.secret_ids(&setup.pod.role).await?.len() == 2);

    let metrics = setup.controller.local.metrics().await?;
    ensure!(metrics.lines().any(|l| l.contains("answer_lost") && l.ends_with(" 1")), "{metrics}");
    Ok(())
}

async fn a_redirect_to_another_host_is_an_event(suite: &Suite) -> Result<()> {
    let setup = setup(suite, "redirect").await?;
    let other = FaultProxy::start(suite).await?;
    let to = format!("{}/v1/auth/approle/role/{}/secret-id", other.url(), setup.pod.role);
    setup.proxy.inject("/secret-id", Fault::Answer(307, vec![("location", to)], ""), 2);
    setup.pod.run(suite).await?;

    let note = setup.pod.event(suite, "VaultUnavailable").await?;
    ensure!(note.contains("redirects to another host") && note.contains(&other.url()), "{note}");

    setup.receiver.wait_for(1).await?;
    ensure!(other.seen("").is_empty(), "the other host was asked");
    Ok(())
}

async fn pods_that_start_during_an_api_outage_are_served(suite: &Suite) -> Result<()> {
    let (namespace, controller) = Controller::in_new_namespace(suite, "restart").await?;
    // An open attempt whose pod is deleted before the watch is back.
    let gone = Pod::pending(suite, &namespace, "gone").await?;
    let third = Receiver::start_for_one(gone.ip, Reaction::Closes).await?;
    gone.run(suite).await?;
    third.wait_for(1).await?;

    // The last attempt before the outage: its retry comes half a second later.
    let (before, first) = Pod::running(suite, &namespace, "before", &[Reaction::Closes, Reaction::Accepts]).await?;
    first.wait_for(1).await?;

    let lines_before = controller.log().lines().count();
    let plane = suite.bed.control_plane();
    plane.kill_api_server().await;

    // A retry needs no API server.
    let during = first.wait_for(2).await;
    plane.start_api_server().await?;
    during?;
    testbed::fake_pods::delete(&suite.bed.client(), &gone.fake).await?;

    let (after, second) = Pod::running(suite, &namespace, "after", &[Reaction::Accepts]).await?;
    second.wait_for(1).await?;
    after.event(suite, "SecretIdDelivered").await?;
    suite.wait_for_secret_ids(&before.role, 1).await?;
    controller.settled(&gone).await?;
    ensure!(suite.secret_ids(&gone.role).await?.len() == 1, "destroyed although it may have been used");
    ensure!(first.pushes().len() == 2, "served again after the restart");
    ensure!(second.pushes().len() == 1, "the new pod was served twice");

    suite.wait_for_secret_ids(&after.role, 1).await?;
    let new_lines = controller.log().lines().count() - lines_before;
    ensure!(new_lines < LOG_LINES, "{new_lines} lines of log about one restart");

    let complaints = controller.log().matches("the watch of pods was interrupted").count();
    ensure!(complaints <= 10, "{complaints} lines about one outage");
    Ok(())
}
