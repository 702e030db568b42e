//! Reads the labels and the annotation of Namespaces, for bindings that depend on them.

use std::pin::pin;
use std::time::Duration;

use futures::TryStreamExt;
use k8s_openapi::api::core::v1::Namespace as ApiNamespace;
use kube::Api;
use kube::api::{ListParams, ObjectMeta, WatchEvent, WatchParams};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::access::{AccessError, answered};
use domain::backoff::ATTEMPT;
use domain::binding::{Namespace, Namespaces, ROLES_ANNOTATION};
use util::causes::with_causes;
use util::log_limit::LogLimit;

/// The same as kubectl.
const PAGE: u32 = 500;

/// After this time the Namespaces are listed again, so a watch that fell silent hides a change no longer.
const WATCH_LIMIT: Duration = Duration::from_secs(280);

/// All Namespaces, and the version of the list.
pub async fn list(client: &kube::Client) -> Result<(Namespaces, String), AccessError> {
    let api: Api<ApiNamespace> = Api::all(client.clone());
    let (mut all, mut params) = (Namespaces::default(), ListParams::default().limit(PAGE));
    loop {
        let page = answered(api.list_metadata(&params)).await?;
        page.items.into_iter().for_each(|namespace| _ = update(&mut all, namespace.metadata));
        params.continue_token = page.metadata.continue_.filter(|token| !token.is_empty());
        if params.continue_token.is_none() {
            return Ok((all, page.metadata.resource_version.unwrap_or_default()));
        }
    }
}

/// Keeps `known` up to date. After an error, the last state stays in use.
pub async fn run(client: &kube::Client, known: &watch::Sender<Namespaces>) {
    let (mut failures, log_limit) = (0, LogLimit::<()>::default());
    loop {
        match timeout(WATCH_LIMIT, list_and_watch(client, known)).await {
            Ok(Err(error)) => {
                failures += 1;
                if log_limit.admit(()).is_some() {
                    tracing::warn!(%error, "bindings need the Namespaces, which cannot be read; run kubernetes-vault check");
                }
            }
            Ok(Ok(())) | Err(_) => failures = 0,
        }
        sleep(ATTEMPT.wait(failures, rand::random())).await;
    }
}

async fn list_and_watch(client: &kube::Client, known: &watch::Sender<Namespaces>) -> Result<(), AccessError> {
    let (all, version) = list(client).await?;
    known.send_if_modified(|known| std::mem::replace(known, all) != *known);
    let api: Api<ApiNamespace> = Api::all(client.clone());
    let mut events = pin!(answered(api.watch_metadata(&WatchParams::default(), &version)).await?);
    let failed = |error| match error {
        kube::Error::Api(status) => AccessError::Answered { code: status.code, message: status.message },
        error => AccessError::Unreachable(with_causes(&error)),
    };
    while let Some(event) = events.try_next().await.map_err(failed)? {
        match event {
            WatchEvent::Added(one) | WatchEvent::Modified(one) => {
                known.send_if_modified(|all| update(all, one.metadata));
            }
            WatchEvent::Deleted(one) => {
                known.send_if_modified(|all| all.remove_mut(&one.metadata.name.unwrap_or_default()));
            }
            WatchEvent::Bookmark(_) => {}
            WatchEvent::Error(status) => return Err(failed(kube::Error::Api(status))),
        }
    }
    Ok(())
}

/// Returns whether anything changed.
fn update(all: &mut Namespaces, metadata: ObjectMeta) -> bool {
    let name = metadata.name.unwrap_or_default();
    let roles = metadata.annotations.and_then(|mut annotations| annotations.remove(ROLES_ANNOTATION));
    let namespace = Namespace { labels: metadata.labels.unwrap_or_default(), roles: roles.unwrap_or_default() };
    let changed = all.get(&name) != Some(&namespace);
    all.insert_mut(name, namespace);
    changed
}
