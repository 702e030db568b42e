//! The pod watch with the real API server.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use delivery::ports::{PodEvent, PodFeed as _};
use domain::pod::{ContainerState, Decision, Phase, Pod as Seen, Target, decide};
use futures::StreamExt as _;
use futures::stream::BoxStream;
use k8s_openapi::api::core::v1::Pod as ApiPod;
use kube::Api;
use kube::api::{Patch, PatchParams};
use kubernetes::watch::{Feed, NamespaceFilter};
use serde_json::json;
use testbed::fake_pods::{self, FakePod};
use testbed::poll_until;
use tokio::time::timeout;

use crate::helpers::accounts::{limited, watcher_only};
use crate::helpers::pods::{Pod, create, namespace};
use crate::helpers::suite::{LIMIT, Suite};

testbed::cases! {
    Shared: the_watch_shows_a_pods_whole_start,
    Shared: running_pods_are_not_listed,
    Shared: running_pods_that_initialise_again_are_listed,
    Shared: one_namespace_needs_a_role_only,
    Shared: a_missing_watch_right_is_reported,
    Shared: a_pod_is_read_by_name_in_any_phase,
    Shared: a_cluster_wide_watch_skips_other_namespaces,
    Shared: hundreds_of_pods_come_in_one_complete_list,
    Exclusive: a_restart_of_the_api_server_loses_nothing,
}

struct Watch {
    feed: Feed,
    events: BoxStream<'static, PodEvent>,
}

impl Watch {
    fn start(client: kube::Client, filter: NamespaceFilter) -> Self {
        let feed = Feed::new(client, filter);
        let events = feed.events();
        Self { feed, events }
    }

    fn of(suite: &Suite, namespace: &str) -> Self {
        Self::start(suite.bed.client(), NamespaceFilter::One(namespace.into()))
    }

    async fn next(&mut self) -> Result<PodEvent> {
        timeout(LIMIT, self.events.next()).await.context("the watch is silent")?.context("the watch has ended")
    }

    /// The names in the first complete list.
    async fn list(&mut self) -> Result<Vec<String>> {
        let mut names = Vec::new();
        loop {
            match self.next().await? {
                PodEvent::Synced => return Ok(names),
                PodEvent::Applied(pod) => names.push(pod.reference.name.to_string()),
                PodEvent::Restarted => names.clear(),
                PodEvent::Removed(pod) => bail!("{} left amid a list", pod.reference),
            }
        }
    }

    async fn seen(&mut self) -> Result<Seen> {
        match self.next().await? {
            PodEvent::Applied(pod) => Ok(Arc::unwrap_or_clone(pod)),
            other => bail!("not seen: {other:?}"),
        }
    }
}

fn state(pod: &Seen) -> Option<&ContainerState> {
    match pod.role_request.as_ref().map(|role_request| &role_request.target) {
        Some(Target::Init { status, .. }) => Some(&status.state),
        _ => None,
    }
}

async fn the_watch_shows_a_pods_whole_start(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "trace").await?;
    let mut watch = Watch::of(suite, &namespace);
    ensure!(watch.list().await?.is_empty());
    let pod = Pod::pending(suite, &namespace, "trace").await?;

    let pending = watch.seen().await?;
    ensure!(decide(&pending) == Decision::Wait && pending.ips.is_empty(), "{pending:?}");
    ensure!(&*pending.node == fake_pods::NODE && &*pending.service_account == "default", "{pending:?}");

    pod.run(suite).await?;
    let running = watch.seen().await?;
    // The container ID and the address arrive in one update.
    ensure!(running.ips == [pod.ip], "{running:?}");
    let Decision::Deliver(candidate) = decide(&running) else { bail!("no candidate: {running:?}") };
    ensure!(candidate.container_id.as_str() == pod.id && candidate.running_since.is_some());

    pod.exit(suite, 0, "attempt=abc").await?;
    let ended = watch.seen().await?;
    let Some(ContainerState::Terminated(end)) = state(&ended) else { bail!("not ended: {ended:?}") };
    ensure!(end.exit_code == 0 && end.message.as_deref() == Some("attempt=abc"), "{end:?}");

    pod.run_application(suite).await?;
    match watch.next().await? {
        PodEvent::Removed(left) => {
            ensure!(left.reference == ended.reference && left.phase == Phase::Running, "{left:?}");
        }
        other => bail!("{other:?}"),
    }
    Ok(())
}

async fn running_pods_are_not_listed(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "busy").await?;
    let running = Pod::pending(suite, &namespace, "running").await?;
    running.run_application(suite).await?;
    Pod::pending(suite, &namespace, "waiting").await?;

    let mut watch = Watch::of(suite, &namespace);
    ensure!(watch.list().await? == ["waiting"]);

    // A running pod's update only says that it is not starting.
    fake_pods::set_running(&suite.bed.client(), &running.fake, suite.address(), &running.id).await?;
    ensure!(matches!(watch.next().await?, PodEvent::Removed(pod) if &*pod.reference.name == "running"));

    Pod::pending(suite, &namespace, "new").await?;
    ensure!(&*watch.seen().await?.reference.name == "new");
    Ok(())
}

// Kubelets 1.28 to 1.31 report pods like this after a node restart. With `Initialized`, the column Status shows how
// the application ended, and nothing of the init container.
async fn running_pods_that_initialise_again_are_listed(suite: &Suite) -> Result<()> {
    let client = suite.bed.client();
    for initialized in ["False", "True"] {
        let namespace = namespace(suite, "again").await?;
        let done = Pod::pending(suite, &namespace, "done").await?;
        done.run_application(suite).await?;
        Pod::pending(suite, &namespace, "again").await?.run(suite).await?;

        let app = json!({"name": "app", "image": "simulated", "imageID": "", "ready": false, "restartCount": 0,
                         "state": {"terminated": {"exitCode": 255, "reason": "Unknown"}}});
        let conditions = json!([{"type": "Initialized", "status": initialized}]);
        let status = json!({"status": {"phase": "Running", "conditions": conditions, "containerStatuses": [app]}});
        let pods: Api<ApiPod> = Api::namespaced(client.clone(), &namespace);
        pods.patch_status("again", &PatchParams::default(), &Patch::Merge(status)).await?;
        ensure!(Watch::of(suite, &namespace).list().await? == ["again"], "with Initialized={initialized}");
    }

    Ok(())
}

