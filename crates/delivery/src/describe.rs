//! Describes the leader's work on one pod, as the answer to a [`Query`].

use tokio::time::Instant;

use super::explain::Query;
use super::scheduler::Waiter;
use super::service::Service;
use super::tracked_pods::{Conflict, Stage};
use domain::explain::{AddressTaken, Stage as Seen, Work};
use domain::ids::PodUid;

impl Service {
    pub(super) fn answer(&self, Query { pod, answer }: Query) {
        // The client may have given up.
        let _ = answer.send(self.describe(&pod));
    }

    fn describe(&self, uid: &PodUid) -> Option<Work> {
        let tracked = self.pods.by_uid.get(uid)?;
        let now = Instant::now();
        let instance = tracked.instance.as_ref();
        let waits = instance.filter(|instance| instance.stage == Stage::Waiting);
        let progress = instance.and_then(|instance| instance.progress.as_ref());
        let breaker = waits.and_then(|instance| self.ctx.breakers().blocked(&instance.role, now));
        Some(Work {
            stage: instance.map(|instance| match instance.stage {
                Stage::Waiting => Seen::Waiting,
                Stage::Settled(_) => Seen::Settled,
                Stage::Closed => Seen::Closed,
            }),
            in_progress: tracked.has_worker,
            next: self.scheduler.due(&Waiter::Push(uid.clone())).map(|due| due.saturating_duration_since(now)),
            seen_for: instance.map(|instance| now.duration_since(instance.seen_at)),
            dial_failures: progress.map_or(0, |progress| progress.dial_failures),
            attempt_failures: progress.map_or(0, |progress| progress.attempt_failures),
            crashes: tracked.crashes,
            gate: breaker.map(|(why, until)| (why, until.saturating_duration_since(now))),
            wrong_pod: progress.is_some_and(|progress| progress.wrong_pod),
            limit: waits.and_then(|instance| instance.delay).map(|delay| delay.limit),
            address: waits.filter(|_| !tracked.has_worker).and_then(|_| self.pods.conflict(&tracked.pod)).map(
                |conflict| match conflict {
                    Conflict::Shared(ip) => AddressTaken::Shared(ip.to_string()),
                    Conflict::Busy => AddressTaken::Busy,
                },
            ),
        })
    }
}
