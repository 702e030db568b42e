//! Spaces the requests of each pod, so that it costs the API server one read a second.

use std::net::IpAddr;
use std::time::Duration;

use tokio::time::Instant;

use crate::scheduler::queue::Queue;
use domain::ids::PodUid;

const PAUSE: Duration = Duration::from_secs(1);

/// The callers of the last seconds, with the end of their pause. By address too, so that a client with a stolen token
/// does not delay the pod.
#[derive(Default)]
pub(crate) struct Pauses(Queue<(PodUid, IpAddr)>);

impl Pauses {
    /// When this request may go on. `None` if another one of the pod already waits for the end of its pause.
    pub(crate) fn start_of_next(&mut self, pod: &PodUid, from: IpAddr) -> Option<Instant> {
        let now = Instant::now();
        let caller = (pod.clone(), from);
        while self.0.pop(now).is_some() {}

        let start = self.0.due(&caller).unwrap_or(now);
        if start > now + PAUSE {
            return None;
        }

        self.0.put(caller, start + PAUSE);
        Some(start)
    }
}
