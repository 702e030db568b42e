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

/// Kubernetes supports clusters of 150,000 pods.
pub(crate) const MAX_ITEMS: u32 = 200_000;

/// After this time the caller lists again, so a watch that fell silent hides a change no longer.
pub(crate) const WATCH_LIMIT: Duration = Duration::from_secs(280);

pub(crate) enum Change {
    Applied(ObjectMeta),
    Deleted(ObjectMeta),
}

/// Passes each item to `visit`, and keeps one page in memory. Returns the version of the list.
pub(crate) async fn list<T: Clone, F>(
    selectors: ListParams,
    items_max: u32,
    request: impl Fn(ListParams) -> F,
    mut visit: impl FnMut(T),
) -> Result<String, AccessError>
where
    F: Future<Output = Result<ObjectList<T>, kube::Error>>,
{
    let pages_max = (items_max / PAGE_ITEMS) as usize;
    let mut params = selectors.limit(PAGE_ITEMS);
    for _ in 0..pages_max {
        let page = answered(request(params.clone())).await?;
        page.items.into_iter().for_each(&mut visit);
        params.continue_token = page.metadata.continue_.filter(|token| !token.is_empty());
        if params.continue_token.is_none() {
            return Ok(page.metadata.resource_version.unwrap_or_default());
        }
    }

    Err(AccessError::TooManyPages(pages_max))
}

/// Passes each change since `version` to `visit` and advances `version`, until the API server ends the watch.
pub(crate) async fn watch_metadata<K, F: Future<Output = ()>>(
    api: &Api<K>,
    params: &WatchParams,
    version: &mut String,
    mut visit: impl FnMut(Change) -> F,
) -> Result<(), AccessError>
where
    K: Resource + Clone + DeserializeOwned + Debug,
{
    let mut events = pin!(answered(api.watch_metadata(params, version)).await?);
    while let Some(event) = events.try_next().await? {
        let change = match event {
            WatchEvent::Added(one) | WatchEvent::Modified(one) => Change::Applied(one.metadata),
            WatchEvent::Deleted(one) => Change::Deleted(one.metadata),
            WatchEvent::Bookmark(bookmark) => {
                *version = bookmark.metadata.resource_version;
                continue;
            }
            WatchEvent::Error(status) => return Err(kube::Error::Api(status).into()),
        };

        let (Change::Applied(metadata) | Change::Deleted(metadata)) = &change;
        *version = metadata.resource_version.clone().unwrap_or_default();
        visit(change).await;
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
        let listed =
            list(ListParams::default(), MAX_ITEMS, |params| async move { api.list(&params).await }, drop).await;
        assert_eq!(listed, Err(AccessError::TooManyPages(1_000)));
    }
}
