//! Storage that must be rejected, and failures that it must survive: kills, torn writes, flipped bytes, full disks.
//!
//! Some tests need their own process or file system, so they start themselves again as a child process.

use std::fs;
use std::io::{BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use super::{indexes, put};
use crate::store::engine::{Batch, Engine, Family};
use crate::store::keys;
use crate::store::rocks::{OpenError, RocksEngine};
use crate::store::rocks_error::{RocksError, RocksErrorKind};

/// Set in a child process, with its directory.
const CHILD: &str = "STORE_TEST_CHILD_DIR";

/// The directory, if this is a child process.
pub(super) fn child_dir() -> Option<PathBuf> {
    std::env::var_os(CHILD).map(PathBuf::from)
}

/// The arguments that run only `test`, and show its output.
fn only(test: &str) -> [&str; 2] {
    [test, "--nocapture"]
}

/// Starts `test` as a child process with `dir`.
pub(super) fn child(test: &str, dir: &Path) -> Child {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(only(test)).env(CHILD, dir);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap()
}

/// Runs `test` as a child process on an in-memory file system that `mount` mounts. It needs no root, because the child
/// has its own namespaces.
fn on_a_small_disk(test: &str, mount: &str) {
    let path = std::env::var_os("PATH").unwrap_or_default();
    for (program, package) in [("unshare", "util-linux"), ("mount", "mount")] {
        let found = std::env::split_paths(&path).any(|directory| directory.join(program).is_file());
        assert!(found, "this test needs `{program}`: install the package {package}");
    }

    let dir = tempfile::tempdir().unwrap();
    let script = format!("{mount} && exec \"$0\" \"$@\"");
    let mut command = Command::new("unshare");
    command.args(["--user", "--map-root-user", "--mount", "sh", "-c", &script]);
    command.arg(std::env::current_exe().unwrap()).args(only(test)).arg("--ignored").env(CHILD, dir.path());

    let output = command.output().unwrap();
    let (out, err) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(
        output.status.success() || !out.is_empty(),
        "this test needs user namespaces ({}): allow them, on Ubuntu with \
         `sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0`",
        err.lines().next().unwrap_or_default()
    );
    assert!(output.status.success() && out.contains(" 1 passed"), "{out}\n{err}");
}

/// The only non-empty file in `dir` with this extension.
fn file(dir: &Path, ending: &str) -> PathBuf {
    let files = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap());
    let mut found = files.filter(|entry| entry.path().extension().is_some_and(|is| is == ending));
    found.find(|entry| entry.metadata().unwrap().len() > 0).unwrap().path()
}

fn flip(file: &Path, at: usize) {
    let mut bytes = fs::read(file).unwrap();
    bytes[at] ^= 1;
    fs::write(file, bytes).unwrap();
}

/// Why `dir` cannot be opened.
fn open_error(dir: &Path) -> (RocksErrorKind, String) {
    let error: OpenError = RocksEngine::open(dir).err().expect("opening should fail");
    let line = error.to_string();
    assert_eq!(line.lines().count(), 1, "{line}");
    assert!(line.contains(&dir.display().to_string()), "{line}");
    (error.cause.kind, line)
}

/// A record of half a block in RocksDB's log, so that damage to one record does not affect others.
fn long(index: u64) -> Batch {
    let mut batch = Batch::default();
    batch.put(Family::Log, keys::log(index), vec![b'x'; 16 << 10]);
    batch
}

#[test]
fn killed_process_keeps_its_writes() {
    if let Some(dir) = child_dir() {
        let engine = RocksEngine::open(&dir).unwrap();
        for index in 0..100 {
            engine.write(put(index)).unwrap();
        }
        std::process::abort();
    }

    let dir = tempfile::tempdir().unwrap();
    let mut child = child("killed_process_keeps_its_writes", dir.path());
    assert!(!child.wait().unwrap().success());
    assert_eq!(indexes(&RocksEngine::open(dir.path()).unwrap()).len(), 100);
}

