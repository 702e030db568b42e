//! The two threads that write to the engine.
//!
//! The first writes each batch and reports it as readable. The second syncs, and reports all batches that were written
//! before the sync began as durable. So a slow disk delays only callers that wait for durability, and they share syncs.
//!
//! Nothing is written after the first failure: the state on disk is unknown then, and a later sync may succeed although
//! data was lost.

use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::{Builder, JoinHandle};
use std::time::Instant;

use parking_lot::RwLock;
use tokio::sync::{mpsc, oneshot, watch};

use super::engine::{Batch, Engine, EngineError};
use util::log_limit::LogLimit;

/// The size of the writer's queue. If it is full, callers wait: a slow disk slows Raft down instead of using memory.
pub const QUEUE: usize = 64;

/// The number of written batches that may wait for a sync. Beyond it the writer waits.
pub const UNSYNCED: usize = 256;

/// A healthy disk syncs within 10 ms, a busy one within 100.
const SLOW_SYNC_MS: u128 = 250;

#[derive(Clone, Debug, thiserror::Error)]
pub enum StoreError {
    /// This or an earlier write or sync failed. The store accepts nothing more: restart the process.
    #[error("the storage has failed, and accepts no more writes")]
    Poisoned(#[source] Arc<EngineError>),
    #[error("the storage cannot be read")]
    Read(#[source] Arc<EngineError>),
    #[error("the storage is closed")]
    Closed,
}

/// Called with the result once a batch is durable or has failed.
pub(super) type OnDurable = Box<dyn FnOnce(Result<(), StoreError>) + Send>;

pub(super) struct Job {
    pub(super) batch: Batch,
    pub(super) readable: oneshot::Sender<Result<(), StoreError>>,
    pub(super) durable: Option<OnDurable>,
}

/// The engine and its state, shared by both modes of the store.
pub(super) struct Core {
    /// `None` once it is closed; another process can open the directory then.
    engine: RwLock<Option<Box<dyn Engine>>>,
    failure: watch::Sender<Option<Arc<EngineError>>>,
    closed: watch::Sender<bool>,
}

impl Core {
    pub(super) fn new(engine: impl Engine) -> Self {
        Self {
            engine: RwLock::new(Some(Box::new(engine))),
            failure: watch::Sender::new(None),
            closed: watch::Sender::new(false),
        }
    }

    pub(super) fn write(&self, batch: Batch) -> Result<(), StoreError> {
        self.change(|engine| engine.write(batch))
    }

    pub(super) fn sync(&self) -> Result<(), StoreError> {
        self.change(<dyn Engine>::sync)
    }

    fn change(&self, change: impl FnOnce(&dyn Engine) -> Result<(), EngineError>) -> Result<(), StoreError> {
        self.with(change)?.map_err(|error| self.poison(error))
    }

    pub(super) fn read<T>(&self, read: impl FnOnce(&dyn Engine) -> Result<T, EngineError>) -> Result<T, StoreError> {
        self.with(read)?.map_err(|error| StoreError::Read(Arc::new(error)))
    }

    fn with<T>(&self, work: impl FnOnce(&dyn Engine) -> T) -> Result<T, StoreError> {
        if let Some(cause) = &*self.failure.borrow() {
            return Err(StoreError::Poisoned(Arc::clone(cause)));
        }
        let engine = self.engine.read();
        engine.as_deref().map(work).ok_or(StoreError::Closed)
    }

    /// Keeps the first cause: all later calls return it.
    fn poison(&self, cause: EngineError) -> StoreError {
        let mut first = Arc::new(cause);
        self.failure.send_if_modified(|failure| {
            let is_first = failure.is_none();
            first = Arc::clone(failure.get_or_insert_with(|| Arc::clone(&first)));
            is_first
        });

        StoreError::Poisoned(first)
    }

    /// Waits for the first failure.
    pub(super) async fn failed(&self) -> StoreError {
        let mut failure = self.failure.subscribe();
        let cause = failure.wait_for(Option::is_some).await.ok().and_then(|cause| cause.clone());
        match cause {
            Some(cause) => StoreError::Poisoned(cause),
            // Its sender lives as long as `self`.
            None => std::future::pending().await,
        }
    }

    /// The error for a caller whose request was dropped.
    pub(super) fn dropped_error(&self) -> StoreError {
        self.failure.borrow().as_ref().map_or(StoreError::Closed, |cause| StoreError::Poisoned(Arc::clone(cause)))
    }

    /// Drops the engine once no reader uses it.
    pub(super) fn close(&self) {
        drop(self.engine.write().take());
        self.closed.send_replace(true);
    }

    pub(super) async fn closed(&self) {
        // Its sender lives as long as `self`.
        let _ = self.closed.subscribe().wait_for(|closed| *closed).await;
    }
}

/// Handles the end of a thread, also after a panic.
struct ThreadGuard {
    core: Arc<Core>,
    /// Set for the sync thread, which uses the engine last.
    closes: bool,
}

impl Drop for ThreadGuard {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.core.poison(EngineError { operation: "the storage's thread", cause: "it panicked".into() });
        }
        if self.closes {
            self.core.close();
        }
    }
}

