//! Counts the pods that a limit delays, and tells their authors if the delay lasts.
//!
//! The pods themselves wait in [`super::scheduler`].

use std::time::Duration;

use tokio::time::Instant;

use super::scheduler::Waiter;
use super::service::Service;
use super::tracked_pods::Delay;
use domain::announcement::Announcement;
use domain::ids::PodUid;
use domain::limits::Limit;

/// A shorter wait is not worth an Event: each is a write to etcd while many pods start.
const ANNOUNCE_AFTER: Duration = Duration::from_secs(5);

impl Service {
    pub(super) fn delayed(&mut self, uid: &PodUid, limit: Limit) {
        self.ctx.ports.metrics.limited(limit);
        let now = Instant::now();
        let tracked = self.pods.by_uid.get_mut(uid);
        let Some(instance) = tracked.and_then(|tracked| tracked.instance.as_mut()) else { return };
        match &mut instance.delay {
            // The pod passed one limit and now waits for the next.
            Some(delay) => delay.limit = limit,
            none => {
                *none = Some(Delay { limit, since: now });
                self.delays.push_back((now + ANNOUNCE_AFTER, uid.clone()));
            }
        }
    }

    /// Records the pods that a limit delays, and announces the delays that last.
    pub(super) fn announce_delays(&mut self) {
        for (waiter, limit) in self.scheduler.take_limited() {
            match waiter {
                Waiter::Push(uid) => self.delayed(&uid, limit),
                Waiter::Call(uid) => {
                    self.ctx.ports.metrics.limited(limit);
                    self.waiting_calls.delayed(&uid, limit);
                }
            }
        }
        let now = Instant::now();
        while let Some((due, uid)) = self.delays.pop_front_if(|(due, _)| *due <= now) {
            let Some(tracked) = self.pods.by_uid.get(&uid) else { continue };
            let delay = tracked.instance.as_ref().and_then(|instance| instance.delay);
            if let Some(Delay { limit, .. }) = delay.filter(|delay| delay.since + ANNOUNCE_AFTER == due) {
                let (pod, waits_for) = (&tracked.pod.reference, limit.label());
                tracing::debug!(%pod, pod.uid = %uid, waits_for, "a limit keeps the pod waiting");
                self.ctx.ports.recorder.announce(pod, Announcement::Limited(limit));
            }
        }
    }
}
