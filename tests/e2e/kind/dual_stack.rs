//! Pods whose first address is IPv6: replicas find each other by it, and pushes go to it.

use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use futures::FutureExt as _;
use support::installation::cluster::Cluster;
use support::installation::controller::stateful_set;
use support::installation::replicas::Replicas;
use support::installation::setup::Plan;

use crate::failover::{create, served};
use crate::helpers::clusters::{Case, On};

const PODS: usize = 3;

pub(crate) const ALL: [(&str, On, Case); 1] =
    [("replicas_and_pods_connect_over_ipv6", On::DualStack, |cluster| by_ipv6(cluster).boxed_local())];

async fn by_ipv6(cluster: Arc<Cluster>) -> Result<()> {
    let replicas = Replicas::up(&cluster, Plan { replicas: Some(vec![stateful_set()?]), ..Plan::new("ipv6") }).await?;
    replicas.settled(3).await?;
    let pods = create(&replicas.setup, "web", PODS).await?;
    served(&replicas, &pods).await?;
    for pod in cluster.pods(replicas.setup.name).list(&kube::api::ListParams::default()).await? {
        let address = pod.status.and_then(|status| status.pod_ip).context("a pod without an address")?;
        ensure!(address.contains(':'), "the first address of a pod is {address}: this case would prove nothing");
    }
    replicas.served_once(PODS).await
}
