//! Publishes the controller's CAs in a ConfigMap, for pods that authenticate.

use super::{identity, settings};
use config::Config;
use delivery::Ports;
use kubernetes::ca::{CaPublisher, CaWriter};
use kubernetes::client::Client;
use tls::ClusterIdentity;

pub(super) struct CaConfigMap(CaPublisher);

pub(crate) fn writer(config: &Config, kube: &Client) -> CaWriter {
    let scope = identity::scope(config);
    CaWriter {
        client: kube.clone(),
        service_namespace: scope.namespace,
        service: scope.service,
        labels: config.kubernetes.ca_config_map_labels.clone(),
    }
}

impl CaConfigMap {
    pub(super) fn new(config: &Config, identity: ClusterIdentity, kube: &Client) -> Self {
        Self(CaPublisher {
            writer: writer(config, kube),
            watched: settings::namespaces(&config.kubernetes.watch_namespace),
            cas: Box::new(move || identity.cas()),
        })
    }

    /// Runs once for each leadership, and is dropped when it ends.
    pub(super) async fn publish(&self, ports: &Ports) {
        self.0.run(ports.feed.events(), &*ports.recorder).await;
    }
}
