//! Warns the pods that have a secret that expires, and no `keep`. The init container's termination message has the time.

use std::collections::HashSet;

use futures::StreamExt;

use crate::context::Ports;
use crate::ports::PodEvent;
use domain::announcement::Announcement;
use domain::ids::Timestamp;
use domain::limits::{Bucket, Rate};
use domain::pod::Pod;

/// A burst of such pods must leave room for the Events of their deliveries. More pods get no warning.
const RATE: Rate = Rate::per_second(2);
const BURST: u64 = 100;

/// Never returns.
pub async fn warn_about_unrenewed_secrets(ports: &Ports) {
    let mut bucket = Bucket::with_burst(RATE, BURST, ports.clock.now().0);
    // Of the pods that are starting.
    let mut warned = HashSet::new();
    let mut events = ports.feed.events();
    while let Some(event) = events.next().await {
        let pod = match &event {
            PodEvent::Applied(pod) | PodEvent::Removed(pod) => pod,
            PodEvent::Restarted | PodEvent::Synced => {
                warned.clear();
                continue;
            }
        };
        let uid = &pod.reference.uid;
        let was_warned = warned.contains(uid);
        if matches!(event, PodEvent::Removed(_)) {
            warned.remove(uid);
        } else if expiry(pod).is_some() {
            warned.insert(uid.clone());
        }
        let now = ports.clock.now();
        if !was_warned
            && let Some(at) = expiry(pod)
            && bucket.take(now.0).is_ok()
        {
            ports.recorder.announce(&pod.reference, Announcement::SecretNotRenewed(at.since(now)));
        }
    }
}

fn expiry(pod: &Pod) -> Option<Timestamp> {
    if pod.has_keep || pod.deleting || pod.phase.is_final() {
        return None;
    }
    let seconds = wire::report::parse_expiry(pod.success_message()?)?;
    Some(Timestamp(seconds.saturating_mul(1_000)))
}
