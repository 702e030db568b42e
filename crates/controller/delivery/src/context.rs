//! What the workers of one leadership share: the ports and the limits on concurrent work.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Notify, Semaphore};
use tokio::time::Instant;

use super::calls::history::History;
use super::circuit_breaker::CircuitBreakers;
use super::ports::{
    DeliveryMetrics, EventRecorder, Leadership, LedgerPort, PodClient, PodFeed, RulesReceiver, SecretIssuer,
};
use crate::clock::Clock;
use domain::announcement::Announcement;
use domain::backoff::{Backoff, CRASH_LOOP};
use domain::ids::PodRef;
use domain::limits::Limits;
use util::clock::RandomSource;
use util::log_limit::LogLimit;

/// The interfaces to Kubernetes, Vault and the ledger.
#[derive(Clone)]
pub struct Ports {
    pub feed: Arc<dyn PodFeed>,
    pub rules: RulesReceiver,
    pub issuer: Arc<dyn SecretIssuer>,
    pub pod_client: Arc<dyn PodClient>,
    pub ledger: Arc<dyn LedgerPort>,
    pub recorder: Arc<dyn EventRecorder>,
    pub metrics: Arc<dyn DeliveryMetrics>,
    pub clock: Arc<dyn Clock>,
    pub random: RandomSource,
}

/// Init containers that are being dialled, or are connected and wait for Vault. An address that drops packets takes
/// one second, so 256 can be tried each second. Each needs 30 KiB of buffers and one of the 1,024 file descriptors of
/// a container.
const MAX_DIALS: usize = 256;

/// A Vault on two cores is busy with a third of this; more requests would only queue inside Vault.
const MAX_VAULT_REQUESTS: usize = 64;

/// Enough workers to keep the ledger, the dials and Vault busy. They are served in order of arrival, so with more of
/// them a pod of another namespace would wait longer.
const MAX_BEFORE_PUSH: usize = 512;

/// Reads of the pods that call. Each is a connection to the API server, and takes milliseconds.
const MAX_CALLER_READS: usize = 64;

/// An older claim is confirmed before use: it may have been committed after the lease ran out.
pub(super) const CLAIM_MAX_AGE: Duration = Duration::from_secs(5);

pub(super) struct Context {
    pub(super) ports: Ports,
    pub(super) leadership: Leadership,
    pub(super) crash_loop: Backoff,
    pub(super) log_limit: LogLimit,
    pub(super) dials: Semaphore,
    pub(super) vault_requests: Semaphore,
    pub(super) caller_reads: Semaphore,
    pub(super) call_history: Mutex<History>,
    breakers: Mutex<CircuitBreakers>,
    /// Notified when a circuit breaker closes.
    pub(super) breaker_closed: Notify,
    /// Workers that have not started their push.
    pub(super) before_push: WorkerSlots,
    pub(super) in_flight: WorkerSlots,
    /// Notified when a slot becomes free after all were taken.
    pub(super) slot_freed: Arc<Notify>,
}

impl Context {
    pub(super) fn new(ports: Ports, leadership: Leadership, limits: &Limits) -> Self {
        let slot_freed = Arc::new(Notify::new());
        Self {
            ports,
            leadership,
            crash_loop: Backoff { max: limits.crash_loop, ..CRASH_LOOP },
            log_limit: LogLimit::default(),
            dials: Semaphore::new(MAX_DIALS),
            vault_requests: Semaphore::new(MAX_VAULT_REQUESTS),
            caller_reads: Semaphore::new(MAX_CALLER_READS),
            call_history: Mutex::new(History::new()),
            breakers: Mutex::new(CircuitBreakers::new(Instant::now())),
            breaker_closed: Notify::new(),
            before_push: WorkerSlots::new(MAX_BEFORE_PUSH, &slot_freed),
            in_flight: WorkerSlots::new(limits.in_flight, &slot_freed),
            slot_freed,
        }
    }

    pub(super) fn announce(&self, pod: &PodRef, what: Announcement) {
        self.ports.recorder.announce(pod, what);
    }

    /// Do not hold the lock across an await.
    pub(super) fn breakers(&self) -> MutexGuard<'_, CircuitBreakers> {
        self.breakers.lock()
    }

    /// FENCING: only a leader with a valid lease may start work that costs Vault or the pods something.
    pub(super) fn leads(&self) -> bool {
        !self.leadership.ended.is_cancelled() && self.ports.ledger.holds_lease(self.leadership.author.term)
    }

    /// In `0.0..1.0`.
    pub(super) fn jitter(&self) -> f64 {
        (self.ports.random.next_u64() >> 11) as f64 / (1u64 << 53) as f64
    }
}

/// Slots for workers. Not a semaphore, because no task waits here: the service's loop checks for a free slot before
/// it takes a pod out of the queue, and is notified when there is one again.
#[derive(Clone)]
pub(super) struct WorkerSlots(Arc<SlotCounter>);

struct SlotCounter {
    max: usize,
    taken: AtomicUsize,
    slot_freed: Arc<Notify>,
}

/// Released on drop.
pub(super) struct WorkerSlot(WorkerSlots);

impl WorkerSlots {
    fn new(max: usize, slot_freed: &Arc<Notify>) -> Self {
        Self(Arc::new(SlotCounter { max, taken: AtomicUsize::new(0), slot_freed: slot_freed.clone() }))
    }

    pub(super) fn are_full(&self) -> bool {
        self.0.taken.load(Ordering::Relaxed) >= self.0.max
    }

    /// Call this after [`WorkerSlots::are_full`].
    pub(super) fn acquire(&self) -> WorkerSlot {
        self.0.taken.fetch_add(1, Ordering::Relaxed);
        WorkerSlot(self.clone())
    }
}

impl Drop for WorkerSlot {
    fn drop(&mut self) {
        let SlotCounter { max, taken, slot_freed } = &*self.0.0;
        // Notify only if the loop may be waiting for a slot: otherwise each delivery would wake it twice more.
        if taken.fetch_sub(1, Ordering::Relaxed) >= *max {
            slot_freed.notify_one();
        }
    }
}

/// The semaphores here are never closed.
pub(super) async fn permit(semaphore: &Semaphore) -> Option<tokio::sync::SemaphorePermit<'_>> {
    semaphore.acquire().await.ok()
}
