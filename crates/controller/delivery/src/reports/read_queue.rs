//! Reports wait here for their reads from the API server, in the order of their arrival.
//!
//! One rule holds for all reports. If one kind could wait longer, its backlog would take each turn from the others.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{Instant, timeout};

/// Reports that read at once. Fewer than calls, which are more urgent.
pub(super) const MAX_READS: usize = 8;

/// That leaves room on the port for reports that repeat a recent one, and need no read.
const MAX_WAITING: usize = 192;

/// If no read ends, a report still gets its refusal well before its deadline of 10 s.
const WAIT_MAX: Duration = Duration::from_secs(6);

pub(super) struct ReadQueue {
    waiting: Semaphore,
    reading: Semaphore,
    /// The shorter one counts, so that a single slow read does not empty the queue.
    last_read_times: Mutex<[Duration; 2]>,
}

impl ReadQueue {
    pub(super) fn new() -> Self {
        Self {
            waiting: Semaphore::new(MAX_WAITING),
            reading: Semaphore::new(MAX_READS),
            last_read_times: Mutex::default(),
        }
    }

    /// `None` if the queue is full, or if the reads would end after `deadline` and be wasted.
    pub(super) async fn wait_for_turn(&self, deadline: Instant) -> Option<SemaphorePermit<'_>> {
        // A free turn costs no other report anything, and shows whether the API server has recovered.
        if let Ok(turn) = self.reading.try_acquire() {
            return Some(turn);
        }

        let _waiting = self.waiting.try_acquire().ok()?;
        let turn = timeout(WAIT_MAX, self.reading.acquire()).await.ok()?.ok()?;

        // Twice the last time, because the times vary, and a report may also need the ReplicaSet of its pod.
        let [earlier, last] = *self.last_read_times.lock();
        if Instant::now() + earlier.min(last) * 2 > deadline {
            return None;
        }

        Some(turn)
    }

    /// Runs the reads of one report, and records their time.
    pub(super) async fn timed<T>(&self, read: impl Future<Output = T>) -> T {
        let start = Instant::now();
        let result = read.await;

        let mut times = self.last_read_times.lock();
        *times = [times[1], start.elapsed()];
        result
    }
}