async fn one_namespace_needs_a_role_only(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "role").await?;
    let client = watcher_only(suite, &namespace).await?;
    let mut watch = Watch::start(client, NamespaceFilter::One(namespace.as_str().into()));
    ensure!(watch.list().await?.is_empty());

    Pod::pending(suite, &namespace, "mine").await?;
    ensure!(&*watch.seen().await?.reference.name == "mine");

    let read = watch.feed.read(&namespace, "mine").await?;
    ensure!(read.is_some(), "it cannot be read by name");
    Ok(())
}

async fn a_missing_watch_right_is_reported(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "forbidden").await?;
    let client = limited(suite, &namespace, json!([])).await?;
    let mut watch = Watch::start(client, NamespaceFilter::One(namespace.as_str().into()));
    let health = watch.feed.health();
    let error = tokio::select! {
        event = watch.events.next() => bail!("a forbidden watch sent {event:?}"),
        error = poll_until("a refusal", LIMIT, || async { Ok(health.last_error()) }) => error?,
    };

    ensure!(!health.fresh() && error.contains("forbidden"), "{error}");
    Ok(())
}

async fn a_pod_is_read_by_name_in_any_phase(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "read").await?;
    let pod = Pod::pending(suite, &namespace, "read").await?;
    create(suite, &FakePod::plain(&namespace, "read-too")).await?;

    let feed = Feed::new(suite.bed.client(), NamespaceFilter::One(namespace.as_str().into()));
    let read = feed.read(&namespace, "read").await?.context("not found")?;
    ensure!(read.phase == Phase::Pending && &*read.reference.name == "read", "{read:?}");

    pod.run_application(suite).await?;
    let read = feed.read(&namespace, "read").await?.context("not found")?;
    ensure!(read.phase == Phase::Running, "{read:?}");

    let Some(ContainerState::Terminated(end)) = state(&read) else { bail!("{read:?}") };
    ensure!(end.id.as_ref().is_some_and(|id| id.as_str() == pod.id));

    fake_pods::delete(&suite.bed.client(), &pod.fake).await?;
    ensure!(feed.read(&namespace, "read").await?.is_none());
    Ok(())
}

async fn a_cluster_wide_watch_skips_other_namespaces(suite: &Suite) -> Result<()> {
    let (watched, other) = (namespace(suite, "wide-watched").await?, namespace(suite, "wide-other").await?);
    let mine: Arc<str> = watched.as_str().into();
    let filter = NamespaceFilter::Matching(Arc::new(move |namespace| *namespace == *mine));
    let mut watch = Watch::start(suite.bed.client(), filter);
    ensure!(watch.list().await?.is_empty(), "pods of other namespaces are in the list");

    create(suite, &FakePod::plain(&other, "other")).await?;
    create(suite, &FakePod::plain(&watched, "watched")).await?;
    ensure!(&*watch.seen().await?.reference.namespace == watched.as_str());
    Ok(())
}

async fn hundreds_of_pods_come_in_one_complete_list(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "many").await?;
    create(suite, &FakePod::plain(&namespace, "many-000")).await?;

    let pods: Vec<FakePod> = (1..250).map(|n| FakePod::plain(&namespace, &format!("many-{n:03}"))).collect();
    let client = suite.bed.client();
    fake_pods::for_all(&pods, |_, pod| fake_pods::create_pending(&client, pod)).await?;

    let mut names = Watch::of(suite, &namespace).list().await?;
    names.sort();
    names.dedup();
    ensure!(names.len() == 250, "{} pods", names.len());
    Ok(())
}

async fn a_restart_of_the_api_server_loses_nothing(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "outage").await?;
    let pods = [Pod::pending(suite, &namespace, "stays").await?, Pod::pending(suite, &namespace, "goes").await?];

    let mut watch = Watch::of(suite, &namespace);
    ensure!(watch.list().await?.len() == 2);

    let health = watch.feed.health();
    let plane = suite.bed.control_plane();

    // Writes elsewhere raise the revision: the watch's revision is then too old for the new server.
    for index in 0..5 {
        create(suite, &FakePod::plain("default", &suite.name(&format!("elsewhere-{index}")))).await?;
    }

    plane.kill_api_server().await;
    let silent = timeout(Duration::from_secs(1), watch.events.next()).await;
    plane.start_api_server().await?;
    ensure!(silent.is_err(), "an outage caused {silent:?}");

    // Nor is anything lost while the watch is not polled.
    pods[0].run(suite).await?;
    fake_pods::delete(&suite.bed.client(), &pods[1].fake).await?;

    let ip: IpAddr = pods[0].ip;
    let (mut ran, mut gone, mut relisted) = (false, false, false);
    while !(ran && gone && relisted) {
        match watch.next().await? {
            PodEvent::Applied(pod) => ran |= &*pod.reference.name == "stays" && pod.ips == [ip],
            PodEvent::Removed(pod) => gone |= &*pod.reference.name == "goes",
            // A new list: pods that it lacks are gone.
            PodEvent::Restarted => (gone, relisted) = (true, true),
            PodEvent::Synced => {}
        }
    }

    ensure!(health.counts().undecodable == 0);
    Ok(())
}
