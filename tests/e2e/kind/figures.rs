//! How long a pod takes to run with its token on a real kubelet, and how much of that is our part.

use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::jiff::Timestamp;
use serde_json::{Value, json};
use support::installation::cluster::Cluster;
use support::installation::nodes::{container_id, node_of};
use support::installation::setup::{Plan, Setup};
use support::installation::workload::{APP, INIT};
use support::paths::target_directory;

/// One after another: this measures one pod, not a busy node.
const PODS: usize = 15;
/// The limits are for two idle cores. With other builds beside it the suite still has to pass.
const SLACK: f64 = 3.0;
/// From a pod's creation to its application's start; most of it is the kubelet and the scheduler.
const POD_START_MS: f64 = 3_500.0;
/// From the init container's start to its end. All of it counts, since kubelets report a start at once from Kubernetes
/// 1.36 on.
const INIT_MS: f64 = 100.0;
/// Older kubelets check their containers once a second, so the controller learns of a start up to a second later.
const INIT_BEFORE_1_36_MS: f64 = 1_100.0;

testbed::cases! {
    Kind: a_pod_gets_its_token_within_the_promised_time,
}

async fn a_pod_gets_its_token_within_the_promised_time(cluster: Arc<Cluster>) -> Result<()> {
    let setup = Setup::up(&cluster, Plan::new("figures")).await?;
    setup.controller.ready(&cluster).await?;

    let (mut starts, mut inits) = (Vec::new(), Vec::new());
    for index in 0..PODS {
        let created = Timestamp::now();
        let pod = setup.pod(&format!("web-{index}")).create().await?;
        pod.served_once().await?;

        let (ran, init) = times(&cluster, &pod.namespace, &pod.name, created).await?;
        starts.push(ran);
        inits.push(init);
        cluster.delete_pod(setup.name, &pod.name).await?;
    }

    let version = cluster.client.apiserver_version().await?;
    let minor: u32 = version.minor.trim_end_matches('+').parse().context("the API server's minor version")?;
    let init_ms = if minor < 36 { INIT_BEFORE_1_36_MS } else { INIT_MS };
    let rows = [
        Row { name: "kind_pod_start_p50_ms", value: median(&mut starts)?, target: POD_START_MS },
        Row { name: "kind_init_p50_ms", value: median(&mut inits)?, target: init_ms },
    ];
    write(&rows)?;

    for row in &rows {
        let Row { name, value, target } = row;
        eprintln!("{name} = {value} ms (at most {target})");
        ensure!(*value <= target * SLACK, "{name} is {value} ms instead of {target}");
    }

    Ok(())
}

/// Milliseconds from `created` to the application's start, and from the init container's start to its end. From the
/// container runtime: the pod's status only has whole seconds.
async fn times(cluster: &Cluster, namespace: &str, name: &str, created: Timestamp) -> Result<(f64, f64)> {
    let pod = cluster.pods(namespace).get(name).await?;
    let node = node_of(&pod)?;
    let inspect = async |container: &str| -> Result<Value> {
        let id = container_id(&pod, container)?;
        let printed = cluster.nodes()?.run(node, &["crictl", "inspect", "--output", "json", &id]).await?;
        serde_json::from_str(&printed).context("crictl's answer")
    };

    let (app, init) = (inspect(APP).await?, inspect(INIT).await?);
    let time = |inspected: &Value, key: &str| -> Result<Timestamp> {
        let text = inspected["status"][key].as_str().with_context(|| format!("no {key}"))?;
        text.parse().with_context(|| format!("{key} {text}"))
    };

    let ms = |from: Timestamp, to: Timestamp| to.duration_since(from).as_secs_f64() * 1_000.0;
    Ok((ms(created, time(&app, "startedAt")?), ms(time(&init, "startedAt")?, time(&init, "finishedAt")?)))
}

struct Row {
    name: &'static str,
    value: f64,
    target: f64,
}

fn median(values: &mut [f64]) -> Result<f64> {
    values.sort_by(f64::total_cmp);
    let middle = values.get(values.len() / 2).copied().context("nothing was measured")?;
    Ok((middle * 100.0).round() / 100.0)
}

/// Writes the rows that `make bench` adds to its table.
fn write(rows: &[Row]) -> Result<()> {
    let rows: Vec<Value> = rows
        .iter()
        .map(|Row { name, value, target }| {
            json!({"name": name, "value": value, "unit": "ms", "target": target, "met": value <= target})
        })
        .collect();

    let directory = target_directory();
    std::fs::create_dir_all(&directory).with_context(|| format!("cannot create {}", directory.display()))?;

    let path = directory.join("bench-kind.json");
    std::fs::write(&path, serde_json::to_string_pretty(&rows)? + "\n")
        .with_context(|| format!("cannot write {}", path.display()))
}
