//! An in-memory engine for tests and simulations that keeps readable and durable data apart.
//!
//! A killed process finds its writes in the page cache, so only this engine shows a missing sync: [`MemEngine::crash`]
//! drops all unsynced writes.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};

use super::engine::{Batch, Change, Engine, EngineError, Family, Record};

type Image = BTreeMap<Family, BTreeMap<Vec<u8>, Vec<u8>>>;

/// A simulated disk. Clones belong to one process; [`MemEngine::reopen`] returns the handle of the next process.
#[derive(Clone, Debug, Default)]
pub struct MemEngine {
    disk: Arc<Mutex<Disk>>,
    /// The number of crashes before this process started.
    boot: u64,
}

#[derive(Debug, Default)]
struct Disk {
    readable: Image,
    durable: Image,
    /// Batches since the last sync, in order.
    unsynced: Vec<Batch>,
    boots: u64,
    writes: u64,
    syncs: u64,
    /// The write fails that follows this many others.
    fail_write: Option<u64>,
    fail_sync: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MemFailure {
    #[error("a failure was injected")]
    Injected,
    #[error("this handle is from before the crash: a restarted node takes reopen()")]
    Crashed,
}

impl MemEngine {
    pub fn new() -> Self {
        Self::default()
    }

    /// Simulates a power failure: drops all unsynced writes. Handles from before it return errors.
    pub fn crash(&self) {
        self.crash_torn(0);
    }

    /// Simulates a power failure during writeback: of `n` unsynced writes the first `next_u64 % (n + 1)` survive.
    /// Returns how many.
    pub fn crash_torn(&self, next_u64: u64) -> usize {
        let mut guard = self.disk.lock();
        let disk = &mut *guard;
        let unsynced = std::mem::take(&mut disk.unsynced);
        let kept = usize::try_from(next_u64 % (unsynced.len() as u64 + 1)).unwrap_or(0);
        for batch in unsynced.into_iter().take(kept) {
            apply(&mut disk.durable, batch);
        }

        disk.readable = disk.durable.clone();
        disk.boots += 1;
        kept
    }

    /// The handle of a process that starts now. Without a crash all writes are still there, as after a killed process.
    #[must_use]
    pub fn reopen(&self) -> Self {
        Self { disk: Arc::clone(&self.disk), boot: self.disk.lock().boots }
    }

    /// A disk with a copy of all durable data, as from a backup.
    #[must_use]
    pub fn copy(&self) -> Self {
        let durable = self.disk.lock().durable.clone();
        let disk = Disk { readable: durable.clone(), durable, ..Disk::default() };
        Self { disk: Arc::new(Mutex::new(disk)), boot: 0 }
    }

    /// Makes the next write fail without an effect.
    pub fn fail_next_write(&self) {
        self.fail_write_after(0);
    }

    /// The same after this many successful writes.
    pub fn fail_write_after(&self, writes: u64) {
        let mut disk = self.disk.lock();
        disk.fail_write = Some(disk.writes + writes);
    }

    /// Makes the next sync fail without an effect.
    pub fn fail_next_sync(&self) {
        self.disk.lock().fail_sync = true;
    }

    pub fn writes(&self) -> u64 {
        self.disk.lock().writes
    }

    pub fn syncs(&self) -> u64 {
        self.disk.lock().syncs
    }

    /// The number of batches that a crash would drop.
    pub fn unsynced(&self) -> usize {
        self.disk.lock().unsynced.len()
    }

    /// Changes the bytes of a record in both images. Returns whether the record exists.
    pub fn damage(&self, family: Family, key: &[u8], with: impl Fn(&mut Vec<u8>)) -> bool {
        let mut guard = self.disk.lock();
        let disk = &mut *guard;
        let mut found = false;
        for image in [&mut disk.readable, &mut disk.durable] {
            if let Some(value) = image.get_mut(&family).and_then(|records| records.get_mut(key)) {
                with(value);
                found = true;
            }
        }

        found
    }

    /// The disk, if this handle's process has not crashed.
    fn running(&self, operation: &'static str) -> Result<MutexGuard<'_, Disk>, EngineError> {
        let disk = self.disk.lock();
        if disk.boots == self.boot { Ok(disk) } else { Err(failure(operation, MemFailure::Crashed)) }
    }
}

fn failure(operation: &'static str, cause: MemFailure) -> EngineError {
    EngineError { operation, cause: Box::new(cause) }
}

fn apply(image: &mut Image, batch: Batch) {
    for change in batch.0 {
        match change {
            Change::Put(family, key, value) => {
                image.entry(family).or_default().insert(key, value);
            }
            Change::Delete(family, key) => {
                image.entry(family).or_default().remove(&key);
            }
            // A map panics if a range ends before it starts.
            Change::DeleteRange(_, range) if range.start >= range.end => {}
            Change::DeleteRange(family, range) => {
                image.entry(family).or_default().extract_if(range, |_, _| true).for_each(drop);
            }
        }
    }
}

impl Engine for MemEngine {
    fn write(&self, batch: Batch) -> Result<(), EngineError> {
        let mut disk = self.running("a write")?;
        if disk.fail_write == Some(disk.writes) {
            disk.fail_write = None;
            return Err(failure("a write", MemFailure::Injected));
        }

        disk.writes += 1;
        disk.unsynced.push(batch.clone());
        apply(&mut disk.readable, batch);
        Ok(())
    }

