//! Pods whose first address is IPv6: replicas find each other by it, and pushes go to it.

use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use support::installation::cluster::Cluster;
use support::installation::replicas::Replicas;
use support::installation::setup::Plan;

const PODS: usize = 3;

testbed::cases! {
    DualStack: replicas_and_pods_connect_over_ipv6,
}

async fn replicas_and_pods_connect_over_ipv6(cluster: Arc<Cluster>) -> Result<()> {
    let replicas = Replicas::up(&cluster, Plan::new("ipv6")).await?;
    replicas.settled(3).await?;
    replicas.serve_new_pods("web", PODS).await?;

    for pod in cluster.pods(replicas.setup.name).list(&kube::api::ListParams::default()).await? {
        let address = pod.status.and_then(|status| status.pod_ip).context("a pod without an address")?;
        ensure!(address.contains(':'), "the first address of a pod is {address}: this case would prove nothing");
    }

    replicas.served_once(PODS).await
}
