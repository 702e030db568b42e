//! The engine on disk: RocksDB, with one column family for each [`Family`] and one write-ahead log for all.
//!
//! RocksDB's lock keeps other processes out. A directory that is damaged, in use or of a newer format is not opened; the
//! error says what to do.

mod compactor;
mod options;

use std::collections::HashSet;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rocksdb::statistics::Ticker;
use rocksdb::{
    ColumnFamily, ColumnFamilyDescriptor, DB, Direction, ErrorKind, IteratorMode, Options, ReadOptions, WriteBatch,
    WriteOptions,
};

use super::engine::{Batch, Change, Engine, EngineError, Family, Record};
use super::rocks_error::RocksError;
use compactor::SnapshotCompactor;

/// The unit of `st_blocks`, whatever the block size of the disk.
const STAT_BLOCK_BYTES: u64 = 512;

/// A flush of 2 MiB takes seconds on the slowest disk. A longer stall means that a compaction has no room.
const STALL_LIMIT: Duration = Duration::from_secs(60);

/// Between two tries of a stalled write. A flush on a fast disk takes a few of these.
const STALL_PAUSE: Duration = Duration::from_millis(2);

const WRITE: &str = "a write to the storage";

#[derive(Debug, thiserror::Error)]
#[error("cannot open the storage {}: {cause}", dir.display())]
pub struct OpenError {
    pub dir: PathBuf,
    pub cause: RocksError,
}

pub struct RocksEngine {
    // Dropped before `db`: its thread holds the database.
    compactor: SnapshotCompactor,
    db: Arc<DB>,
}

/// Counts RocksDB's syncs. It does not keep the directory open.
#[derive(Clone)]
pub struct WalSyncs(Arc<Options>);

impl WalSyncs {
    /// Includes the syncs of the write-ahead log that RocksDB does itself before it flushes a memtable.
    pub fn count(&self) -> u64 {
        self.0.get_ticker_count(Ticker::WalFileSynced)
    }
}

impl RocksEngine {
    /// Opens `dir`, and creates it if it is missing. After an error nothing in it has changed.
    pub fn open(dir: &Path) -> Result<Self, OpenError> {
        Self::open_with(dir, false).map(|(engine, _)| engine)
    }

    /// Like [`RocksEngine::open`], with a count of syncs. For tests: the statistics use 75 kB for each core.
    pub fn open_counted(dir: &Path) -> Result<(Self, WalSyncs), OpenError> {
        Self::open_with(dir, true)
    }

    fn open_with(dir: &Path, statistics: bool) -> Result<(Self, WalSyncs), OpenError> {
        let open_error = |cause| OpenError { dir: dir.to_owned(), cause };
        let failed = |error: io::Error| open_error(RocksError::parse(&error.to_string(), None));
        create_durably(dir).map_err(failed)?;
        check_log(dir).map_err(failed)?;

        // RocksDB's error says that a log is damaged. Only the warning before it names the file and the size of the
        // damage.
        let warning = Arc::new(Mutex::new(None));
        let keep = Arc::clone(&warning);
        let options = options::database(statistics, move |line| {
            tracing::debug!(rocksdb = line, "warning from RocksDB");
            if line.contains("dropping") {
                *keep.lock() = Some(line.to_owned());
            }
        });

        let cache = options::cache();
        let families =
            Family::ALL.map(|family| ColumnFamilyDescriptor::new(family.name(), options::family(family, &cache)));
        let db = DB::open_cf_descriptors(&options, dir, families).map_err(|error| {
            let context = warning.lock();
            open_error(RocksError::parse(error.as_ref(), context.as_deref()))
        })?;

        let db = Arc::new(db);
        let compactor = SnapshotCompactor::start(&db).map_err(failed)?;
        Ok((Self { compactor, db }, WalSyncs(Arc::new(options))))
    }

    /// RocksDB stalls writes while it flushes, and would wait forever if that flush finds the disk full. So the wait is
    /// here, where the next try gets the error.
    #[expect(clippy::disallowed_methods, reason = "writes block, on the store's own thread")]
    fn write_within(&self, batch: &Batch, limit: Duration) -> Result<(), EngineError> {
        let (mut options, began) = (WriteOptions::default(), Instant::now());
        options.set_no_slowdown(true);

        loop {
            match self.db.write_opt(self.writes(batch)?, &options) {
                Err(error) if error.kind() == ErrorKind::Incomplete => {}
                result => return result.map_err(failed(WRITE)),
            }

            if began.elapsed() >= limit {
                let cause =
                    format!("it has stalled for {limit:?}: free up space on the disk of raftDir, or use a faster one");
                return Err(EngineError { operation: WRITE, cause: cause.into() });
            }

            std::thread::sleep(STALL_PAUSE);
        }
    }

    fn writes(&self, batch: &Batch) -> Result<WriteBatch, EngineError> {
        let mut writes = WriteBatch::default();
        for change in &batch.0 {
            match change {
                Change::Put(family, key, value) => writes.put_cf(self.family(*family)?, key, value),
                Change::Delete(family, key) => writes.delete_cf(self.family(*family)?, key),
                // RocksDB rejects a range that ends before it starts.
                Change::DeleteRange(_, range) if range.is_empty() => {}
                Change::DeleteRange(family, range) => {
                    writes.delete_range_cf(self.family(*family)?, &range.start, &range.end);
                }
            }
        }

        Ok(writes)
    }

