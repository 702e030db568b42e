//! Warns starting pods of what their spec shows, and of what their init container says in its termination message.

use std::collections::HashMap;
use std::mem::discriminant;

use futures::StreamExt;
use wire::warning::Warning;

use crate::context::Ports;
use crate::ports::PodEvent;
use domain::announcement::Announcement;
use domain::ids::{PodUid, Timestamp};
use domain::limits::{Bucket, Rate};
use domain::pod::{Oversight, Pod};

/// A burst of such pods must leave room for the Events of their deliveries. More pods get no warning.
const RATE: Rate = Rate::per_second(2);
const BURST: u64 = 100;

/// Kubernetes supports no more pods. Only pods whose deletion was missed can fill the memory of warnings.
const REMEMBERED_MAX: usize = 150_000;

/// Each source of warnings has its own, so that it cannot use up those of a new pod with our label.
struct Buckets {
    new: Bucket,
    /// The pods of bank-vaults, for example.
    unlabelled: Bucket,
    /// Pods whose start this leader has not seen, or has forgotten. Most have got their warnings before.
    old: Bucket,
}

/// Never returns. With `ignores_missing_label`, the references in unlabelled pods are for another program.
pub async fn warn_starting_pods(ports: &Ports, ignores_missing_label: bool) {
    let full = || Bucket::with_burst(RATE, BURST, ports.clock.now().0);
    let mut buckets = Buckets { new: full(), unlabelled: full(), old: full() };

    // It has running pods too, because each change of such a pod is another `Removed`.
    let mut announced: HashMap<PodUid, Vec<Announcement>> = HashMap::new();
    // During a list, it has the pods that the list has not shown yet.
    let mut before_list: Option<HashMap<PodUid, Vec<Announcement>>> = None;

    let mut events = ports.feed.events();
    while let Some(event) = events.next().await {
        let pod = match &event {
            PodEvent::Applied(pod) | PodEvent::Removed(pod) => pod,
            PodEvent::Restarted => {
                before_list.get_or_insert_default().extend(announced.drain());
                continue;
            }
            PodEvent::Synced => {
                before_list = None;
                continue;
            }
        };

        let uid = &pod.reference.uid;
        let earlier = announced.remove(uid).or_else(|| before_list.as_mut()?.remove(uid));
        let is_starting = matches!(event, PodEvent::Applied(_));
        let lacks_label = matches!(pod.oversight, Some(Oversight::ReferenceWithoutLabel(_)));
        if lacks_label && ignores_missing_label {
            continue;
        }

        let bucket = if lacks_label {
            &mut buckets.unlabelled
        } else if earlier.is_none() && (before_list.is_some() || !is_starting) {
            &mut buckets.old
        } else {
            &mut buckets.new
        };

        let now = ports.clock.now();
        let current = warnings(pod, now);
        for warning in &current {
            // The time until an expiry differs each time.
            let is_known = earlier.iter().flatten().any(|other| discriminant(other) == discriminant(warning));
            if !is_known && bucket.take(now.0).is_ok() {
                ports.recorder.announce(&pod.reference, warning.clone());
            }
        }

        if announced.len() >= REMEMBERED_MAX {
            announced.clear();
        }
        if is_starting || !current.is_empty() {
            announced.insert(uid.clone(), current);
        }
    }
}

fn warnings(pod: &Pod, now: Timestamp) -> Vec<Announcement> {
    if pod.deleting {
        return Vec::new();
    }

    let message = pod.success_message().unwrap_or_default();
    let mut warnings = Vec::from_iter(pod.oversight.clone().map(Announcement::Oversight));
    for &warning in Warning::ALL {
        let place = warning.place_in(message).map(|place| place.replace(char::is_control, " "));
        warnings.extend(place.map(|place| Announcement::FromPod(warning, place)));
    }

    let failure = pod.failure_message().and_then(wire::failed_start::text);
    warnings.extend(failure.map(|text| Announcement::StartFailed(text.replace(char::is_control, " "))));

    if let Some(seconds) = wire::report::parse_expiry(message)
        && !pod.has_keep
    {
        let left = Timestamp(seconds.saturating_mul(1_000)).since(now);
        if pod.runs_to_completion {
            warnings.push(Announcement::SecretOutlivesJob(left));
        } else if !pod.phase.is_final() {
            warnings.push(Announcement::SecretNotRenewed(left));
        }
    }

    warnings
}
