//! Two clusters behind one service: they stay apart and report it.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use kubernetes::peers::PeerDirectory;
use serde_json::{Value, json};
use support::installation::cluster::{Cluster, LIMIT, eventually};
use support::installation::controller::{NAME, Rbac, SERVICE, documents, lone_pod, rename, sample};
use support::installation::replicas::{Replicas, read};
use support::installation::setup::Plan;
use testbed::Signal;

use crate::helpers::ensured;

/// The label that the service selects pods by, also set on the separate pod.
const LABEL: &str = "app.kubernetes.io/name";
const SIDE: &str = "side";
/// The pod with a cluster of its own.
const APART: &str = "apart";
/// The fourth replica of the StatefulSet.
const NEWCOMER: &str = "kubernetes-vault-3";
/// The log messages of members and of a new replica.
const SEVERAL: &str = "several Raft groups are behind this service";

testbed::cases! {
    #[slow] Testbed: two_clusters_behind_one_service_stay_apart,
}

async fn two_clusters_behind_one_service_stay_apart(cluster: Arc<Cluster>) -> Result<()> {
    let replicas = Replicas::up(&cluster, Plan::new("two-clusters")).await?;
    let leader = replicas.settled(3).await?;
    let first_cluster = cluster_of(&replicas, &leader).await?;
    let second_cluster = form_apart(&replicas).await?;
    ensure!(first_cluster != second_cluster, "both clusters are {first_cluster}");

    select(&replicas, &json!({LABEL: NAME})).await?;
    for (pod, other, cluster) in [(leader.as_str(), APART, &second_cluster), (APART, leader.as_str(), &first_cluster)] {
        replicas.with_logs(names(&replicas, pod, other, cluster).await).await?;
    }

    // Neither an election nor a new replica merges them.
    replicas.signal(&leader, Signal::KILL)?;
    replicas.settled_without(&[APART], 3, 3).await?;
    replicas.scale(4).await?;
    replicas
        .with_logs(
            logs(&replicas, NEWCOMER, &["waiting for peers", SEVERAL, &first_cluster, &second_cluster, APART]).await,
        )
        .await?;

    replicas.serve_new_pods("two", 2).await?;
    let statuses = replicas.statuses().await?.into_iter();
    let are: BTreeMap<String, Value> = statuses.map(|mut seen| (seen.pod, seen.status["cluster"].take())).collect();

    let stay = |pod: &str| match pod {
        APART => json!(second_cluster),
        NEWCOMER => Value::Null,
        _ => json!(first_cluster),
    };
    let stayed = are.len() == 5 && are.iter().all(|(pod, cluster)| *cluster == stay(pod));
    replicas.with_logs(ensured(stayed, format!("{first_cluster} and {second_cluster} became {are:?}"))).await?;

    // The remedy in docs/operations.md: one cluster stays, the storage of the other is deleted.
    cluster.delete_pod(replicas.namespace(), APART).await?;
    replicas.settled_with(4, 3).await?;
    replicas.serve_new_pods("one", 1).await?;
    replicas.served_once(3).await
}

/// Makes a pod form a cluster while the service lists no other replica. Returns the cluster's ID.
async fn form_apart(replicas: &Replicas) -> Result<String> {
    let cluster = &replicas.setup.cluster;
    select(replicas, &json!({SIDE: APART})).await?;

    // If the service still listed the other replicas, the pod would join them.
    let directory = PeerDirectory::new(cluster.client.clone(), replicas.namespace(), NAME);
    eventually("service without pods", LIMIT, || async { Ok(directory.list().await?.is_empty().then_some(())) })
        .await?;

    let mut pod = lone_pod(replicas.namespace(), APART)?;
    pod["metadata"]["labels"][SIDE] = json!(APART);
    cluster.apply(&pod).await?;

    let formed = eventually("cluster of one", LIMIT, || async {
        let status = replicas.status(APART).await?;
        Ok((status["role"] == "leader").then_some(()))
    });
    replicas.with_logs(formed.await).await?;
    cluster_of(replicas, APART).await
}

/// Changes the labels by which the service selects pods.
async fn select(replicas: &Replicas, labels: &Value) -> Result<()> {
    let mut service = documents(SERVICE)?.pop().context("no service")?;
    rename(&mut service, replicas.namespace(), Rbac::Cluster);
    service["spec"]["selector"] = labels.clone();
    replicas.setup.cluster.apply(&service).await
}

async fn cluster_of(replicas: &Replicas, pod: &str) -> Result<String> {
    let status = replicas.status(pod).await?;
    Ok(status["cluster"].as_str().with_context(|| format!("{pod} is in no Raft group"))?.to_owned())
}

/// Waits until a replica reports `other` as a member of `cluster` in its log, metrics and status.
async fn names(replicas: &Replicas, pod: &str, other: &str, cluster: &str) -> Result<()> {
    let ip = replicas.network(other)?.ip;
    logs(replicas, pod, &[SEVERAL, &format!("peer={ip}"), cluster]).await?;
    eventually(&format!("count of it in the metrics of {pod}"), LIMIT, || async {
        let metrics = replicas.setup.controller.metrics_of(&replicas.setup.cluster, pod).await?;
        let count = sample::<f64>(&metrics, "kubernetesvault_peers_refused_total{cause=\"another_cluster\"}");
        Ok(count.filter(|count| *count > 0.0).map(drop))
    })
    .await?;

    let status = replicas.status(pod).await?;
    ensure!(status["anotherClusterMetMs"].is_u64(), "the status of {pod} says nothing of it: {status}");
    Ok(())
}

/// Waits for a log line with all these words.
async fn logs(replicas: &Replicas, pod: &str, words: &[&str]) -> Result<()> {
    eventually(&format!("line in the log of {pod} with {words:?}"), LIMIT, || async {
        let log = read(&replicas.log_file(pod)?)?;
        Ok(log.lines().any(|line| words.iter().all(|word| line.contains(word))).then_some(()))
    })
    .await
}
