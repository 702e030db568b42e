//! Nodes that are drained or lose power, with the leader and with pods that are being served.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use k8s_openapi::api::core::v1::{Node, Pod};
use kube::ResourceExt as _;
use kube::api::{Api, EvictParams, ListParams, Patch, PatchParams, PostParams};
use serde_json::json;
use support::installation::cluster::{Cluster, LIMIT, eventually};
use support::installation::nodes::node_of;
use support::installation::replicas::{Replicas, check_duration};
use support::installation::setup::Plan;
use support::installation::workload::INIT;

/// It runs the API server and etcd, so it must not be lost.
const CONTROL_PLANE: &str = "control-plane";
const CONTROL_PLANE_LABEL: &str = "node-role.kubernetes.io/control-plane";
/// Pods that are being served when a node is drained.
const PODS: usize = 9;
/// From the leader's end to the token of a pod created after it: election, delivery and the kubelet's part.
const NODE_LOST: Duration = Duration::from_secs(15);
/// Transfers until the leader is on another node. With three replicas, two usually suffice.
const HANDOVERS: usize = 8;

testbed::cases! {
    ThreeNodes: pods_get_one_token_while_a_node_is_drained,
    ThreeNodes: deliveries_continue_when_the_leaders_node_fails,
}

async fn pods_get_one_token_while_a_node_is_drained(cluster: Arc<Cluster>) -> Result<()> {
    let replicas = Replicas::up(&cluster, Plan::new("drain")).await?;
    let (_, node) = leader_on_a_worker(&replicas, &cluster).await?;

    let pod = replicas.setup.pod("web").object()?;
    let labels = json!({"app": "web"});
    let deployment = json!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web", "namespace": replicas.setup.name},
        "spec": {
            "replicas": PODS, "selector": {"matchLabels": labels},
            "template": {
                "metadata": {"labels": labels, "annotations": pod["metadata"]["annotations"]}, "spec": pod["spec"],
            },
        },
    });
    cluster.apply(&deployment).await?;

    // At least one pod on the node waits for its secret_id or has just got it.
    let pods = cluster.pods(replicas.setup.name);
    eventually("init container on the node", LIMIT, || async {
        let on_node = pods.list(&ListParams::default().fields(&format!("spec.nodeName={node}"))).await?;
        Ok(on_node.iter().any(|pod| started(pod, INIT)).then_some(()))
    })
    .await?;
    cordon(&cluster, &node, true).await?;

    let moved = async {
        for namespace in [replicas.setup.name, replicas.namespace()] {
            evict_from(&cluster, namespace, &node).await?;
        }

        eventually("all pods ready elsewhere", LIMIT, || async {
            let all = pods.list(&ListParams::default()).await?.items;
            let there = all.iter().filter(|pod| is_running(pod) && node_of(pod).is_ok_and(|on| on != node)).count();
            Ok((there == PODS && all.len() == PODS).then_some(()))
        })
        .await
    };

    let moved = moved.await;
    cordon(&cluster, &node, false).await?;
    replicas.with_logs(moved).await?;

    for pod in pods.list(&ListParams::default()).await?.items {
        replicas.setup.pod(&pod.name_any()).served_once().await?;
    }

    // Evicted pods may have logged in before: at most as many as were on one node.
    let logins = replicas.setup.logins().await?.len();
    ensure!((PODS..=2 * PODS).contains(&logins), "{logins} logins for {PODS} pods, some of them evicted");
    replicas.settled(3).await.map(drop)
}

