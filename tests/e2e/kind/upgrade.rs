//! An update from the image of the released version (25beebf), with the storage that it wrote.

use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use futures::FutureExt as _;
use serde_json::{Value, json};
use support::installation::cluster::{Cluster, LIMIT, eventually, image};
use support::installation::controller::{NAME, lasting_set};
use support::installation::replicas::Replicas;
use support::installation::setup::Plan;

use crate::failover::{create, served};
use crate::helpers::clusters::{Case, On};

/// The tag that `kind/suite` gives the released controller's image on each node.
const EARLIER: &str = "localhost/kubernetes-vault/controller:earlier";
const REPLICAS: usize = 3;
const PODS: usize = 3;

pub(crate) const ALL: [(&str, On, Case); 1] =
    [("an_update_keeps_the_storage_of_an_earlier_version", On::EarlierImage, |cluster| {
        upgraded(cluster).boxed_local()
    })];

async fn upgraded(cluster: Arc<Cluster>) -> Result<()> {
    let mut set = lasting_set("/var/lib/upgrade")?;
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
    replicas.patch_within("StatefulSet", &of_image(EARLIER)).await?;
    replicas.settled(REPLICAS).await?;
    let before = replicas.nodes().await?;
    let pods = create(&replicas.setup, "before", PODS).await?;
    served(&replicas, &pods).await?;
    change(&replicas, &image("controller")).await?;
    let after = replicas.nodes().await?;
    ensure!(before == after, "the storage was not taken over: {before:?}, then {after:?}");
    let pods = create(&replicas.setup, "after", PODS).await?;
    served(&replicas, &pods).await?;
    replicas.served_once(2 * PODS).await
}

fn of_image(image: &str) -> Value {
    let containers = json!([{"name": NAME, "image": image}]);
    json!({"spec": {"replicas": REPLICAS, "template": {"spec": {"containers": containers}}}})
}

async fn change(replicas: &Replicas, image: &str) -> Result<()> {
    let old = replicas.uids().await?;
    replicas.patch_within("StatefulSet", &of_image(image)).await?;
    let replaced = eventually("three pods of another image", LIMIT, || async {
        let new = replicas.uids().await?;
        Ok((new.len() == REPLICAS && new.is_disjoint(&old)).then_some(()))
    });
    replicas.with_logs(replaced.await).await?;
    replicas.settled(REPLICAS).await.map(drop)
}

async fn node(cluster: &Cluster) -> Result<String> {
    let nodes: kube::Api<k8s_openapi::api::core::v1::Node> = kube::Api::all(cluster.client.clone());
    let all = nodes.list(&kube::api::ListParams::default()).await?;
    all.items.into_iter().find_map(|node| node.metadata.name).context("no node")
}
