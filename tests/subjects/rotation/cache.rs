//! The endpoints and Deployments of the namespace, from watches. A list for each call would make the calls wait for a
//! busy API server, which calls through kube-proxy never do.

use std::fmt::Debug;
use std::future::ready;

use anyhow::{Context as _, Result};
use futures::StreamExt as _;
use k8s_openapi::NamespaceResourceScope;
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::runtime::reflector::{self, ObjectRef, Store};
use kube::runtime::{WatchStreamExt as _, watcher};
use kube::{Api, Resource, ResourceExt as _};
use serde::de::DeserializeOwned;
use testbed::Testbed;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::NAMESPACE;
use crate::helpers::LIMIT;

pub(crate) struct Cache {
    slices: Store<EndpointSlice>,
    deployments: Store<Deployment>,
    _watches: JoinSet<()>,
}

impl Cache {
    pub(crate) async fn start(bed: &Testbed) -> Result<Self> {
        let mut watches = JoinSet::new();
        let slices = watch(bed, &mut watches).await?;
        let deployments = watch(bed, &mut watches).await?;
        Ok(Self { slices, deployments, _watches: watches })
    }

    /// The addresses to which kube-proxy would send a call.
    pub(crate) fn endpoints(&self, service: &str) -> Vec<String> {
        let mut slices = self.slices.state();
        slices.retain(|slice| slice.labels().get("kubernetes.io/service-name").is_some_and(|name| name == service));

        slices
            .iter()
            .flat_map(|slice| &slice.endpoints)
            .filter(|endpoint| endpoint.conditions.as_ref().is_some_and(|conditions| conditions.ready == Some(true)))
            .filter_map(|endpoint| endpoint.addresses.first().cloned())
            .collect()
    }

    /// The generation of a Deployment, unless it is rolling out.
    pub(crate) fn generation(&self, name: &str) -> Option<i64> {
        let deployment = self.deployments.get(&ObjectRef::new(name).within(NAMESPACE))?;
        let (spec, status) = (deployment.spec.as_ref()?, deployment.status.as_ref()?);
        let is_done = [status.replicas, status.updated_replicas, status.available_replicas] == [spec.replicas; 3];
        deployment.metadata.generation.filter(|generation| is_done && status.observed_generation == Some(*generation))
    }
}

async fn watch<K>(bed: &Testbed, watches: &mut JoinSet<()>) -> Result<Store<K>>
where
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope>,
    K: Clone + Debug + DeserializeOwned + Send + Sync + 'static,
{
    let (store, writer) = reflector::store();
    let events = watcher(Api::namespaced(bed.client(), NAMESPACE), watcher::Config::default());
    watches.spawn(events.default_backoff().reflect(writer).for_each(|_| ready(())));
    timeout(LIMIT, store.wait_until_ready()).await.with_context(|| format!("cannot list {}", K::plural(&())))??;
    Ok(store)
}
