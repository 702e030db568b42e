//! Starts what pods that authenticate need: the keys for their tokens, the port for their calls, and the ConfigMap with
//! the controller's CAs.

use std::net::{Ipv6Addr, SocketAddr};
use std::sync::Arc;

use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::bind::bind_any;
use super::ca_configmap::CaConfigMap;
use super::error::Error;
use super::identity;
use crate::metrics::Metrics;
use config::Config;
use delivery::calls::{CallListener, Calls};
use delivery::push::TlsPodClient;
use kubernetes::client::Client;
use kubernetes::pod_tokens::PodTokens;
use tls::ClusterIdentity;
use util::log_limit::LogLimit;

#[derive(Clone)]
pub(super) struct Authentication {
    pub(super) pod_client: Arc<TlsPodClient>,
    pub(super) calls: Calls,
    /// `None` without a certificate.
    pub(super) ca: Option<Arc<CaConfigMap>>,
}

pub(super) async fn start(
    config: &Config,
    identity: Option<ClusterIdentity>,
    kube: &Client,
    metrics: &Arc<Metrics>,
    (tasks, stop): (&TaskTracker, &CancellationToken),
) -> Result<Authentication, Error> {
    let (pod_client, calls) = (TlsPodClient::new()?, Calls::default());
    let Some(identity) = identity else {
        return Ok(Authentication { pod_client: Arc::new(pod_client), calls, ca: None });
    };
    let scope = identity::scope(config);
    let tokens = Arc::new(PodTokens::new(kube.clone(), &scope.audience()));
    let pod_client = Arc::new(pod_client.authenticating(identity.clone(), tokens.clone()));
    if let Some(address) = config.calls {
        let address = SocketAddr::new(address.ip.unwrap_or(Ipv6Addr::UNSPECIFIED.into()), address.port);
        let socket = bind_any(address).await.map_err(Error::Calls)?;
        let watched = config.kubernetes.watch_namespace.clone();
        let listener = CallListener {
            calls: calls.clone(),
            identity: identity.clone(),
            tokens: tokens.clone(),
            pod_client: pod_client.clone(),
            is_watched: Box::new(move |namespace| watched.matches(namespace)),
            metrics: metrics.clone(),
            log_limit: LogLimit::default(),
        };
        tasks.spawn(stop.clone().run_until_cancelled_owned(listener.run(socket)));
    }
    tasks.spawn(stop.clone().run_until_cancelled_owned(async move { tokens.run().await }));
    let ca = CaConfigMap::new(config, identity, kube);
    Ok(Authentication { pod_client, calls, ca: Some(Arc::new(ca)) })
}
