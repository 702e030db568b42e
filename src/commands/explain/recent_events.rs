//! Remembers the latest announcements (Events) for each pod, for `explain`: the API server may not allow listing
//! Events. It forwards every announcement and never waits.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use delivery::ports::EventRecorder;
use domain::announcement::Announcement;
use domain::ids::{PodRef, PodUid};

/// The maximum of remembered pods, at about 300 bytes each. The oldest are dropped first.
const MAX_PODS: usize = 1_024;

/// The maximum of remembered reasons for one pod.
const MAX_REASONS: usize = 6;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct RecentEvent {
    pub(super) what: Announcement,
    /// How often this reason was reported.
    pub(super) count: u64,
    pub(super) at: Instant,
}

impl RecentEvent {
    pub(super) fn ago(&self) -> Duration {
        self.at.elapsed()
    }
}

#[derive(Default)]
pub(crate) struct RecentEvents(Mutex<Entries>);

#[derive(Default)]
struct Entries {
    by_pod: HashMap<PodUid, Vec<RecentEvent>>,
    order: VecDeque<PodUid>,
}

impl RecentEvents {
    fn record(&self, pod: &PodUid, what: &Announcement) {
        let mut entries = self.0.lock();
        if !entries.by_pod.contains_key(pod) {
            if entries.order.len() >= MAX_PODS
                && let Some(oldest) = entries.order.pop_front()
            {
                entries.by_pod.remove(&oldest);
            }
            entries.order.push_back(pod.clone());
        }

        let events = entries.by_pod.entry(pod.clone()).or_default();
        let before = events.iter().position(|past| past.what.reason() == what.reason());
        let count = before.map_or(0, |at| events.remove(at).count) + 1;

        if events.len() >= MAX_REASONS {
            events.remove(0);
        }

        events.push(RecentEvent { what: what.clone(), count, at: Instant::now() });
    }

    /// The latest announcement of each reason for a pod, oldest first.
    pub(super) fn of(&self, pod: &PodUid) -> Vec<RecentEvent> {
        self.0.lock().by_pod.get(pod).cloned().unwrap_or_default()
    }
}

/// Forwards announcements, and remembers them.
pub(crate) struct RememberingRecorder<A> {
    pub(crate) inner: A,
    pub(crate) log: Arc<RecentEvents>,
}

impl<A: EventRecorder> EventRecorder for RememberingRecorder<A> {
    fn announce(&self, pod: &PodRef, what: Announcement) {
        self.log.record(&pod.uid, &what);
        self.inner.announce(pod, what);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sealed() -> Announcement {
        Announcement::VaultUnavailable("Vault is sealed".into())
    }

    #[test]
    fn keeps_the_latest_of_each_reason() {
        let (log, pod) = (RecentEvents::default(), PodUid::from("a"));
        for what in [sealed(), Announcement::LedgerFull, sealed()] {
            log.record(&pod, &what);
        }

        let events: Vec<_> = log.of(&pod).into_iter().map(|past| (past.what, past.count)).collect();
        assert_eq!(events, [(Announcement::LedgerFull, 1), (sealed(), 2)]);
        assert!(log.of(&PodUid::from("b")).is_empty());
    }

    #[test]
    fn drops_the_oldest_pods_at_the_limit() {
        let log = RecentEvents::default();
        for n in 0..3 * MAX_PODS {
            log.record(&PodUid::from(format!("{n}").as_str()), &sealed());
        }

        let remembered = log.0.lock();
        assert_eq!((remembered.by_pod.len(), remembered.order.len()), (MAX_PODS, MAX_PODS));
        assert!(remembered.by_pod.contains_key(&PodUid::from(format!("{}", 3 * MAX_PODS - 1).as_str())));
        assert!(!remembered.by_pod.contains_key(&PodUid::from("0")));
    }
}
