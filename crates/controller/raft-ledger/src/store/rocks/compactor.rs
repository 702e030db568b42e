//! Frees the disk space of deleted snapshots.
//!
//! RocksDB drops the records of a deleted range only when it compacts their files. It does so for the log, which keeps
//! growing, but for a snapshot of 20 MiB only with the next snapshot. So this thread asks for the compaction, which
//! takes as long as reading the range. `delete_files_in_range` would be faster, but could delete newer records.

use std::ops::Range;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::JoinHandle;

use parking_lot::Mutex;
use rocksdb::{CompactOptions, DB};

use crate::store::engine::Family;

/// One pending wake-up is enough: the thread takes all ranges that were added before it.
const WAKE_UPS: usize = 1;

pub(super) struct SnapshotCompactor {
    deleted: Arc<Mutex<Option<Range<Vec<u8>>>>>,
    wake: Option<SyncSender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl SnapshotCompactor {
    pub(super) fn start(db: &Arc<DB>) -> std::io::Result<Self> {
        let (wake, woken) = sync_channel(WAKE_UPS);
        let deleted = Arc::new(Mutex::new(None));
        let (db, ranges) = (Arc::clone(db), Arc::clone(&deleted));
        let thread =
            std::thread::Builder::new().name("store-compact".into()).spawn(move || run(&db, &ranges, &woken))?;
        Ok(Self { deleted, wake: Some(wake), thread: Some(thread) })
    }

    /// Requests the compaction of `range`, from which snapshots were deleted.
    pub(super) fn compact(&self, range: Range<Vec<u8>>) {
        let mut deleted = self.deleted.lock();
        *deleted = Some(match deleted.take() {
            Some(earlier) => earlier.start.min(range.start)..earlier.end.max(range.end),
            None => range,
        });
        drop(deleted);

        // If the channel is full, the thread is about to wake up.
        let _ = self.wake.as_ref().map(|wake| wake.try_send(()));
    }
}

impl Drop for SnapshotCompactor {
    fn drop(&mut self) {
        self.wake = None;
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

fn run(db: &DB, deleted: &Mutex<Option<Range<Vec<u8>>>>, woken: &Receiver<()>) {
    let mut options = CompactOptions::default();
    // Allows RocksDB's own compactions at the same time.
    options.set_exclusive_manual_compaction(false);

    while woken.recv().is_ok() {
        let range = deleted.lock().take();
        if let (Some(range), Some(family)) = (range, db.cf_handle(Family::Snapshot.name())) {
            db.compact_range_cf_opt(family, Some(range.start), Some(range.end), &options);
        }
    }
}