pub(super) struct Threads([JoinHandle<()>; 2]);

impl Threads {
    /// The threads end, and close the core, when all senders of the queue are dropped and the queue is empty.
    pub(super) fn start(core: &Arc<Core>) -> std::io::Result<(mpsc::Sender<Job>, Self)> {
        let (queue, jobs) = mpsc::channel(QUEUE);
        let (written, waiting) = sync_channel(UNSYNCED);
        let guard = ThreadGuard { core: Arc::clone(core), closes: true };
        let syncer = Builder::new().name("store-sync".into()).spawn(move || sync_all(&guard.core, &waiting))?;
        let guard = ThreadGuard { core: Arc::clone(core), closes: false };
        let writer = Builder::new().name("store-write".into()).spawn(move || write_all(&guard.core, jobs, &written))?;
        Ok((queue, Self([writer, syncer])))
    }

    /// Waits for both threads. Does nothing on one of them: a callback may drop the last handle.
    pub(super) fn join(self) {
        let here = std::thread::current().id();
        if self.0.iter().all(|thread| thread.thread().id() != here) {
            // A panic has already poisoned the core.
            self.0.into_iter().for_each(|thread| drop(thread.join()));
        }
    }
}

fn write_all(core: &Core, mut jobs: mpsc::Receiver<Job>, written: &SyncSender<OnDurable>) {
    while let Some(job) = jobs.blocking_recv() {
        // The caller may have stopped waiting.
        let _ = job.readable.send(core.write(job.batch));

        // A failed write is also reported by the sync thread, so that callbacks run in the order of the calls.
        if let Some(Err(unsent)) = job.durable.map(|durable| written.send(durable)) {
            // The sync thread has panicked.
            (unsent.0)(Err(core.dropped_error()));
        }
    }
}

fn sync_all(core: &Core, waiting: &Receiver<OnDurable>) {
    let log_limit = LogLimit::<()>::default();
    while let Ok(first) = waiting.recv() {
        // All batches in the channel were written before this sync.
        let group: Vec<OnDurable> = std::iter::once(first).chain(waiting.try_iter().take(UNSYNCED)).collect();
        let start = Instant::now();
        let outcome = core.sync();

        if let took @ SLOW_SYNC_MS.. = start.elapsed().as_millis()
            && let Some(omitted) = log_limit.admit(())
        {
            tracing::warn!(
                omitted,
                "the disk of raftDir is slow: a sync took {took} ms, and each delivery waits for two on a majority of the replicas; use faster storage"
            );
        }

        group.into_iter().for_each(|durable| durable(outcome.clone()));
    }
}
