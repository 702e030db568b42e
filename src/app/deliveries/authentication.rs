//! Starts what pods that authenticate need: the keys for their tokens, the port for their calls and reports, and the ConfigMap with
//! the controller's CAs.

use std::sync::Arc;

use crate::app::error::Error;
use crate::metrics::Metrics;
use crate::tasks::Tasks;
use config::Config;
use delivery::calls::{CallListener, Calls, RequestLimits};
use delivery::ports::SecretIssuer as _;
use delivery::push::TlsPodClient;
use delivery::reports::{Reports, Restarts};
use http_server::bind::bind_configured;
use kubernetes::ca::{CaData, CaPublisher};
use kubernetes::client::Client;
use kubernetes::pod_tokens::PodTokens;
use kubernetes::workloads::KubeWorkloads;
use tls::ClusterIdentity;
use util::log_limit::LogLimit;

#[derive(Clone)]
pub(in crate::app) struct Authentication {
    pub(in crate::app) pod_client: Arc<TlsPodClient>,
    pub(in crate::app) calls: Calls,
    pub(in crate::app) reports: Reports,
    pub(super) restarts: Option<Restarts>,
    /// `None` without a certificate.
    pub(super) ca: Option<Arc<CaPublisher>>,
}

pub(in crate::app) async fn start(
    config: &Config,
    identity: Option<ClusterIdentity>,
    vault: vault::Handle,
    kube: &Client,
    metrics: &Arc<Metrics>,
    tasks: &Tasks,
) -> Result<Authentication, Error> {
    let pod_client = TlsPodClient::new()?;
    let calls = Calls::default();
    let reports = Reports::default();
    let restarts = config
        .restarts
        .map(|limits| Restarts { workloads: Arc::new(KubeWorkloads::new(kube.clone(), limits)), limits });

    let Some(identity) = identity else {
        return Ok(Authentication { pod_client: Arc::new(pod_client), calls, reports, restarts, ca: None });
    };

    let tokens = Arc::new(PodTokens::new(kube.clone(), &options::scope(config).audience()));
    let pod_client = Arc::new(pod_client.authenticating(identity.clone(), tokens.clone()));
    if let Some(address) = config.calls {
        let socket = bind_configured(address).await.map_err(Error::Calls)?;
        let watched = config.kubernetes.watch_namespace.clone();
        let listener = CallListener {
            calls: calls.clone(),
            reports: reports.clone(),
            identity: identity.clone(),
            tokens: tokens.clone(),
            pod_client: pod_client.clone(),
            is_cluster_wide: watched.exact().is_none(),
            is_watched: Box::new(move |namespace| watched.matches(namespace)),
            metrics: metrics.clone(),
            log_limit: LogLimit::default(),
            limits: RequestLimits::default(),
        };
        tasks.spawn(listener.run(socket));
    }

    tasks.spawn(async move { tokens.run().await });
    let ca = CaPublisher {
        writer: options::ca_writer(config, kube),
        watched: options::namespaces(&config.kubernetes.watch_namespace),
        data: Box::new(move || ca_data(&identity, &vault)),
    };
    Ok(Authentication { pod_client, calls, reports, restarts, ca: Some(Arc::new(ca)) })
}

/// `None` while a replica that has just started may still lack Vault's CAs. It must not take them away from the pods.
fn ca_data(identity: &ClusterIdentity, vault: &vault::Handle) -> Option<CaData> {
    let is_starting = matches!(*vault.state().borrow(), vault::State::Starting(_));
    let address = vault.address();
    let may_lack_cas = is_starting && address.ca_bundle.is_none() && !address.address.starts_with("http://");
    (!may_lack_cas).then(|| CaData::new(identity.cas(), &address))
}
