//! Finds the namespaces that have annotated pods. Running pods are not kept in memory, so this lists their metadata.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::Arc;

use super::Feed;
use super::error::WatchError;
use super::session::RUNNING;
use super::wire::{DecodedPod, PodApi};
use crate::NOT_ENDED;
use delivery::ports::ReadError;

/// Up to 200,000 pods. Kubernetes supports clusters of 150,000.
const MAX_PAGES: usize = 2_000;

impl Feed {
    /// The watched namespaces with a running annotated pod.
    pub(crate) async fn namespaces_of_running_pods(&self) -> Result<BTreeSet<Arc<str>>, ReadError> {
        let mut namespaces = BTreeSet::new();
        let add = |namespace: Arc<str>| {
            namespaces.extend(self.filter.takes(&namespace).then_some(namespace));
            ControlFlow::Continue(())
        };
        let _never_breaks = self.each_annotated(self.filter.scope(), RUNNING, add).await?;
        Ok(namespaces)
    }

    /// Whether `namespace` has an annotated pod that starts or runs.
    pub(crate) async fn has_annotated_pod(&self, namespace: &str) -> Result<bool, ReadError> {
        Ok(self.each_annotated(Some(namespace), NOT_ENDED, |_| ControlFlow::Break(())).await?.is_break())
    }

    /// Passes the namespace of each annotated pod to `visit`.
    async fn each_annotated(
        &self,
        namespace: Option<&str>,
        selector: &str,
        mut visit: impl FnMut(Arc<str>) -> ControlFlow<()>,
    ) -> Result<ControlFlow<()>, WatchError> {
        let pods = PodApi::new(self.client.clone(), namespace);
        let mut more = None;
        for _ in 0..MAX_PAGES {
            let page = pods.metadata_page(selector, more).await?;
            for decoded in page.decoded {
                if let DecodedPod::Pod(pod) = decoded
                    && !pod.deleting
                    && (pod.login.is_some()
                        || pod
                            .role_request
                            .is_some_and(|request| request.role.is_some() && request.container.is_some()))
                    && visit(pod.reference.namespace).is_break()
                {
                    return Ok(ControlFlow::Break(()));
                }
            }

            more = page.more;
            if more.is_none() {
                return Ok(ControlFlow::Continue(()));
            }
        }

        Err(WatchError::Invalid(format!("the list of pods has not ended after {MAX_PAGES} pages")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_support::fake_api::{Answer, FakeApi, page};
    use crate::watch::NamespaceFilter;

    #[tokio::test]
    async fn a_list_without_end_is_an_error() {
        let api = FakeApi::new([], Answer::Json(200, page("1", "more", &[])));
        let feed = Feed::new(api.client(), NamespaceFilter::One("shop".into()));
        assert!(feed.has_annotated_pod("shop").await.unwrap_err().0.contains("has not ended"));
    }
}
