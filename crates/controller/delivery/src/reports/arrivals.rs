//! Keeps the reports of a pod in order. A slow one goes on after its connection breaks, so the next may pass it.

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::scheduler::queue::Queue;
use domain::call::CallError;
use domain::ids::PodUid;

/// The deadline of each pod's newest report. All reports get the same time, so deadlines have the order of arrivals.
#[derive(Default)]
pub(super) struct Arrivals(Mutex<Queue<PodUid>>);

impl Arrivals {
    /// Refuses a report that a newer one has passed, or may have. The report must be authorized, or a stolen token
    /// could hold the pod's own reports back.
    pub(super) fn admit(&self, pod: &PodUid, deadline: Instant) -> Result<(), CallError> {
        let mut newest = self.0.lock();
        let now = Instant::now();
        while newest.pop(now).is_some() {}

        if deadline < newest.due(pod).unwrap_or(now) {
            return Err(CallError::Unavailable("the API server has taken too long for this report".into()));
        }

        newest.put(pod.clone(), deadline);
        Ok(())
    }
}