    fn family(&self, family: Family) -> Result<&ColumnFamily, EngineError> {
        self.db.cf_handle(family.name()).ok_or_else(|| EngineError {
            operation: "a lookup of a column family",
            cause: Box::new(RocksError::parse("Corruption: a column family is missing", None)),
        })
    }
}

impl Drop for RocksEngine {
    fn drop(&mut self) {
        // Stops a compaction that is running: the next process wants the directory and will repeat it.
        self.db.cancel_all_background_work(true);
    }
}

/// The disk usage of `dir` in allocated blocks: RocksDB allocates log files ahead of the writes.
pub fn disk_bytes(dir: &Path) -> io::Result<u64> {
    let mut sum = 0;
    for entry in fs::read_dir(dir)? {
        // RocksDB may have removed the file meanwhile.
        sum += entry?.metadata().map_or(0, |metadata| metadata.blocks() * STAT_BLOCK_BYTES);
    }
    Ok(sum)
}

/// Creates `dir` and syncs its parent, so that it survives a power failure. RocksDB syncs only the directory's content.
fn create_durably(dir: &Path) -> io::Result<()> {
    if dir.as_os_str().is_empty() || dir.is_dir() {
        return Ok(());
    }

    let parent = dir.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    create_durably(parent)?;

    match fs::create_dir(dir) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => Err(error),
        _ => File::open(parent)?.sync_all(),
    }
}

/// Rejects a directory with tables but without a write-ahead log. RocksDB always has one, and would start without the
/// acknowledged writes in it.
fn check_log(dir: &Path) -> io::Result<()> {
    let mut extensions = HashSet::new();
    for file in fs::read_dir(dir)? {
        extensions.extend(file?.path().extension().map(OsStr::to_owned));
    }

    if extensions.contains(OsStr::new("sst")) && !extensions.contains(OsStr::new("log")) {
        return Err(io::Error::other("Corruption: there is no write-ahead log (*.log)"));
    }

    Ok(())
}

fn failed(operation: &'static str) -> impl Fn(rocksdb::Error) -> EngineError {
    move |error| EngineError { operation, cause: Box::new(RocksError::parse(error.as_ref(), None)) }
}

impl Engine for RocksEngine {
    fn write(&self, batch: Batch) -> Result<(), EngineError> {
        self.write_within(&batch, STALL_LIMIT)?;
        for change in batch.0 {
            if let Change::DeleteRange(Family::Snapshot, range) = change
                && !range.is_empty()
            {
                self.compactor.compact(range);
            }
        }

        Ok(())
    }

    fn sync(&self) -> Result<(), EngineError> {
        self.db.flush_wal(true).map_err(failed("a sync of the storage"))
    }

    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        self.db.get_cf(self.family(family)?, key).map_err(failed("a read of the storage"))
    }

    fn scan(&self, family: Family, range: Range<Vec<u8>>, limit: usize) -> Result<Vec<Record>, EngineError> {
        if range.start >= range.end {
            return Ok(Vec::new());
        }

        let mut options = ReadOptions::default();
        options.set_iterate_upper_bound(range.end);

        // A snapshot is read once, and would evict everything else from the cache.
        options.fill_cache(family != Family::Snapshot);

        let from = IteratorMode::From(&range.start, Direction::Forward);
        let records = self.db.iterator_cf_opt(self.family(family)?, options, from);
        let records = records.take(limit).map(|record| record.map(|(key, value)| (key.into_vec(), value.into_vec())));
        records.collect::<Result<_, _>>().map_err(failed("a read of the storage"))
    }

    fn last(&self, family: Family) -> Result<Option<Record>, EngineError> {
        let last = self.db.iterator_cf(self.family(family)?, IteratorMode::End).next().transpose();
        let last = last.map_err(failed("a read of the storage"))?;
        Ok(last.map(|(key, value)| (key.into_vec(), value.into_vec())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stalled_write_ends_with_an_error() {
        let dir = tempfile::tempdir().unwrap();
        let engine = RocksEngine::open(dir.path()).unwrap();
        let put = |key: &str| Batch::default().put(Family::Log, key, "x").clone();
        let log = engine.family(Family::Log).unwrap();
        engine.write(put("before")).unwrap();
        engine.db.flush_cf(log).unwrap();
        engine.db.set_options_cf(log, &[("level0_stop_writes_trigger", "1")]).unwrap();

        let error = engine.write_within(&put("stalled"), STALL_PAUSE).unwrap_err();
        assert!(error.cause.to_string().starts_with("it has stalled for 2ms: free up space"), "{error:?}");
        assert_eq!(engine.get(Family::Log, b"stalled").unwrap(), None);

        engine.db.set_options_cf(log, &[("level0_stop_writes_trigger", "36")]).unwrap();
        engine.write(put("after")).unwrap();
    }
}
