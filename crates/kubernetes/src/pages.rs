//! Lists that the API server sends in pages, and the watches of metadata that follow them.

use std::fmt::Debug;
use std::pin::pin;
use std::time::Duration;

use futures::TryStreamExt;
use kube::api::{ListParams, ObjectMeta, WatchEvent, WatchParams};
use kube::core::ObjectList;
use kube::{Api, Resource};
use serde::de::DeserializeOwned;

use super::access::{AccessError, answered};

/// A page of pods or nodes has about 2 MB.
const PAGE_ITEMS: u32 = 200;

/// Up to 200,000 objects. Kubernetes supports clusters of 150,000 pods.
const MAX_PAGES: usize = 1_000;

/// After this time the caller lists again, so a watch that fell silent hides a change no longer.
pub(crate) const WATCH_LIMIT: Duration = Duration::from_secs(280);

pub(crate) enum Change {
    Applied(ObjectMeta),
    Deleted(ObjectMeta),
}

/// Passes each item to `visit`, and keeps one page in memory. Returns the version of the list.
pub(crate) async fn list<T: Clone, F>(
    selectors: ListParams,
    request: impl Fn(ListParams) -> F,
    mut visit: impl FnMut(T),
) -> Result<String, AccessError>
where
    F: Future<Output = Result<ObjectList<T>, kube::Error>>,
{
    let mut params = selectors.limit(PAGE_ITEMS);
    for _ in 0..MAX_PAGES {
        let page = answered(request(params.clone())).await?;
        page.items.into_iter().for_each(&mut visit);
        params.continue_token = page.metadata.continue_.filter(|token| !token.is_empty());
        if params.continue_token.is_none() {
            return Ok(page.metadata.resource_version.unwrap_or_default());
        }
    }
    Err(AccessError::TooManyPages(MAX_PAGES))
}

/// Passes each change since `version` to `visit`, until the API server ends the watch.
pub(crate) async fn watch_metadata<K>(
    api: &Api<K>,
    params: &WatchParams,
    version: &str,
    mut visit: impl FnMut(Change),
) -> Result<(), AccessError>
where
    K: Resource + Clone + DeserializeOwned + Debug,
{
    let mut events = pin!(answered(api.watch_metadata(params, version)).await?);
    while let Some(event) = events.try_next().await? {
        match event {
            WatchEvent::Added(one) | WatchEvent::Modified(one) => visit(Change::Applied(one.metadata)),
            WatchEvent::Deleted(one) => visit(Change::Deleted(one.metadata)),
            WatchEvent::Bookmark(_) => {}
            WatchEvent::Error(status) => return Err(kube::Error::Api(status).into()),
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use k8s_openapi::api::core::v1::Pod;

    use super::*;
    use crate::test_support::fake_api::{Answer, FakeApi, page};

    #[tokio::test]
    async fn a_list_without_end_is_an_error() {
        let api: &Api<Pod> = &Api::all(FakeApi::new([], Answer::Json(200, page("1", "more", &[]))).client());
        let listed = list(ListParams::default(), |params| async move { api.list(&params).await }, drop).await;
        assert_eq!(listed, Err(AccessError::TooManyPages(MAX_PAGES)));
    }
}
