//! Connects again after the kubelet has written another CA for the API server into the watcher's pod.

use std::time::Duration;

use api_clients::cluster::Cluster;
use api_clients::kubeconfig::{self, KubeconfigFlags};
use kube::Config;
use tokio::time::sleep;
use util::causes::with_causes;

use super::USER_AGENT;

/// A read of two small files. It is far less than the time after which a blind watcher raises its alert.
const READ_INTERVAL: Duration = Duration::from_secs(5);

/// Each certificate is in DER. Outside of a pod, there is none.
pub(super) type Cas = Option<Vec<Vec<u8>>>;

pub(super) fn read() -> Cas {
    Config::incluster().ok()?.root_cert
}

/// `in_use` is from before the clusters have got their client.
pub(super) async fn follow(mut in_use: Cas, flags: &KubeconfigFlags, clusters: &[&Cluster]) -> ! {
    loop {
        sleep(READ_INTERVAL).await;

        let current = read();
        if current.is_none() || current == in_use {
            continue;
        }
        in_use = current;

        match kubeconfig::client(flags, USER_AGENT).await {
            Ok(client) => {
                clusters.iter().for_each(|cluster| cluster.replace_client(&client));
                tracing::info!("the CA of the cluster has changed");
            }
            Err(error) => tracing::warn!(
                "the CA of the cluster has changed, but the old one stays in use: {}",
                with_causes(&error)
            ),
        }
    }
}
