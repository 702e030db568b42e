//! An update from the image of the last release, with the storage that it wrote.

use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use support::installation::cluster::{Cluster, image};
use support::installation::controller::{NAME, persistent_set};
use support::installation::replicas::Replicas;
use support::installation::setup::Plan;

/// The tag that `kind/suite` gives the released controller's image on each node.
const EARLIER: &str = "localhost/kubernetes-vault/controller:earlier";
const REPLICAS: usize = 3;
const PODS: usize = 3;

testbed::cases! {
    EarlierImage: an_update_keeps_the_storage_of_an_earlier_version,
}

async fn an_update_keeps_the_storage_of_an_earlier_version(cluster: Arc<Cluster>) -> Result<()> {
    let mut set = persistent_set("/var/lib/upgrade")?;
    let spec = &mut set["spec"]["template"]["spec"];
    // A hostPath belongs to root.
    spec["securityContext"]["runAsNonRoot"] = json!(false);
    spec["securityContext"]["runAsUser"] = json!(0);

    // Storage is on a node, so all pods run there.
    let node = node(&cluster).await?;
    spec["nodeSelector"] = json!({"kubernetes.io/hostname": node});

    // No pod starts before the old image is set.
    set["spec"]["replicas"] = json!(0);

    let replicas = Replicas::up(&cluster, Plan { replicas: Some(vec![set]), ..Plan::new("upgrade") }).await?;
    replicas.patch_strategic("StatefulSet", &of_image(EARLIER)).await?;
    replicas.settled(REPLICAS).await?;

    let before = replicas.nodes().await?;
    replicas.serve_new_pods("before", PODS).await?;

    let old = replicas.uids().await?;
    replicas.patch_strategic("StatefulSet", &of_image(&image("controller"))).await?;
    replicas.replaced(&old).await?;

    let after = replicas.nodes().await?;
    ensure!(before == after, "the storage was not taken over: {before:?}, then {after:?}");

    replicas.serve_new_pods("after", PODS).await?;
    replicas.served_once(2 * PODS).await
}

fn of_image(image: &str) -> Value {
    let containers = json!([{"name": NAME, "image": image}]);
    json!({"spec": {"replicas": REPLICAS, "template": {"spec": {"containers": containers}}}})
}

async fn node(cluster: &Cluster) -> Result<String> {
    let nodes: kube::Api<k8s_openapi::api::core::v1::Node> = kube::Api::all(cluster.client.clone());
    let all = nodes.list(&kube::api::ListParams::default()).await?;
    all.items.into_iter().find_map(|node| node.metadata.name).context("no node")
}
