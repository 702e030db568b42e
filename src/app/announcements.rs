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
pub(super) struct PastAnnouncement {
    pub(super) what: Announcement,
    /// How often this reason was announced.
    pub(super) count: u64,
    at: Instant,
}

impl PastAnnouncement {
    pub(super) fn ago(&self) -> Duration {
        self.at.elapsed()
    }
}

#[derive(Default)]
pub(super) struct AnnouncementLog(Mutex<Entries>);

#[derive(Default)]
struct Entries {
    by_pod: HashMap<PodUid, Vec<PastAnnouncement>>,
    order: VecDeque<PodUid>,
}

impl AnnouncementLog {
    fn record(&self, pod: &PodUid, what: &Announcement) {
        let mut memory = self.0.lock();
        if !memory.by_pod.contains_key(pod) {
            if memory.order.len() >= MAX_PODS
                && let Some(oldest) = memory.order.pop_front()
            {
                memory.by_pod.remove(&oldest);
            }
            memory.order.push_back(pod.clone());
        }
        let announced = memory.by_pod.entry(pod.clone()).or_default();
        let before = announced.iter().position(|announced| announced.what.reason() == what.reason());
        let count = before.map_or(0, |at| announced.remove(at).count) + 1;
        if announced.len() >= MAX_REASONS {
            announced.remove(0);
        }
        announced.push(PastAnnouncement { what: what.clone(), count, at: Instant::now() });
    }

    /// The latest announcement of each reason for a pod, oldest first.
    pub(super) fn of(&self, pod: &PodUid) -> Vec<PastAnnouncement> {
        let memory = self.0.lock();
        memory.by_pod.get(pod).cloned().unwrap_or_default()
    }
}

/// Forwards announcements, and remembers them.
pub(super) struct RecordingAnnouncer<A> {
    pub(super) inner: A,
    pub(super) memory: Arc<AnnouncementLog>,
}

impl<A: EventRecorder> EventRecorder for RecordingAnnouncer<A> {
    fn announce(&self, pod: &PodRef, what: Announcement) {
        self.memory.record(&pod.uid, &what);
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
        let (memory, pod) = (AnnouncementLog::default(), PodUid::from("a"));
        for what in [sealed(), Announcement::LedgerFull, sealed()] {
            memory.record(&pod, &what);
        }
        let announced: Vec<_> =
            memory.of(&pod).into_iter().map(|announced| (announced.what, announced.count)).collect();
        assert_eq!(announced, [(Announcement::LedgerFull, 1), (sealed(), 2)]);
        assert!(memory.of(&PodUid::from("b")).is_empty());
    }

    #[test]
    fn drops_the_oldest_pods_at_the_limit() {
        let memory = AnnouncementLog::default();
        for n in 0..3 * MAX_PODS {
            memory.record(&PodUid::from(format!("{n}").as_str()), &sealed());
        }
        let remembered = memory.0.lock();
        assert_eq!((remembered.by_pod.len(), remembered.order.len()), (MAX_PODS, MAX_PODS));
        assert!(remembered.by_pod.contains_key(&PodUid::from(format!("{}", 3 * MAX_PODS - 1).as_str())));
        assert!(!remembered.by_pod.contains_key(&PodUid::from("0")));
    }
}
