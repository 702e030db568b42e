//! The watch of starting pods: [`Feed`] implements [`PodFeed`].
//!
//! Needs only `list` and `watch` on pods. For a single namespace a Role there is enough. Pods of other namespaces are
//! never passed on.

mod annotated;
mod error;
mod filter;
mod initializing;
mod session;
mod waiting_pods;
mod wire;

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures::StreamExt;
use futures::stream::{self, BoxStream};
use tokio::time::timeout;

pub use self::filter::NamespaceFilter;
use self::session::Session;
pub use self::waiting_pods::WaitingPods;
use self::wire::{DecodedPod, PodApi};
use super::health::WatchHealth;
use delivery::ports::{PodEvent, PodFeed, ReadError};
use domain::pod::Pod;

/// The workflow occupies a slot while it waits, and tries again later.
const READ_LIMIT: Duration = Duration::from_secs(10);

pub struct Feed {
    client: kube::Client,
    filter: NamespaceFilter,
    health: Arc<WatchHealth>,
}

impl Feed {
    /// Sends no request yet.
    pub fn new(client: kube::Client, filter: NamespaceFilter) -> Self {
        Self { client, filter, health: Arc::new(WatchHealth::new()) }
    }

    pub fn health(&self) -> Arc<WatchHealth> {
        Arc::clone(&self.health)
    }
}

#[async_trait]
impl PodFeed for Feed {
    /// Starts a new watch that is driven by its reader: a slow reader slows the API server down instead of filling a
    /// queue. Call it once, because [`Feed::health`] does not tell several watches apart.
    fn events(&self) -> BoxStream<'static, PodEvent> {
        let pods = PodApi::new(self.client.clone(), self.filter.scope());
        let session = Session::new(pods, self.filter.clone(), self.health());
        stream::unfold(session, |mut session| async move {
            let event = session.next().await;
            Some((event, session))
        })
        .boxed()
    }

    async fn read(&self, namespace: &str, name: &str) -> Result<Option<Pod>, ReadError> {
        // The namespace becomes part of the URL's path.
        if namespace.is_empty() || !namespace.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-') {
            return Err(ReadError(format!("{namespace:?} is not a namespace")));
        }

        let pods = PodApi::new(self.client.clone(), Some(namespace));
        let selector = format!("metadata.name={name}");
        let page = timeout(READ_LIMIT, pods.page(&selector, None)).await;
        let page = page.map_err(|_| ReadError(format!("no answer within {} s", READ_LIMIT.as_secs())))?;
        for decoded in page?.decoded {
            match decoded {
                // Do not rely on the selector: another pod must not be taken for this one.
                DecodedPod::Pod(pod) if *pod.reference.name == *name => return Ok(Some(pod)),
                DecodedPod::Pod(_) => {}
                DecodedPod::Undecodable(pod) => {
                    return Err(ReadError(format!("the pod cannot be decoded: {}", pod.why)));
                }
            }
        }

        Ok(None)
    }
}

#[cfg(test)]
mod tests;
