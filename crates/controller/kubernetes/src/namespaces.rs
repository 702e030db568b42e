//! Reads the labels and the annotation of Namespaces, for bindings that depend on them.

use std::future::ready;

use k8s_openapi::api::core::v1::Namespace as ApiNamespace;
use kube::Api;
use kube::api::{ListParams, ObjectMeta, WatchParams};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::access::AccessError;
use super::pages::{self, Change, MAX_ITEMS, WATCH_LIMIT};
use domain::backoff::ATTEMPT;
use domain::binding::{Namespace, Namespaces, ROLES_ANNOTATION};
use util::log_limit::LogLimit;

/// All Namespaces, and the version of the list.
pub async fn list(client: &kube::Client) -> Result<(Namespaces, String), AccessError> {
    let api: &Api<ApiNamespace> = &Api::all(client.clone());
    let mut all = Namespaces::default();
    let request = |params| async move { api.list_metadata(&params).await };
    let version =
        pages::list(ListParams::default(), MAX_ITEMS, request, |one| _ = update(&mut all, one.metadata)).await?;
    Ok((all, version))
}

/// Keeps `known` up to date. After an error, the last state stays in use.
pub async fn run(client: &kube::Client, known: &watch::Sender<Namespaces>) {
    let mut failures = 0;
    let log_limit = LogLimit::<()>::default();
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
    let (all, mut version) = list(client).await?;
    known.send_if_modified(|known| std::mem::replace(known, all) != *known);

    let api: Api<ApiNamespace> = Api::all(client.clone());
    let apply = |change| {
        known.send_if_modified(|all| match change {
            Change::Applied(metadata) => update(all, metadata),
            Change::Deleted(metadata) => all.remove_mut(&metadata.name.unwrap_or_default()),
        });
        ready(())
    };
    pages::watch_metadata(&api, &WatchParams::default(), &mut version, apply).await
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