#[test]
fn second_process_cannot_open_the_dir() {
    if let Some(dir) = child_dir() {
        let _engine = RocksEngine::open(&dir).unwrap();
        println!("\nopened");
        std::io::stdin().read_to_end(&mut Vec::new()).unwrap();
        return;
    }

    let dir = tempfile::tempdir().unwrap();
    let mut child = child("second_process_cannot_open_the_dir", dir.path());
    // Keep the pipe open: the child's test runner prints more.
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines().map(|line| line.unwrap());
    lines.find(|line| line.ends_with("opened")).expect("the child opens the directory");

    let (kind, line) = open_error(dir.path());
    assert_eq!(kind, RocksErrorKind::InUse);
    assert!(line.contains("another process has it open: give each replica its own directory (raftDir)"), "{line}");

    drop(child.stdin.take());
    assert!(child.wait().unwrap().success());

    RocksEngine::open(dir.path()).unwrap();
}

#[test]
fn second_handle_cannot_open_the_dir() {
    let dir = tempfile::tempdir().unwrap();
    let first = RocksEngine::open(dir.path()).unwrap();
    assert_eq!(open_error(dir.path()).0, RocksErrorKind::InUse);
    drop(first);
    RocksEngine::open(dir.path()).unwrap();
}

#[test]
fn missing_dir_is_created_with_its_parents() {
    let dir = tempfile::tempdir().unwrap();
    let deep = dir.path().join("a/b/raft");
    RocksEngine::open(&deep).unwrap().write(put(1)).unwrap();
    assert_eq!(indexes(&RocksEngine::open(&deep).unwrap()), [1]);
}

#[test]
#[ignore = "needs user namespaces: make test runs it"]
fn read_only_dir_is_rejected() {
    let Some(dir) = child_dir() else {
        let mount = format!("mount -t tmpfs -o ro none \"${CHILD}\"");
        return on_a_small_disk("read_only_dir_is_rejected", &mount);
    };
    for dir in [dir.clone(), dir.join("raft")] {
        let (kind, line) = open_error(&dir);
        assert_eq!(kind, RocksErrorKind::ReadOnly, "{line}");
        assert!(line.contains("mount it read-write"), "{line}");
    }
}

#[test]
#[ignore = "needs user namespaces: make test runs it"]
fn full_disk_keeps_acknowledged_writes() {
    let Some(dir) = child_dir() else {
        let mount = format!("mount -t tmpfs -o size=12m none \"${CHILD}\"");
        return on_a_small_disk("full_disk_keeps_acknowledged_writes", &mount);
    };

    let filler = dir.join("filler");
    fs::write(&filler, vec![0; 4 << 20]).unwrap();

    let raft = dir.join("raft");
    let engine = RocksEngine::open(&raft).unwrap();
    let mut acknowledged = 0;
    let error = loop {
        if let Err(error) = engine.write(long(acknowledged)).and_then(|()| engine.sync()) {
            break error;
        }
        acknowledged += 1;
    };

    let cause = error.cause.downcast_ref::<RocksError>().unwrap();
    assert_eq!(cause.kind, RocksErrorKind::Full, "{cause}");
    assert!(acknowledged > 100, "{acknowledged}");

    drop(engine);
    if let Err(error) = RocksEngine::open(&raft) {
        assert_eq!(error.cause.kind, RocksErrorKind::Full, "{error}");
    }

    fs::remove_file(&filler).unwrap();
    let found = indexes(&RocksEngine::open(&raft).unwrap());
    assert!(found.starts_with(&(0..acknowledged).collect::<Vec<_>>()), "{acknowledged} were acknowledged: {found:?}");
}

#[test]
fn newer_storage_is_rejected_and_unchanged() {
    let dir = tempfile::tempdir().unwrap();
    RocksEngine::open(dir.path()).unwrap().write(put(1)).unwrap();

    let names = Family::ALL.map(Family::name);
    let mut newer = rocksdb::DB::open_cf(&rocksdb::Options::default(), dir.path(), names).unwrap();
    newer.create_cf("bindings", &rocksdb::Options::default()).unwrap();
    drop(newer);

    let (kind, line) = open_error(dir.path());
    assert_eq!(kind, RocksErrorKind::Newer, "{line}");
    assert!(line.contains("run that version"), "{line}");

    let names = names.into_iter().chain(["bindings"]);
    let newer = rocksdb::DB::open_cf(&rocksdb::Options::default(), dir.path(), names).unwrap();
    let log = newer.cf_handle(Family::Log.name()).unwrap();
    assert_eq!(newer.get_cf(log, keys::log(1)).unwrap(), Some(b"record 1".to_vec()));
}

