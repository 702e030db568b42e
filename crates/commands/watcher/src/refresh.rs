//! Sets `vault-refresh` on the pods that need it.
//!
//! Must never happen: a patch while no admission policy limits this user to that annotation.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;

use api_clients::cluster::{Cluster, PATCHES_AT_ONCE, PatchError, PodReference};
use api_clients::rate_limit::RateLimit;
use futures::stream::FuturesUnordered;
use futures::{StreamExt as _, stream};
use tokio::time::Instant;
use util::log_limit::LogLimit;
use util::recent::Recent;

use super::patches::Outcome;
use super::state::State;

/// Each patch makes a sidecar read all its paths. At this rate, 100 pods take two seconds, and 5,000 take 100.
const PATCHES_PER_SECOND: NonZeroU32 = NonZeroU32::new(50).expect("it is not zero");

/// Each namespace has its own requests, so that a slow webhook in one delays no other.
const NAMESPACES_AT_ONCE: usize = 16;

struct Refresher<'a> {
    cluster: &'a Cluster,
    state: &'a RefCell<State>,
    rate_limit: RateLimit,
    /// The namespaces in which the policy has refused a dry run.
    guarded: Recent<String, ()>,
    warnings: LogLimit<String>,
}

pub(super) async fn follow(cluster: &Cluster, state: &RefCell<State>) -> ! {
    let rate_limit = RateLimit::per_second(PATCHES_PER_SECOND);
    let refresher = Refresher { cluster, state, rate_limit, guarded: Recent::default(), warnings: LogLimit::default() };

    let wakeup = state.borrow().refresh_wakeup.clone();
    let mut turns = FuturesUnordered::new();
    let mut busy_namespaces = BTreeSet::new();
    let mut last_namespace = String::new();

    loop {
        let due = state.borrow().due_refreshes(Instant::now(), &busy_namespaces);
        for (namespace, pods) in starting_after(&last_namespace, due).take(NAMESPACES_AT_ONCE - turns.len()) {
            last_namespace.clone_from(&namespace);
            busy_namespaces.insert(namespace.clone());
            turns.push(refresher.take_turn(namespace, pods));
        }

        tokio::select! {
            Some(namespace) = turns.next() => {
                busy_namespaces.remove(&namespace);
            }
            () = wakeup.pause() => {}
        }
    }
}

/// Otherwise the first namespaces of the alphabet would get each free turn.
fn starting_after<T>(last: &str, mut due: BTreeMap<String, T>) -> impl Iterator<Item = (String, T)> + use<T> {
    let later = Vec::from_iter(due.extract_if(.., |namespace, _| namespace.as_str() > last));

    later.into_iter().chain(due)
}

impl Refresher<'_> {
    async fn take_turn(&self, namespace: String, pods: Vec<(PodReference, String)>) -> String {
        stream::iter(&pods).for_each_concurrent(PATCHES_AT_ONCE, |(pod, value)| self.refresh(pod, value)).await;
        namespace
    }

    async fn refresh(&self, pod: &PodReference, value: &str) {
        let outcome = match self.patch(pod, value).await {
            Ok(outcome) => outcome,
            Err(PatchError::Gone) => Outcome::Skipped,
            Err(error) => {
                self.warn(pod, &format!("cannot set vault-refresh: {error}"));
                Outcome::Refused
            }
        };

        match self.state.borrow_mut().note_refresh(pod, value, outcome, Instant::now()) {
            Outcome::Patched => {
                tracing::info!(namespace = pod.namespace, pod = pod.name, "asked the sidecar to refresh");
            }
            Outcome::Repeated => self.warn(pod, "another client has changed vault-refresh, so it was set again"),
            Outcome::Refused | Outcome::Skipped => {}
        }
    }

    async fn patch(&self, pod: &PodReference, value: &str) -> Result<Outcome, PatchError> {
        if self.state.borrow().is_excluded_from_refresh(pod) {
            return Ok(Outcome::Skipped);
        }

        self.rate_limit.wait().await;
        self.guarded.get_or(pod.namespace.clone(), self.cluster.check_policy(pod)).await?;
        self.cluster.set_refresh(pod, value).await?;
        Ok(Outcome::Patched)
    }

    fn warn(&self, pod: &PodReference, text: &str) {
        if let Some(omitted) = self.warnings.admit(&pod.namespace) {
            tracing::warn!(namespace = pod.namespace, pod = pod.name, omitted, "{text}");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn namespace_waits_for_the_others_after_its_turn() {
        let due = BTreeMap::from(["a", "b", "c"].map(|name| (name.to_owned(), ())));

        assert_eq!(String::from_iter(starting_after("b", due).map(|(name, ())| name)), "cab");
    }
}