    fn sync(&self) -> Result<(), EngineError> {
        let mut guard = self.running("a sync")?;
        let disk = &mut *guard;
        if std::mem::take(&mut disk.fail_sync) {
            return Err(failure("a sync", MemFailure::Injected));
        }

        disk.syncs += 1;
        for batch in disk.unsynced.drain(..) {
            apply(&mut disk.durable, batch);
        }

        Ok(())
    }

    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        let disk = self.running("a read")?;
        Ok(disk.readable.get(&family).and_then(|records| records.get(key)).cloned())
    }

    fn scan(&self, family: Family, range: Range<Vec<u8>>, limit: usize) -> Result<Vec<Record>, EngineError> {
        let disk = self.running("a read")?;
        let records = disk.readable.get(&family).filter(|_| range.start < range.end);
        let found = records.into_iter().flat_map(|records| records.range(range.clone()));
        Ok(found.take(limit).map(|(key, value)| (key.clone(), value.clone())).collect())
    }

    fn last(&self, family: Family) -> Result<Option<Record>, EngineError> {
        let disk = self.running("a read")?;
        let last = disk.readable.get(&family).and_then(BTreeMap::last_key_value);
        Ok(last.map(|(key, value)| (key.clone(), value.clone())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::keys;

    fn put(index: u64) -> Batch {
        let mut batch = Batch::default();
        batch.put(Family::Log, keys::log(index), [1]);
        batch
    }

    fn indexes(engine: &MemEngine) -> Vec<u64> {
        let records = engine.scan(Family::Log, keys::all(), usize::MAX).unwrap();
        records.iter().filter_map(|(key, _)| keys::log_index(key)).collect()
    }

    #[test]
    fn crash_drops_exactly_the_unsynced_writes() {
        let engine = MemEngine::new();
        for index in 1..=3 {
            engine.write(put(index)).unwrap();
        }

        engine.sync().unwrap();
        engine.write(put(4)).unwrap();

        let mut purge = Batch::default();
        engine.write(purge.delete_range(Family::Log, keys::log_through(2)).clone()).unwrap();
        assert_eq!((indexes(&engine), engine.unsynced()), (vec![3, 4], 2));

        engine.crash();
        assert_eq!(indexes(&engine.reopen()), [1, 2, 3]);
    }

    #[test]
    fn torn_crash_keeps_a_prefix_of_unsynced_writes() {
        for (next_u64, expected) in [(0, vec![]), (1, vec![1]), (2, vec![1, 2]), (3, vec![1, 2, 3]), (4, vec![])] {
            let engine = MemEngine::new();
            for index in 1..=3 {
                engine.write(put(index)).unwrap();
            }
            assert_eq!(engine.crash_torn(next_u64), expected.len());
            assert_eq!(indexes(&engine.reopen()), expected, "{next_u64}");
        }
    }

    #[test]
    fn killed_process_loses_writes_only_on_power_failure() {
        let engine = MemEngine::new();
        engine.write(put(1)).unwrap();
        let restarted = engine.reopen();
        assert_eq!(indexes(&restarted), [1]);
        restarted.crash();
        assert_eq!(indexes(&engine.reopen()), Vec::<u64>::new());
    }

    #[test]
    fn crashed_process_cannot_write() {
        let old = MemEngine::new();
        let clone = old.clone();
        old.crash();

        for handle in [&old, &clone] {
            assert!(handle.write(put(1)).is_err() && handle.sync().is_err() && handle.last(Family::Log).is_err());
        }

        old.reopen().write(put(1)).unwrap();
    }

    #[test]
    fn injected_failure_changes_nothing() {
        let engine = MemEngine::new();
        engine.fail_next_write();
        engine.write(put(1)).unwrap_err();
        engine.write(put(2)).unwrap();
        engine.fail_next_sync();
        engine.sync().unwrap_err();
        assert_eq!((indexes(&engine), engine.syncs(), engine.unsynced()), (vec![2], 0, 1));
    }
}
