//! Rolling updates while new pods keep coming: no pod waits long, and none is served twice.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use futures::TryFutureExt as _;
use k8s_openapi::jiff::Timestamp;
use serde_json::Value;
use support::installation::cluster::Cluster;
use support::installation::controller::{persistent_set, stateful_set, surging_deployment};
use support::installation::replicas::Replicas;
use support::installation::setup::{Plan, Setup};
use support::installation::workload::{INIT, Workload};

use crate::helpers::ensured;

/// Between two new pods. All replicas are replaced within three seconds.
const TRICKLE: Duration = Duration::from_millis(300);
/// The same with real containers.
const TRICKLE_KUBELETS: Duration = Duration::from_secs(1);
/// From an init container's start to its end. With all cases running, a change of leader takes a second; container
/// times are whole seconds.
const LONGEST_WAIT: Duration = Duration::from_secs(8);
/// The same with real containers, which take seconds to start on two cores.
const LONGEST_WAIT_KUBELETS: Duration = Duration::from_secs(15);

testbed::cases! {
    #[slow] Node: a_rolling_update_does_not_delay_pods,
    #[slow] Testbed: a_rolling_update_with_volumes_keeps_all_voters,
    #[slow] Node: a_surging_deployment_does_not_delay_pods,
}

async fn a_rolling_update_does_not_delay_pods(cluster: Arc<Cluster>) -> Result<()> {
    let replicas = up(&cluster, "rollout", stateful_set()?).await?;
    replicas.storage_is_bound(true).await?;
    update(&replicas, "StatefulSet").await
}

/// Each replica returns at another address as the same member, and is ready at once. Then the next one stops.
async fn a_rolling_update_with_volumes_keeps_all_voters(cluster: Arc<Cluster>) -> Result<()> {
    let replicas = up(&cluster, "rollout-lasting", persistent_set("/var/lib/rollout")?).await?;
    replicas.storage_is_bound(false).await?;

    let was = replicas.nodes().await?;
    update(&replicas, "StatefulSet").await?;

    let now = replicas.nodes().await?;
    ensure!(now == was, "storage was lost: {was:?} became {now:?}");
    Ok(())
}

async fn a_surging_deployment_does_not_delay_pods(cluster: Arc<Cluster>) -> Result<()> {
    update(&up(&cluster, "surge", surging_deployment()?).await?, "Deployment").await
}

async fn up(cluster: &Arc<Cluster>, name: &'static str, replicas: Value) -> Result<Replicas> {
    let replicas = Replicas::up(cluster, Plan { replicas: Some(vec![replicas]), ..Plan::new(name) }).await?;
    replicas.settled(3).await?;

    // A rollout replaces all unready pods at once, and would then be no rolling update.
    replicas.ready().await?;
    Ok(replicas)
}

async fn update(replicas: &Replicas, kind: &str) -> Result<()> {
    let cluster = &replicas.setup.cluster;
    let done = AtomicBool::new(false);
    let rolled = async {
        let rolled = replicas.roll(kind).and_then(|()| replicas.settled(3)).await;
        done.store(true, Ordering::Relaxed);
        rolled
    };
    let (rolled, pods) = tokio::join!(rolled, trickle(&replicas.setup, &done));
    rolled?;

    let pods = pods?;
    ensure!(pods.len() > 3, "only {} pods came meanwhile", pods.len());

    let mut longest = Duration::ZERO;
    for pod in &pods {
        replicas.with_logs(pod.served_once().await).await?;
        longest = longest.max(waited(cluster, pod).await?);
    }

    replicas.settled(3).await?;
    replicas.served_once(pods.len()).await?;
    eprintln!("{kind}: {} pods meanwhile, none waited longer than {} s", pods.len(), longest.as_secs());

    let limit = if cluster.has_log_files() { LONGEST_WAIT } else { LONGEST_WAIT_KUBELETS };
    let bounded = ensured(longest <= limit, format!("a pod waited for {longest:?}"));
    replicas.with_logs(bounded).await
}

async fn trickle<'a>(setup: &'a Setup, done: &AtomicBool) -> Result<Vec<Workload<'a>>> {
    let pause = if setup.cluster.has_log_files() { TRICKLE } else { TRICKLE_KUBELETS };
    let mut pods = Vec::new();
    while !done.load(Ordering::Relaxed) {
        pods.push(setup.pod(&format!("web-{}", pods.len())).create().await?);
        tokio::time::sleep(pause).await;
    }

    Ok(pods)
}

async fn waited(cluster: &Cluster, pod: &Workload<'_>) -> Result<Duration> {
    let object = serde_json::to_value(cluster.pods(&pod.namespace).get(&pod.name).await?)?;
    let statuses = object["status"]["initContainerStatuses"].as_array().context("no init container")?;
    let end = statuses.iter().find(|status| status["name"] == INIT).context("no init container")?;
    let time = |key: &str| -> Result<Timestamp> {
        let text = end["state"]["terminated"][key].as_str().context("it has not ended")?;
        Ok(text.parse()?)
    };
    Ok(time("finishedAt")?.duration_since(time("startedAt")?).unsigned_abs())
}
