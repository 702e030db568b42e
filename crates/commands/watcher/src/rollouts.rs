//! Chooses the pods that get their patch now. One pod is enough to start the rolling restart of its workload.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::Instant;

use super::entry::Entry;

/// If no restart has come by then, the other pods get their patch too. Their values may not have changed, for example.
const RESTART_MAX: Duration = Duration::from_secs(10);

/// The old pods of a rollout get theirs after this time, because the rollout may be paused or stuck.
const ROLLOUT_MAX: Duration = Duration::from_secs(120);

/// `pods` are those of one namespace. Returns each with its value.
pub(super) fn due_refreshes(pods: &BTreeMap<String, Entry>, now: Instant) -> Vec<(&Entry, &str)> {
    let due = Vec::from_iter(pods.values().filter_map(|entry| Some((entry, entry.due_refresh(now)?))));
    if due.is_empty() {
        return Vec::new();
    }

    let mut newest = BTreeMap::new();
    let mut asked = BTreeSet::new();

    for entry in pods.values() {
        let Some(rolling) = &entry.pod.rolling else { continue };
        let own = (&rolling.created, &rolling.restarted_at);

        newest.entry(&entry.pod.workload).and_modify(|other| *other = own.max(*other)).or_insert(own);
        asked.extend(entry.attempt.as_ref().map(|last| (&entry.pod.workload, &rolling.restarted_at, &*last.value)));
    }

    let mut chosen = Vec::new();
    for (entry, (value, waited)) in due {
        let workload = &entry.pod.workload;
        // A pod that is not ready may need the new value to recover.
        let wait = match entry.pod.rolling.as_ref().filter(|rolling| rolling.is_ready) {
            Some(rolling) if *newest[workload].1 != rolling.restarted_at => ROLLOUT_MAX,
            Some(rolling) if !asked.insert((workload, &rolling.restarted_at, value)) => RESTART_MAX,
            _ => Duration::ZERO,
        };

        chosen.extend((wait <= waited).then_some((entry, value)));
    }

    chosen
}
