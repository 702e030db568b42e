//! Lists and watches the pods of one namespace, or of all.

use std::cell::RefCell;
use std::time::Duration;

use api_clients::clock::now_seconds;
use api_clients::cluster::{Cluster, PodEvent, WatchError};
use tokio::time::{Instant, sleep, sleep_until};
use util::causes::with_causes;
use util::log_limit::LogLimit;
use verdicts::{Pod, PodObject};

use super::selector::Selector;
use super::state::State;
use super::{RETRY_MAX, RETRY_MIN};

/// After a restore of etcd, a watch can stay quiet at a resource version of the future. Only a list ends that.
const LIST_INTERVAL: Duration = Duration::from_secs(1_800);

pub(super) async fn follow(cluster: &Cluster, scope: Option<&str>, refreshed: &Selector, state: &RefCell<State>) -> ! {
    let warnings = LogLimit::<()>::default();
    let mut pause = RETRY_MIN;

    loop {
        let begin = Instant::now();
        if let Err(problem) = list_and_watch(cluster, scope, refreshed, state).await {
            if warnings.admit(()).is_some() {
                tracing::warn!(namespace = scope, "{problem}. These pods count as unknown until it works again");
            }
            state.borrow_mut().lose_scope(scope);
        }

        // A list is expensive, also if it works and only the watch fails.
        pause = if begin.elapsed() > RETRY_MAX { RETRY_MIN } else { (pause * 2).min(RETRY_MAX) };
        sleep(pause).await;
    }
}

/// Returns when a new list is needed.
async fn list_and_watch(
    cluster: &Cluster,
    scope: Option<&str>,
    refreshed: &Selector,
    state: &RefCell<State>,
) -> Result<(), String> {
    let list = cluster.pods_and_version(|object| parse(object, refreshed)).await;
    let (pods, mut version) = list.map_err(|error| with_causes(&error))?;
    let listed_at = Instant::now();

    state.borrow_mut().replace_pods(scope, pods, listed_at);
    let mut is_first = true;

    while listed_at.elapsed() < LIST_INTERVAL {
        let begin = Instant::now();
        let on_event = |event: PodEvent<'_>| {
            // A list alone is no success, because no change would follow it. Nor is a later watch that shows nothing.
            if std::mem::take(&mut is_first) || !matches!(event, PodEvent::Started) {
                apply(&mut state.borrow_mut(), scope, refreshed, &event);
            }
        };

        version = match cluster.watch(&version, on_event).await {
            Ok(version) => version,
            Err(WatchError::Expired) => return Ok(()),
            Err(error) => return Err(error.to_string()),
        };

        // A proxy that ends each watch at once shows no change of a pod.
        if begin.elapsed() > RETRY_MIN {
            state.borrow_mut().contact_with(scope).succeed(Instant::now(), now_seconds());
        }
        sleep_until(begin + RETRY_MIN).await;
    }

    Ok(())
}

fn apply(state: &mut State, scope: Option<&str>, refreshed: &Selector, event: &PodEvent<'_>) {
    let now = Instant::now();
    if state.contact_with(scope).succeed(now, now_seconds()) {
        tracing::info!(namespace = scope, "watching the pods");
    }

    match event {
        PodEvent::Changed(object) => match parse(object, refreshed) {
            Some(pod) => state.set_pod(pod, now),
            None => state.remove_pod(object.namespace(), object.name()),
        },
        PodEvent::Deleted(object) => state.remove_pod(object.namespace(), object.name()),
        PodEvent::Started | PodEvent::Bookmark => {}
    }
}

pub(super) fn parse(object: &PodObject, refreshed: &Selector) -> Option<Pod> {
    // Such a pod works. `secrets` still lists it, because it may have a leaked value.
    if object.is_only_for_bank_vaults() {
        return None;
    }

    let mut pod = Pod::of(object)?;

    pod.is_excluded_from_refresh = !refreshed.matches(object.labels());
    Some(pod)
}
