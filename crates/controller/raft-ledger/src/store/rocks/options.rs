//! RocksDB's options. The budget is 15 MiB of resident memory and 64 MiB of disk.

use rocksdb::statistics::StatsLevel;
use rocksdb::{BlockBasedOptions, Cache, DBCompressionType, DBRecoveryMode, InfoLogger, LogLevel, Options};

use crate::store::engine::Family;

/// The block cache of all families. Reads of the log are at its end, which is in the page cache anyway.
const CACHE_BYTES: usize = 4 << 20;

/// The memtable of the log. There are two while one is flushed.
const TABLE_BYTES: usize = 2 << 20;

/// The memtable of snapshots, which are rare and not urgent.
const SNAPSHOT_TABLE_BYTES: usize = 1 << 20;

/// The buffer size of a compaction. The defaults (2 MB for each file that is read, 1 MB for each that is written) are
/// for spinning disks, and would be most of this process's memory.
const COMPACTION_BYTES: usize = 256 << 10;

/// The memtable of the few small records.
const META_TABLE_BYTES: usize = 256 << 10;

/// One memtable is written while one is flushed. With more, a slow disk would use memory instead of slowing the writer.
const TABLES: i32 = 2;

/// Table files that are kept open. There are only a few dozen, of 2 MB each.
const OPEN_FILES: i32 = 64;

/// One flush and one compaction at a time.
const BACKGROUND_JOBS: i32 = 2;

/// If the write-ahead log is larger, RocksDB flushes the family that keeps the oldest file. Otherwise the rarely
/// written meta family would keep all files.
const WAL_BYTES: u64 = 8 << 20;

/// The size of a table file. As small as a memtable, because a purge frees the disk file by file.
const FILE_BYTES: u64 = TABLE_BYTES as u64;

/// RocksDB starts a new manifest at this size (the default is a gigabyte), and allocates it in these steps (the default
/// is 4 MB).
const MANIFEST_BYTES: usize = 1 << 20;
const MANIFEST_STEP_BYTES: usize = 64 << 10;

/// Options of the database. `log` receives RocksDB's own log, from warnings on.
pub(super) fn database(statistics: bool, log: impl Fn(&str) + Send + Sync + 'static) -> Options {
    let mut options = Options::default();
    options.create_if_missing(true);
    options.create_missing_column_families(true);
    options.set_max_open_files(OPEN_FILES);

    options.set_max_file_opening_threads(1);
    options.set_max_background_jobs(BACKGROUND_JOBS);
    options.set_compaction_readahead_size(COMPACTION_BYTES);
    options.set_writable_file_max_buffer_size(COMPACTION_BYTES as u64);
    options.set_max_total_wal_size(WAL_BYTES);
    options.set_max_manifest_file_size(MANIFEST_BYTES);
    options.set_manifest_preallocation_size(MANIFEST_STEP_BYTES);

    // Drops an incomplete write at the end of the log: it was never acknowledged. Damage before the end is an error.
    // RocksDB's default would silently drop acknowledged writes after the damage.
    options.set_wal_recovery_mode(DBRecoveryMode::TolerateCorruptedTailRecords);

    // Reports a closed log file that is missing or shorter than at its last sync. The newest one is not tracked.
    options.set_track_and_verify_wals_in_manifest(true);

    // Atomic flush is for databases without a write-ahead log. With a log, RocksDB syncs the closed log files before a
    // flush counts (`FlushMemTableToOutputFile`), so no family gets ahead of the others. Atomic flush would flush the
    // few bytes of meta with each memtable of the log.
    options.set_atomic_flush(false);

    // Calls return their errors, so there is no LOG file, which would be a new one at each start. `open` uses the last
    // warning to name the damaged file.
    options.set_keep_log_file_num(1);

    let on_line = move |level, line: &str| {
        // RocksDB logs hundreds of options at each start, whatever the level.
        if matches!(level, LogLevel::Warn | LogLevel::Error | LogLevel::Fatal) {
            log(line);
        }
    };
    options.set_info_logger(InfoLogger::new_callback_logger(LogLevel::Warn, on_line));
    options.set_stats_dump_period_sec(0);
    options.set_stats_persist_period_sec(0);

    if statistics {
        options.enable_statistics();
        options.set_statistics_level(StatsLevel::ExceptHistogramOrTimers);
    }

    options
}

pub(super) fn cache() -> Cache {
    Cache::new_lru_cache(CACHE_BYTES)
}

pub(super) fn family(family: Family, cache: &Cache) -> Options {
    let mut blocks = BlockBasedOptions::default();
    blocks.set_block_cache(cache);
    blocks.set_cache_index_and_filter_blocks(true);

    let mut options = Options::default();
    options.set_block_based_table_factory(&blocks);
    options.set_write_buffer_size(match family {
        Family::Meta => META_TABLE_BYTES,
        Family::Log => TABLE_BYTES,
        Family::Snapshot => SNAPSHOT_TABLE_BYTES,
    });

    options.set_max_write_buffer_number(TABLES);
    options.set_target_file_size_base(FILE_BYTES);

    // Explicit, although no codec is compiled in: compressed data could not be opened without it.
    options.set_compression_type(DBCompressionType::None);
    options
}
