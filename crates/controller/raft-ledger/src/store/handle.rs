//! The handle of the store. Writes are applied in the order of the calls (of the first polls, for futures).
//!
//! A store either has its own threads, or runs inline for simulations, which threads would make non-deterministic.

use std::ops::Range;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};

use super::engine::{Batch, Engine, Family, Record};
use super::writer::{Core, Job, OnDurable, StoreError, Threads};

#[derive(Clone)]
pub struct Store(Arc<Inner>);

struct Inner {
    core: Arc<Core>,
    mode: Mode,
}

enum Mode {
    Inline,
    /// `None` once the store is closed.
    Threads(Mutex<Option<(mpsc::Sender<Job>, Threads)>>),
}

impl Store {
    /// A store with its own threads for all writes.
    pub fn start(engine: impl Engine) -> std::io::Result<Self> {
        let core = Arc::new(Core::new(engine));
        let threads = Threads::start(&core)?;
        Ok(Self(Arc::new(Inner { core, mode: Mode::Threads(Mutex::new(Some(threads))) })))
    }

    /// A store that does everything in the calling task, with one sync for each commit. For simulations: with a real
    /// disk it would block the runtime.
    pub fn inline(engine: impl Engine) -> Self {
        Self(Arc::new(Inner { core: Arc::new(Core::new(engine)), mode: Mode::Inline }))
    }

    /// Returns once `batch` is readable. It becomes durable with the next durable batch.
    pub async fn write(&self, batch: Batch) -> Result<(), StoreError> {
        self.submit(batch, None).await
    }

    /// Returns once `batch` is durable. Once it is queued it is written, even if the caller stops waiting.
    ///
    /// After an error it is unknown whether `batch` is on disk.
    pub async fn commit(&self, batch: Batch) -> Result<(), StoreError> {
        let (answer, durable) = oneshot::channel();
        // The caller may have stopped waiting.
        self.submit(batch, Some(Box::new(move |outcome| drop(answer.send(outcome))))).await?;
        durable.await.unwrap_or_else(|_| Err(self.0.core.dropped_error()))
    }

    /// Returns once `batch` is readable. Calls `on_durable` exactly once, when the batch is durable or has failed: in
    /// the order of the calls, on the sync thread (inline: before this returns). It must not block. If the caller stops
    /// waiting while the queue is full, nothing is written and `on_durable` is not called.
    pub async fn append(
        &self,
        batch: Batch,
        on_durable: impl FnOnce(Result<(), StoreError>) + Send + 'static,
    ) -> Result<(), StoreError> {
        self.submit(batch, Some(Box::new(on_durable))).await
    }

    /// Runs a long computation, such as encoding a whole ledger, on another thread. Inline it runs in the calling task.
    pub async fn run_blocking<R: Send + 'static>(
        &self,
        compute: impl FnOnce() -> R + Send + 'static,
    ) -> std::io::Result<R> {
        match self.0.mode {
            Mode::Inline => Ok(compute()),
            Mode::Threads(_) => tokio::task::spawn_blocking(compute).await.map_err(std::io::Error::other),
        }
    }

    async fn submit(&self, batch: Batch, durable: Option<OnDurable>) -> Result<(), StoreError> {
        let core = &self.0.core;
        let Mode::Threads(threads) = &self.0.mode else {
            let written = core.write(batch);
            if let Some(durable) = durable {
                durable(written.clone().and_then(|()| core.sync()));
            }
            return written;
        };

        let queue = threads.lock().as_ref().map(|(queue, _)| queue.clone());
        let (readable, answer) = oneshot::channel();
        let unsent = match queue {
            Some(queue) => queue.send(Job { batch, readable, durable }).await.err().map(|unsent| unsent.0.durable),
            None => Some(durable),
        };

        if let Some(durable) = unsent {
            let error = core.dropped_error();
            durable.into_iter().for_each(|durable| durable(Err(error.clone())));
            return Err(error);
        }

        answer.await.unwrap_or_else(|_| Err(core.dropped_error()))
    }

    /// Blocks, but briefly: the record is usually in RocksDB's cache or in the page cache.
    pub fn get(&self, family: Family, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        self.0.core.read(|engine| engine.get(family, key))
    }

    /// The first `limit` records of `range`, in order. Blocks like [`Store::get`].
    pub fn scan(&self, family: Family, range: Range<Vec<u8>>, limit: usize) -> Result<Vec<Record>, StoreError> {
        self.0.core.read(|engine| engine.scan(family, range, limit))
    }

    /// The record with the greatest key. Blocks like [`Store::get`].
    pub fn last(&self, family: Family) -> Result<Option<Record>, StoreError> {
        self.0.core.read(|engine| engine.last(family))
    }

    /// Waits for the first failed write or sync. The process has to end then.
    pub async fn failed(&self) -> StoreError {
        self.0.core.failed().await
    }

    /// Finishes all queued writes, ends the threads and closes the directory, for all clones. Later calls return
    /// [`StoreError::Closed`]. Dropping the last clone does the same, and blocks.
    pub async fn close(&self) {
        match &self.0.mode {
            Mode::Inline => self.0.core.close(),
            Mode::Threads(threads) => {
                let threads = threads.lock().take();
                if let Some((queue, threads)) = threads {
                    drop(queue);
                    self.0.core.closed().await;
                    // They have no work left, so this does not block.
                    threads.join();
                }

                // Another clone may already be closing the store.
                self.0.core.closed().await;
            }
        }
    }
}

impl Drop for Inner {
    fn drop(&mut self) {
        let Mode::Threads(threads) = &self.mode else { return };
        let threads = threads.lock().take();
        if let Some((queue, threads)) = threads {
            drop(queue);
            threads.join();
        }
    }
}
