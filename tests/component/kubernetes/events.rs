//! Events on pods, written to the real API server.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use delivery::clock::{Clock, SystemClock};
use delivery::ports::EventRecorder as _;
use domain::announcement::Announcement;
use domain::ids::{AttemptId, PodRef};
use domain::problem::Problem;
use k8s_openapi::api::events::v1::Event;
use kube::Api;
use kube::api::ListParams;
use kubernetes::events::KubeEventRecorder;
use testbed::fake_pods::FakePod;
use testbed::poll_until;
use tokio_util::sync::CancellationToken;

use crate::helpers::accounts::watcher_only;
use crate::helpers::pods::{create, namespace};
use crate::helpers::suite::{LIMIT, Suite, with_own_time};

testbed::cases! {
    Shared: an_event_names_the_pod_and_what_to_do,
    Shared: repeated_events_become_one_series,
    Shared: events_without_permission_are_dropped_and_counted,
}

async fn pod(suite: &Suite, namespace: &str, name: &str) -> Result<PodRef> {
    let made = create(suite, &FakePod::plain(namespace, name)).await?;
    let uid = made.metadata.uid.context("no uid")?;
    Ok(PodRef { namespace: namespace.into(), name: name.into(), uid: uid.as_str().into() })
}

fn recorder(client: kube::Client, stop: &CancellationToken) -> KubeEventRecorder {
    let clock: Arc<dyn Clock> = Arc::new(SystemClock);
    let (recorder, writer) = KubeEventRecorder::new(client, "controller-0", clock);
    tokio::spawn(writer.run(stop.clone()));
    recorder
}

async fn events(client: kube::Client, pod: &PodRef) -> Result<Vec<Event>> {
    let events: Api<Event> = Api::namespaced(client, &pod.namespace);
    Ok(events.list(&ListParams::default()).await?.items)
}

async fn an_event_names_the_pod_and_what_to_do(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "events").await?;
    let pod = pod(suite, &namespace, "told").await?;
    let stop = CancellationToken::new();
    let recorder = recorder(suite.bed.client(), &stop);
    let attempt = AttemptId::from("0badcafe");
    recorder.announce(&pod, Announcement::Delivered { attempt, after: Duration::from_millis(12) });
    recorder.announce(&pod, Announcement::VaultUnavailable(Problem::new("Vault is sealed", "unseal it")));

    let both = || async { Ok(Some(events(suite.bed.client(), &pod).await?).filter(|all| all.len() == 2)) };
    for event in poll_until("two Events", LIMIT, both).await? {
        let regarding = event.regarding.context("it names no object")?;
        ensure!(regarding.uid.as_deref() == Some(pod.uid.as_str()) && regarding.kind.as_deref() == Some("Pod"));
        ensure!(event.reporting_controller.as_deref() == Some("kubernetes-vault"));
        ensure!(event.reporting_instance.as_deref() == Some("controller-0"));

        let (kind, reason, note) = (event.type_, event.reason, event.note.unwrap_or_default());
        match reason.as_deref() {
            Some("SecretIdDelivered") => ensure!(kind.as_deref() == Some("Normal") && note.contains("0badcafe")),
            Some("VaultUnavailable") => ensure!(kind.as_deref() == Some("Warning") && note.contains("unseal it")),
            other => anyhow::bail!("{other:?}"),
        }
    }

    let shown = suite.bed.kubectl(&["describe", "pod", "told", "-n", &namespace]).await?;
    ensure!(shown.contains("SecretIdDelivered") && shown.contains("unseal it"), "{shown}");

    stop.cancel();
    Ok(())
}

/// A series is written at most once a minute.
async fn repeated_events_become_one_series(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "series").await?;
    let pod = pod(suite, &namespace, "again").await?;
    let kubeconfig = suite.bed.kubeconfig();
    let plane = suite.bed.control_plane();
    with_own_time(async || series(plane.client(&kubeconfig).await?, &pod).await)
}

async fn series(client: kube::Client, pod: &PodRef) -> Result<()> {
    let stop = CancellationToken::new();
    let recorder = recorder(client.clone(), &stop);
    let sealed = || Announcement::VaultUnavailable(Problem::new("Vault is sealed", "unseal it"));
    for _ in 0..5 {
        recorder.announce(pod, sealed());
    }

    let counters = recorder.counters();
    // Time may only be moved while no request is open.
    let written = || async { Ok((counters.written() == 1).then_some(())) };
    poll_until("the first Event", LIMIT, written).await?;

    let first = || async { Ok(events(client.clone(), pod).await?.pop()) };
    let first = poll_until("an Event", LIMIT, first).await?;
    ensure!(first.series.is_none(), "a first Event is no series");

    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(61)).await;
    tokio::time::resume();
    recorder.announce(pod, sealed());

    let counted = || async {
        let mut all = events(client.clone(), pod).await?;
        ensure!(all.len() == 1, "{} Events for one cause", all.len());
        Ok(all.pop().and_then(|event| event.series).map(|series| series.count))
    };
    let count = poll_until("a series", LIMIT, counted).await?;
    // The held-back count may be written before the last announcement or after it.
    ensure!((5..=6).contains(&count), "counted {count}");

    stop.cancel();
    Ok(())
}

async fn events_without_permission_are_dropped_and_counted(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "no-events").await?;
    let pod = pod(suite, &namespace, "untold").await?;
    let stop = CancellationToken::new();
    let recorder = recorder(watcher_only(suite, &namespace).await?, &stop);
    let counters = recorder.counters();
    recorder.announce(&pod, Announcement::DeliveredEarlier);

    let failed = || async { Ok((counters.failed() == 1).then_some(())) };
    poll_until("a refused Event", LIMIT, failed).await?;

    for _ in 0..20 {
        recorder.announce(&pod, Announcement::Reopened);
    }

    let dropped = || async { Ok((counters.dropped() == 20).then_some(())) };
    poll_until("dropped Events", LIMIT, dropped).await?;
    ensure!(counters.failed() == 1 && counters.written() == 0, "it was tried again");
    ensure!(events(suite.bed.client(), &pod).await?.is_empty());

    stop.cancel();
    Ok(())
}
