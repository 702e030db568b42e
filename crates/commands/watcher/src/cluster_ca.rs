//! Connects again after the kubelet has written another CA for the API server into the watcher's pod.

use std::time::Duration;

use api_clients::cluster::Cluster;
use api_clients::kubeconfig::{self, KubeconfigFlags};
use kube::Config;
use tokio::time::sleep;
use util::causes::with_causes;
use util::log_limit::LogLimit;

use super::USER_AGENT;

/// A read of two small files. It is far less than the time after which a blind watcher raises its alert.
const READ_INTERVAL: Duration = Duration::from_secs(5);

/// Each certificate is in DER. Outside of a pod, there is none.
pub(super) type Cas = Option<Vec<Vec<u8>>>;

pub(super) fn read() -> Cas {
    Config::incluster().ok()?.root_cert
}

/// `in_use` is from before the clusters have got their client.
pub(super) async fn follow(in_use: Cas, flags: &KubeconfigFlags, clusters: &[&Cluster]) -> ! {
    let connect = async || {
        let client = kubeconfig::client(flags, USER_AGENT).await.map_err(|error| with_causes(&error))?;

        clusters.iter().for_each(|cluster| cluster.replace_client(&client));
        Ok(())
    };

    connect_after_changes(in_use, read, connect).await
}

async fn connect_after_changes(
    mut in_use: Cas,
    read: impl Fn() -> Cas,
    mut connect: impl AsyncFnMut() -> Result<(), String>,
) -> ! {
    let warnings = LogLimit::<String>::default();

    loop {
        sleep(READ_INTERVAL).await;

        let current = read();
        if current.is_none() || current == in_use {
            continue;
        }

        match connect().await {
            Ok(()) => {
                in_use = current;
                tracing::info!("the CA of the cluster has changed");
            }
            Err(cause) => {
                if let Some(omitted) = warnings.admit(&cause) {
                    tracing::warn!(
                        omitted,
                        "the cluster has a new CA, which cannot be used yet: {cause}. Trying again"
                    );
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn new_ca_is_tried_until_it_works() {
        let mut tries = 0;
        let connect = async || {
            tries += 1;
            if tries < 3 { Err("no token file".to_owned()) } else { Ok(()) }
        };

        let following = connect_after_changes(Some(vec![vec![1]]), || Some(vec![vec![2]]), connect);
        let _never_ends = tokio::time::timeout(READ_INTERVAL * 10, following).await;

        assert_eq!(tries, 3);
    }
}
