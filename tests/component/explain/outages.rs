//! `explain` while watches end, after a 410, and without an API server.

use anyhow::{Context as _, Result};
use support::simulated_init_container::Reaction;
use testbed::fake_pods::FakePod;
use testbed::poll_until;

use crate::helpers::api_proxy::ApiProxy;
use crate::helpers::commands::explained;
use crate::helpers::controller::Controller;
use crate::helpers::pods::{Pod, create, namespace};
use crate::helpers::suite::{LIMIT, Suite};

testbed::cases! {
    Shared: explain_reports_watches_that_keep_ending,
    Exclusive: explain_reports_an_api_server_outage_and_recovers,
}

/// The text about the watch, if it is not up to date.
async fn watch_problem(controller: &Controller, pod: &str) -> Result<Option<String>> {
    let arguments = ["explain", "pod", pod, "--output=json"];
    let json = controller.run(&arguments).await?.json()?;
    let facts = json["facts"].as_array().context("no facts")?;
    let watch = facts.iter().find(|fact| fact["name"] == "watch");
    Ok(watch.and_then(|fact| fact["text"].as_str()).map(str::to_owned))
}

async fn explain_reports_watches_that_keep_ending(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "stormy").await?;
    let proxy = ApiProxy::start(suite, None).await?;
    let controller = Controller::start_with(suite, &namespace, proxy.settings()).await?;
    let pod = Pod::pending(suite, &namespace, "stormy").await?;

    let name = format!("{namespace}/stormy");
    explained(&controller, &name, "initContainerNotStarted", 0, &[]).await?;
    proxy.end_watches(true);
    poll_until("a report that the watch is not up to date", LIMIT, || async {
        Ok(watch_problem(&controller, &name).await?.filter(|text| text.starts_with("not up to date: ")))
    })
    .await?;

    let _receiver = pod.run_with(suite, &[Reaction::Accepts]).await?;
    proxy.end_watches(false);
    explained(&controller, &name, "deliveredStillRuns", 0, &["has its secret_id"]).await?;

    poll_until("a watch that is up to date", LIMIT, || async {
        Ok(watch_problem(&controller, &name).await?.is_none().then_some(()))
    })
    .await
}

async fn explain_reports_an_api_server_outage_and_recovers(suite: &Suite) -> Result<()> {
    let (namespace, controller) = Controller::in_new_namespace(suite, "away").await?;
    let (_, first) = Pod::running(suite, &namespace, "before", &[Reaction::Accepts]).await?;
    first.wait_for(1).await?;

    let [before, after] = ["before", "after"].map(|pod| format!("{namespace}/{pod}"));
    explained(&controller, &before, "deliveredStillRuns", 0, &[]).await?;

    // Writes elsewhere raise the revision. The watch's revision is then too old for the new server, which answers 410.
    for index in 0..5 {
        create(suite, &FakePod::plain("default", &suite.name(&format!("away-{index}")))).await?;
    }

    let plane = suite.bed.control_plane();
    plane.kill_api_server().await;

    let unreadable = explained(&controller, &before, "unreadable", 3, &["cannot be read"]).await;
    plane.start_api_server().await?;
    unreadable?;

    let (_, _second) = Pod::running(suite, &namespace, "after", &[Reaction::Accepts]).await?;
    explained(&controller, &after, "deliveredStillRuns", 0, &["has its secret_id"]).await?;
    explained(&controller, &before, "deliveredStillRuns", 0, &["has its secret_id"]).await
}
