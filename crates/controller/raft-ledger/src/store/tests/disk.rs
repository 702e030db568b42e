//! The storage stays small on disk and in memory, however much is written.

use std::path::Path;
use std::time::{Duration, Instant};

use super::damage::{child, child_dir};
use crate::store::engine::{Batch, Engine, Family};
use crate::store::keys;
use crate::store::rocks::{RocksEngine, disk_bytes};

const DISK_BYTES: u64 = 64 << 20;

/// The limit for the memory of RocksDB's memtables, cache and buffers, including what the allocator keeps. Code and
/// mapped files do not count, because the kernel can drop them.
const RESIDENT_BYTES: u64 = 15 << 20;

/// Printed by the child process after it has measured.
const MEASURED: &str = "15 MB of log, 4 snapshots of 8 MiB";

/// Records that a purge keeps.
const KEPT: u64 = 1_000;

/// Writes `records` log records in groups of 100, purges old ones after every 5,000, and replaces a snapshot of
/// `snapshot_bytes` every `records / snapshots`. Returns the maximum disk and memory usage.
fn run(dir: &Path, records: u64, snapshots: u64, snapshot_bytes: usize) -> (u64, u64) {
    let before = resident();
    let engine = RocksEngine::open(dir).unwrap();
    let (mut disk, mut memory) = (0, 0);
    let mut sequence = 0_u64;
    for first in (0..records).step_by(100) {
        let mut batch = Batch::default();
        for index in first..first + 100 {
            batch.put(Family::Log, keys::log(index), noise(&mut sequence, 250));
        }

        engine.write(batch).unwrap();
        if first % 5_000 == 0 && first > KEPT {
            let mut batch = Batch::default();
            batch.put(Family::Meta, "purged", (first - KEPT).to_be_bytes());
            batch.delete_range(Family::Log, keys::log_through(first - KEPT));
            engine.write(batch).unwrap();
            engine.sync().unwrap();
            disk = disk.max(disk_bytes(dir).unwrap());
            memory = memory.max(resident().saturating_sub(before));
        }

        if first % (records / snapshots) == 0 {
            replace_snapshot(&engine, first, snapshot_bytes, &mut sequence);
            disk = disk.max(disk_bytes(dir).unwrap());
            memory = memory.max(resident().saturating_sub(before));
        }
    }

    (disk, memory)
}

fn replace_snapshot(engine: &RocksEngine, number: u64, bytes: usize, sequence: &mut u64) {
    for piece in 0..bytes.div_ceil(keys::SNAPSHOT_PIECE_BYTES) {
        let mut batch = Batch::default();
        let key = keys::snapshot_piece(number, u32::try_from(piece).unwrap());
        batch.put(Family::Snapshot, key, noise(sequence, keys::SNAPSHOT_PIECE_BYTES));
        engine.write(batch).unwrap();
    }

    let mut batch = Batch::default();
    batch.put(Family::Meta, "snapshot", number.to_be_bytes());
    batch.delete_range(Family::Snapshot, keys::snapshots_before(number));
    engine.write(batch).unwrap();
    engine.sync().unwrap();
}

/// Incompressible bytes.
fn noise(sequence: &mut u64, length: usize) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(length + 8);
    while bytes.len() < length {
        *sequence = sequence.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (*sequence ^ (*sequence >> 31)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        bytes.extend_from_slice(&mixed.to_le_bytes());
    }

    bytes.truncate(length);
    bytes
}

/// The anonymous memory of this process.
fn resident() -> u64 {
    let text = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = text.lines().find_map(|line| line.strip_prefix("RssAnon:")).unwrap();
    line.trim().trim_end_matches(" kB").parse::<u64>().unwrap() * 1024
}

/// The lowest disk usage within two seconds: compaction continues after the last write.
fn lowest_disk_usage(dir: &Path) -> u64 {
    let start = Instant::now();
    let mut least = u64::MAX;
    while least > 3 << 20 && start.elapsed() < Duration::from_secs(2) {
        least = least.min(disk_bytes(dir).unwrap());
        std::thread::yield_now();
    }

    least
}

/// Runs in its own process, so that the memory of other tests does not count.
#[test]
fn disk_and_memory_usage_stay_within_limits() {
    let Some(dir) = child_dir() else {
        let dir = tempfile::tempdir().unwrap();
        let test = "disk_and_memory_usage_stay_within_limits";
        let output = child(test, dir.path()).wait_with_output().unwrap();
        let printed = String::from_utf8_lossy(&output.stdout);
        assert!(output.status.success() && printed.contains(MEASURED), "{printed}");
        return;
    };

    let (disk, memory) = run(&dir, 60_000, 4, 8 << 20);
    println!("{MEASURED}: at most {disk} bytes on disk, {memory} in memory");
    assert!(disk < DISK_BYTES, "{disk}");
    assert!(memory < RESIDENT_BYTES, "{memory}");
}

#[test]
fn deleted_snapshot_frees_its_disk_space() {
    let dir = tempfile::tempdir().unwrap();
    let engine = RocksEngine::open(dir.path()).unwrap();
    replace_snapshot(&engine, 1, 20 << 20, &mut 0);
    assert!(disk_bytes(dir.path()).unwrap() > 20 << 20);

    replace_snapshot(&engine, 2, 1 << 10, &mut 0);
    let left = lowest_disk_usage(dir.path());
    assert!(left < 12 << 20, "{left}");
    assert_eq!(engine.scan(Family::Snapshot, keys::all(), 9).unwrap().len(), 1);
}
