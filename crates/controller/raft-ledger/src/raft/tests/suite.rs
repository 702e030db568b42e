//! openraft's test suite for storage, with both engines, and a test that RocksDB syncs.

use std::io;

use futures::{Stream, TryStreamExt, stream};
use openraft::storage::{EntryResponder, RaftLogStorage, RaftLogStorageExt, RaftStateMachine};
use openraft::testing::log::{StoreBuilder, Suite};
use openraft::{EntryPayload, OptionalSend, StorageError};

use super::{blank, log_id};
use crate::raft::running::seeded;
use crate::raft::storage::log_store::LogStore;
use crate::raft::storage::snapshot::Builder;
use crate::raft::storage::state_machine::Machine;
use crate::raft::types::{Entry, LogId, Snapshot, SnapshotMeta, StoredMembership, TypeConfig, Vote};
use crate::store::rocks::RocksEngine;
use crate::store::test_support::MemEngine;
use crate::store::{Store, codec};
use domain::ids::NodeId;
use domain::ledger::Ledger;

/// openraft's suite applies entries with gaps, which [`Machine`] refuses. This fills them with blank entries.
struct GapFiller(Machine);

impl RaftStateMachine<TypeConfig> for GapFiller {
    type SnapshotData = Vec<u8>;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        self.0.applied_state().await
    }

    async fn apply<Strm>(&mut self, mut entries: Strm) -> Result<(), io::Error>
    where
        Strm: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin + OptionalSend,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            let next = self.0.applied_state().await?.0.map_or(0, |last| last.index() + 1);
            let blank = |index| {
                let log_id = LogId::new(*entry.log_id.committed_leader_id(), index);
                Ok((Entry { log_id, payload: EntryPayload::Blank }, None))
            };
            let missing: Vec<_> = (next..entry.log_id.index()).map(blank).collect();
            self.0.apply(stream::iter(missing.into_iter().chain([Ok((entry, responder))]))).await?;
        }

        Ok(())
    }

    async fn try_create_snapshot_builder(&mut self, force: bool) -> Option<Builder> {
        self.0.try_create_snapshot_builder(force).await
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        self.0.get_snapshot_builder().await
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, data: Vec<u8>) -> Result<(), io::Error> {
        self.0.install_snapshot(meta, data).await
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot>, io::Error> {
        self.0.get_current_snapshot().await
    }
}

struct Memory;

impl StoreBuilder<TypeConfig, LogStore, GapFiller> for Memory {
    async fn build(&self) -> Result<((), LogStore, GapFiller), StorageError<TypeConfig>> {
        let store = Store::inline(MemEngine::new());
        let (machine, _) = Machine::load(store.clone()).unwrap();
        Ok(((), LogStore::new(store), GapFiller(machine)))
    }
}

struct Rocks;

impl StoreBuilder<TypeConfig, LogStore, GapFiller, tempfile::TempDir> for Rocks {
    async fn build(&self) -> Result<(tempfile::TempDir, LogStore, GapFiller), StorageError<TypeConfig>> {
        let dir = tempfile::tempdir().unwrap();
        let store = Store::start(RocksEngine::open(dir.path()).unwrap()).unwrap();
        let (machine, _) = Machine::load(store.clone()).unwrap();
        Ok((dir, LogStore::new(store), GapFiller(machine)))
    }
}

#[tokio::test]
async fn memory_store_passes_openrafts_suite() {
    seeded(1, Suite::test_all(Memory)).await.unwrap();
}

#[tokio::test]
async fn rocksdb_store_passes_openrafts_suite() {
    seeded(1, Suite::test_all(Rocks)).await.unwrap();
}

/// `tests/raft-jepsen` counts the syncs of committed commands; this test those of each change to the store.
#[tokio::test]
async fn each_acknowledged_change_is_synced() {
    let dir = tempfile::tempdir().unwrap();
    let (engine, syncs) = RocksEngine::open_counted(dir.path()).unwrap();
    let store = Store::start(engine).unwrap();
    let (mut machine, _) = Machine::load(store.clone()).unwrap();

    let mut log = LogStore::new(store);
    let mut before = syncs.count();
    let mut since = || {
        let now = syncs.count();
        now - std::mem::replace(&mut before, now)
    };

    let run = async {
        log.save_vote(&Vote::new(1, NodeId(1))).await.unwrap();
        assert_eq!(since(), 1, "the vote");

        log.blocking_append((0..10).map(blank)).await.unwrap();
        assert_eq!(since(), 1, "entries");

        log.truncate_after(Some(log_id(7))).await.unwrap();
        assert_eq!(since(), 1, "a truncation");

        log.purge(log_id(3)).await.unwrap();
        assert_eq!(since(), 1, "a purge");

        let meta = SnapshotMeta { last_log_id: Some(log_id(20)), ..SnapshotMeta::default() };
        machine.install_snapshot(&meta, codec::encode(&Ledger::default()).unwrap()).await.unwrap();
        // One sync for the pieces and one for the record. RocksDB may also sync for a compaction.
        assert!(since() >= 2, "a snapshot");
    };
    seeded(1, run).await;
}
