//! Publishes the controller's CAs in a ConfigMap, for pods that authenticate.

use super::{identity, settings};
use config::Config;
use delivery::Ports;
use kubernetes::ca::CaPublisher;
use kubernetes::client::Client;
use tls::ClusterIdentity;

pub(super) struct CaConfigMap(CaPublisher);

impl CaConfigMap {
    pub(super) fn new(config: &Config, identity: ClusterIdentity, kube: &Client) -> Self {
        let scope = identity::scope(config);
        Self(CaPublisher {
            client: kube.clone(),
            watched: settings::namespaces(&config.kubernetes.watch_namespace),
            service_namespace: scope.namespace,
            service: scope.service,
            cas: Box::new(move || identity.cas()),
        })
    }

    /// Runs once for each leadership, and is dropped when it ends.
    pub(super) async fn publish(&self, ports: &Ports) {
        self.0.run(ports.feed.events()).await;
    }
}
