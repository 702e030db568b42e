//! The controller's rate limits are kept, visible and fair.

use std::time::Duration;

use anyhow::{Result, ensure};
use support::simulated_init_container::{Reaction, Receiver};
use testbed::fake_pods::FakePod;
use testbed::poll_until;

use crate::helpers::controller::{Controller, Settings};
use crate::helpers::pods::{Pod, namespace};
use crate::helpers::suite::{LIMIT, Suite};

testbed::cases! {
    Shared: a_rate_limit_shows_in_metrics_and_events,
    Shared: a_busy_namespace_does_not_delay_another,
    Shared: no_more_claims_at_the_in_flight_limit,
}

/// Pods of one role that accept their push.
async fn crowd(suite: &Suite, namespace: &str, role: &str, pods: usize) -> Result<Vec<(Pod, Receiver)>> {
    let mut crowd = Vec::new();
    for n in 0..pods {
        let pod = Pod::of(suite, FakePod::asking_for(namespace, &format!("crowd-{n}"), role), role).await?;
        let receiver = pod.run_with(suite, &[Reaction::Accepts]).await?;
        crowd.push((pod, receiver));
    }

    Ok(crowd)
}

fn served(crowd: &[(Pod, Receiver)]) -> usize {
    crowd.iter().filter(|(_, receiver)| !receiver.pushes().is_empty()).count()
}

async fn wait_for_served(crowd: &[(Pod, Receiver)], count: usize) -> Result<()> {
    let what = format!("{count} served pods");
    poll_until(&what, LIMIT, || async { Ok((served(crowd) >= count).then_some(())) }).await
}

fn with_limits(lines: &str) -> Settings {
    Settings { sections: format!("limits: {{{lines}}}\n"), ..Settings::default() }
}

// Ten at once, then one every ten seconds.
async fn a_rate_limit_shows_in_metrics_and_events(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "limited").await?;
    let role = suite.approle("limited").await?;
    let controller = Controller::start_with(suite, &namespace, with_limits("perRolePerSecond: 0.1")).await?;

    let crowd = crowd(suite, &namespace, &role, 3).await?;
    wait_for_served(&crowd, 1).await?;

    let waiting = crowd.iter().find(|(_, receiver)| receiver.pushes().is_empty());
    let Some((waiting, _)) = waiting else { anyhow::bail!("all were served at once") };
    let note = waiting.event(suite, "SecretIdDelayed").await?;
    ensure!(note.contains("limits.perRolePerSecond"), "{note}");
    ensure!(controller.metric("kubernetesvault_limited_total{limit=\"role\"}").await? == 2.0);
    ensure!(controller.metric("kubernetesvault_limited_total{limit=\"vault\"}").await? == 0.0);

    let (pushed, issued) = (served(&crowd), suite.secret_ids(&role).await?.len());
    ensure!(issued <= pushed + 1, "{issued} secret_ids for {pushed} pushes");

    let claims = controller.metric("kubernetesvault_ledger_entries").await?;
    ensure!(claims <= issued as f64 + 1.0, "{claims} entries in the ledger for {issued} secret_ids");

    wait_for_served(&crowd, 3).await?;
    ensure!(suite.secret_ids(&role).await?.len() == 3, "one secret_id a pod");
    Ok(())
}

// The queue is fair between namespaces, whichever limit applies.
async fn a_busy_namespace_does_not_delay_another(suite: &Suite) -> Result<()> {
    let stem = suite.name("fair");
    let (many, few) =
        (namespace(suite, &format!("{stem}-many")).await?, namespace(suite, &format!("{stem}-few")).await?);
    let role = suite.approle("fair").await?;
    let settings = with_limits("vaultRequestsPerSecond: 0.5");
    let controller = Controller::start_with(suite, &format!("~^{stem}-"), settings).await?;

    // Five at once, then one every two seconds: the last pod is served after a minute.
    let crowd = crowd(suite, &many, &role, 30).await?;
    let limited = || async {
        let limited = controller.metric("kubernetesvault_limited_total{limit=\"vault\"}").await?;
        Ok((limited >= 5.0).then_some(()))
    };
    poll_until("some that wait", LIMIT, limited).await?;

    let only = Pod::of(suite, FakePod::asking_for(&few, "only", &role), &role).await?;
    let receiver = Receiver::start(only.ip, &[Reaction::Accepts]).await?;
    let before = served(&crowd);
    only.run(suite).await?;
    receiver.wait_for(1).await?;

    let passed_over = served(&crowd) - before;
    // Its own turn, one pod of the large namespace, and those served before the watch showed it.
    ensure!(passed_over <= 4, "{passed_over} of the crowd were served before it");
    ensure!(served(&crowd) < 25, "there was no crowd any more");
    Ok(())
}

async fn no_more_claims_at_the_in_flight_limit(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "flights").await?;
    let controller = Controller::start_with(suite, &namespace, with_limits("inFlight: 1")).await?;

    let (slow, hangs) =
        Pod::running(suite, &namespace, "slow", &[Reaction::AcceptsAfter(Duration::from_secs(12))]).await?;
    hangs.wait_for(1).await?;

    let (next, receiver) = Pod::running(suite, &namespace, "next", &[Reaction::Accepts]).await?;
    let note = next.event(suite, "SecretIdDelayed").await?;
    ensure!(note.contains("limits.inFlight"), "{note}");
    ensure!(controller.metric("kubernetesvault_limited_total{limit=\"in_flight\"}").await? == 1.0);
    ensure!(suite.secret_ids(&next.role).await?.is_empty() && receiver.pushes().is_empty());

    receiver.wait_for(1).await?;
    slow.event(suite, "SecretIdDelivered").await?;
    next.event(suite, "SecretIdDelivered").await.map(drop)
}