async fn deliveries_continue_when_the_leaders_node_fails(cluster: Arc<Cluster>) -> Result<()> {
    let replicas = Replicas::up(&cluster, Plan::new("power")).await?;
    let (leader, node) = leader_on_a_worker(&replicas, &cluster).await?;
    let other = other_worker(&cluster, &node).await?;
    create_on(&replicas, &cluster, "before", &other).await?;
    replicas.setup.pod("before").served().await?;

    let nodes = cluster.nodes()?;
    nodes.power_off(&node).await?;

    let at = Instant::now();
    let served = async {
        create_on(&replicas, &cluster, "after", &other).await?;
        replicas.setup.pod("after").served().await
    };
    let served = served.await;
    let took = at.elapsed();
    let led = replicas.led_without(&[&leader]).await;

    nodes.power_on(&node).await?;
    replicas.with_logs(served).await?;
    led?;
    check_duration("a node's loss to the token of a pod that came after it", took, NODE_LOST)?;
    replicas.setup.pod("after").took_one_push().await?;

    // The node restarts its containers: three voters again, and a pod on it is served.
    eventually("node that is ready again", LIMIT, || async { Ok(is_ready(&cluster, &node).await?.then_some(())) })
        .await?;
    replicas.settled(3).await?;
    create_on(&replicas, &cluster, "again", &node).await?;
    replicas.setup.pod("again").served_once().await?;
    replicas.served_once(3).await
}

/// The leader's pod and its node, once that is a worker. Deleting its pod makes a leader transfer its leadership.
async fn leader_on_a_worker(replicas: &Replicas, cluster: &Cluster) -> Result<(String, String)> {
    for _ in 0..HANDOVERS {
        let leader = replicas.settled(3).await?;
        let pod = cluster.pods(replicas.namespace()).get(&leader).await?;
        let node = node_of(&pod)?.to_owned();
        if !node.ends_with(CONTROL_PLANE) {
            return Ok((leader, node));
        }

        cluster.delete_pod_gracefully(replicas.namespace(), &leader).await?;
    }

    bail!("the leader stays on the control plane's node")
}

async fn other_worker(cluster: &Cluster, than: &str) -> Result<String> {
    let nodes: Api<Node> = Api::all(cluster.client.clone());
    let all = nodes.list(&ListParams::default().labels(&format!("!{CONTROL_PLANE_LABEL}"))).await?;
    let found = all.iter().map(kube::ResourceExt::name_any).find(|name| name != than);
    found.context("there is no other worker")
}

/// On a given node: for most of a minute the scheduler would still choose a lost one.
async fn create_on(replicas: &Replicas, cluster: &Cluster, name: &str, node: &str) -> Result<()> {
    let mut pod = replicas.setup.pod(name).object()?;
    pod["spec"]["nodeName"] = json!(node);
    let pod: Pod = serde_json::from_value(pod)?;
    cluster.pods(replicas.setup.name).create(&PostParams::default(), &pod).await?;
    Ok(())
}

async fn cordon(cluster: &Cluster, node: &str, unschedulable: bool) -> Result<()> {
    let nodes: Api<Node> = Api::all(cluster.client.clone());
    let patch = json!({"spec": {"unschedulable": unschedulable}});
    nodes.patch(node, &PatchParams::default(), &Patch::Merge(&patch)).await?;
    Ok(())
}

/// Evicts as `kubectl drain` does; a PodDisruptionBudget may refuse that for a while.
async fn evict_from(cluster: &Cluster, namespace: &str, node: &str) -> Result<()> {
    let pods = cluster.pods(namespace);
    for pod in pods.list(&ListParams::default().fields(&format!("spec.nodeName={node}"))).await? {
        let name = pod.name_any();
        eventually(&format!("eviction of {name}"), LIMIT, || async {
            pods.evict(&name, &EvictParams::default()).await?;
            Ok(Some(()))
        })
        .await?;
    }

    Ok(())
}

async fn is_ready(cluster: &Cluster, node: &str) -> Result<bool> {
    let nodes: Api<Node> = Api::all(cluster.client.clone());
    let conditions = nodes.get(node).await?.status.and_then(|status| status.conditions).unwrap_or_default();
    Ok(conditions.iter().any(|condition| condition.type_ == "Ready" && condition.status == "True"))
}

fn started(pod: &Pod, container: &str) -> bool {
    let statuses = pod.status.iter().flat_map(|status| status.init_container_statuses.iter().flatten());
    statuses.into_iter().any(|one| one.name == container && one.container_id.is_some())
}

fn is_running(pod: &Pod) -> bool {
    pod.metadata.deletion_timestamp.is_none()
        && pod.status.as_ref().and_then(|status| status.phase.as_deref()) == Some("Running")
}