#[test]
fn torn_tail_loses_only_the_last_write() {
    let dir = tempfile::tempdir().unwrap();
    let engine = RocksEngine::open(dir.path()).unwrap();
    for index in 0..10 {
        engine.write(long(index)).unwrap();
    }

    drop(engine);
    let log = file(dir.path(), "log");
    let length = fs::metadata(&log).unwrap().len();
    fs::OpenOptions::new().write(true).open(&log).unwrap().set_len(length - 100).unwrap();
    assert_eq!(indexes(&RocksEngine::open(dir.path()).unwrap()), (0..9).collect::<Vec<_>>());
}

/// A disk may write blocks in any order, so unsynced data can lose its middle. Raft's log then drops the entries after
/// the gap.
#[test]
fn unwritten_block_leaves_a_gap() {
    const BLOCK: usize = 32 << 10;
    /// RocksDB's overhead for a value: each batch fills one block of its log.
    const AROUND: usize = 33;

    let dir = tempfile::tempdir().unwrap();
    let engine = RocksEngine::open(dir.path()).unwrap();
    for index in 0..10 {
        let mut batch = Batch::default();
        engine.write(batch.put(Family::Log, keys::log(index), vec![b'x'; BLOCK - AROUND]).clone()).unwrap();
    }

    drop(engine);
    let log = file(dir.path(), "log");
    let mut bytes = fs::read(&log).unwrap();
    assert_eq!(bytes.len(), 10 * BLOCK);

    bytes[5 * BLOCK..6 * BLOCK].fill(0);
    fs::write(&log, bytes).unwrap();
    assert_eq!(indexes(&RocksEngine::open(dir.path()).unwrap()), [0, 1, 2, 3, 4, 6, 7, 8, 9]);
}

#[test]
fn damaged_log_is_rejected_with_its_file() {
    let dir = tempfile::tempdir().unwrap();
    let engine = RocksEngine::open(dir.path()).unwrap();
    for index in 0..10 {
        engine.write(long(index)).unwrap();
    }

    engine.sync().unwrap();
    drop(engine);

    let log = file(dir.path(), "log");
    flip(&log, 70 << 10);

    let (kind, line) = open_error(dir.path());
    assert_eq!(kind, RocksErrorKind::Damaged, "{line}");

    let name = log.file_name().unwrap().to_str().unwrap();
    assert!(line.contains(name) && line.contains("dropping") && line.contains("never repair it"), "{line}");
}

#[test]
fn damaged_table_is_reported_with_its_offset() {
    let dir = tempfile::tempdir().unwrap();
    let engine = RocksEngine::open(dir.path()).unwrap();
    for index in 0..10 {
        engine.write(long(index)).unwrap();
    }

    drop(engine);
    // Opening writes the content of the log to a table file.
    drop(RocksEngine::open(dir.path()).unwrap());

    let table = file(dir.path(), "sst");
    flip(&table, 50 << 10);

    let engine = RocksEngine::open(dir.path()).unwrap();
    let error = engine.scan(Family::Log, keys::all(), usize::MAX).unwrap_err();
    let cause = error.cause.downcast_ref::<RocksError>().unwrap();
    assert_eq!(cause.kind, RocksErrorKind::Damaged, "{cause}");

    let line = cause.to_string();
    let name = table.file_name().unwrap().to_str().unwrap();
    assert!(line.contains(name) && line.contains(" offset "), "{line}");
    // The rest can still be read.
    assert!(engine.get(Family::Log, &keys::log(0)).unwrap().is_some());
}

#[test]
fn half_copied_dir_is_rejected() {
    for missing in ["CURRENT", "MANIFEST", "log", "sst"] {
        let dir = tempfile::tempdir().unwrap();
        for index in 0..2 {
            // Opening writes the content of the log to a table file.
            RocksEngine::open(dir.path()).unwrap().write(put(index)).unwrap();
        }

        for file in fs::read_dir(dir.path()).unwrap().map(|file| file.unwrap().path()) {
            let name = file.file_name().unwrap().to_str().unwrap();
            if name.starts_with(missing) || name.ends_with(missing) {
                fs::remove_file(&file).unwrap();
            }
        }

        let (kind, line) = open_error(dir.path());
        assert_eq!(kind, RocksErrorKind::Damaged, "without {missing}: {line}");
        assert!(line.contains("empty the directory"), "without {missing}: {line}");
    }
}
