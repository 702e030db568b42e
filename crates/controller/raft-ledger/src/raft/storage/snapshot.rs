//! Snapshots of the ledger in the store.
//!
//! The pieces of a snapshot are synced first. Then one atomic batch makes it the current one and deletes the old one,
//! so a crash leaves one complete snapshot.

use std::io;
use std::sync::Arc;

use openraft::storage::RaftSnapshotBuilder;
use serde::{Deserialize, Serialize};
use tokio::sync::Mutex;

use super::applied::Applied;
use crate::raft::format::{self, from_log_id};
use crate::raft::types::{Snapshot, SnapshotMeta, TypeConfig};
use crate::store::{Batch, Family, Store, codec, keys, marker};
use domain::format::Format;
use domain::ledger::{Ledger, LedgerRules};

/// The key of the current snapshot's record.
const CURRENT: &[u8] = b"snapshot";

/// Largest snapshot. A full ledger ([`domain::ledger::MAX_ENTRIES`]) of ordinary entries has 20 MiB.
pub(crate) const MAX_BYTES: usize = 256 << 20;

#[derive(Serialize, Deserialize)]
struct Current {
    meta: format::SnapshotMeta,
    /// The number of this snapshot in the store, and the prefix of its pieces' keys.
    serial: u64,
    pieces: u32,
    bytes: u64,
}

pub(crate) struct Builder {
    snapshots: SnapshotStore,
    applied: Option<Applied>,
}

impl Builder {
    pub(crate) fn new(snapshots: SnapshotStore, applied: Applied) -> Self {
        Self { snapshots, applied: Some(applied) }
    }
}

impl RaftSnapshotBuilder<TypeConfig> for Builder {
    type SnapshotData = Vec<u8>;

    async fn build_snapshot(&mut self) -> Result<Snapshot, io::Error> {
        let applied = self.applied.take().ok_or_else(|| io::Error::other("a snapshot builder builds once"))?;
        let meta = SnapshotMeta { last_log_id: applied.log_id, last_membership: applied.membership };
        let snapshot = self.snapshots.store.run_blocking(move || encode(&applied.ledger)).await??;
        self.snapshots.put(&meta, &snapshot).await?;
        Ok(Snapshot { meta, snapshot })
    }
}

pub(crate) fn encode(ledger: &Ledger) -> io::Result<Vec<u8>> {
    let encoded = match ledger.format() {
        Format::V1 => codec::encode(ledger),
        format => codec::encode_as(format, &(ledger, ledger.rules)),
    };
    encoded.map_err(io::Error::other)
}

pub(crate) fn decode(meta: &SnapshotMeta, data: &[u8]) -> io::Result<Applied> {
    let decoded = match codec::format_of(data) {
        Format::V1 => codec::decode::<Ledger>(Family::Snapshot, CURRENT, data).map(|ledger| (ledger, LedgerRules::V1)),
        _ => codec::decode(Family::Snapshot, CURRENT, data),
    };
    let (mut ledger, rules) = decoded.map_err(io::Error::other)?;
    ledger.rules = rules;
    Ok(Applied { log_id: meta.last_log_id, membership: meta.last_membership.clone(), ledger })
}

#[derive(Clone)]
pub(crate) struct SnapshotStore {
    store: Store,
    /// False once the store may belong to another node. The lock allows one write at a time: a snapshot that was built
    /// here can coincide with one from the leader.
    open: Arc<Mutex<bool>>,
}

impl SnapshotStore {
    pub(crate) fn new(store: Store) -> Self {
        Self { store, open: Arc::new(Mutex::new(true)) }
    }

    /// Waits for a write in progress, then rejects all others.
    pub(crate) async fn close(&self) {
        *self.open.lock().await = false;
    }

    pub(crate) fn store(&self) -> &Store {
        &self.store
    }

    /// Makes `data`, which came from the leader, the current snapshot, and returns its ledger.
    pub(crate) async fn install(&self, meta: &SnapshotMeta, data: Vec<u8>) -> io::Result<Applied> {
        let decoded_meta = meta.clone();
        let (applied, data) = self.store.run_blocking(move || (decode(&decoded_meta, &data), data)).await?;
        let applied = applied?;
        self.put(meta, &data).await?;
        Ok(applied)
    }

    /// Makes `data` the current snapshot, unless there is a newer one. It is durable when this returns.
    pub(crate) async fn put(&self, meta: &SnapshotMeta, data: &[u8]) -> io::Result<()> {
        if data.len() > MAX_BYTES {
            return Err(invalid(&format!("it has {} bytes; at most {MAX_BYTES} are kept", data.len())));
        }

        let open = self.open.lock().await;
        if !*open {
            return Err(io::Error::other("Raft has stopped, and stores no more snapshots"));
        }

        let before = self.current()?;
        if before.as_ref().is_some_and(|before| before.meta.last_log_id > meta.last_log_id.map(from_log_id)) {
            return Ok(());
        }

        let batch = self.replacement(meta, data).await?;
        self.store.commit(batch).await.map_err(io::Error::other)
    }

    /// Writes the pieces of `data`. The returned batch makes them the current snapshot once it is committed.
    pub(crate) async fn replacement(&self, meta: &SnapshotMeta, data: &[u8]) -> io::Result<Batch> {
        let serial = self.current()?.map_or(0, |current| current.serial + 1);
        let mut pieces = 0;
        for piece in data.chunks(keys::SNAPSHOT_PIECE_BYTES) {
            let mut batch = Batch::default();
            batch.put(Family::Snapshot, keys::snapshot_piece(serial, pieces), piece);
            self.store.write(batch).await.map_err(io::Error::other)?;
            pieces += 1;
        }

        // A power failure can lose an older unsynced write and keep a newer one, and the record must not exist without
        // its pieces. See `LogStore::drop_after_gap`.
        self.store.commit(Batch::default()).await.map_err(io::Error::other)?;

        let record = Current { meta: meta.into(), serial, pieces, bytes: data.len() as u64 };
        let mut batch = Batch::default();
        batch.put(Family::Meta, CURRENT, codec::encode(&record).map_err(io::Error::other)?);
        batch.delete_range(Family::Snapshot, keys::snapshots_before(serial));
        marker::raise_format(&self.store, &mut batch, codec::format_of(data)).map_err(io::Error::other)?;
        Ok(batch)
    }

    /// Reads the current snapshot. An error names the damaged record or the missing piece.
    pub(crate) fn get(&self) -> io::Result<Option<Snapshot>> {
        let Some(current) = self.current()? else { return Ok(None) };
        let mut data = Vec::new();
        for number in 0..current.pieces {
            let key = keys::snapshot_piece(current.serial, number);
            let piece = self.store.get(Family::Snapshot, &key).map_err(io::Error::other)?;
            let piece = piece.ok_or_else(|| invalid(&format!("piece {number} of {} is missing", current.pieces)))?;
            data.extend(piece);
        }

        if data.len() as u64 != current.bytes {
            return Err(invalid(&format!("it ends after {} of {} bytes", data.len(), current.bytes)));
        }

        Ok(Some(Snapshot { meta: current.meta.try_into()?, snapshot: data }))
    }

    fn current(&self) -> io::Result<Option<Current>> {
        let Some(bytes) = self.store.get(Family::Meta, CURRENT).map_err(io::Error::other)? else { return Ok(None) };
        codec::decode(Family::Meta, CURRENT, &bytes).map(Some).map_err(io::Error::other)
    }
}

fn invalid(what: &str) -> io::Error {
    let advice = "empty raftDir, and this replica joins as a new member";
    io::Error::new(io::ErrorKind::InvalidData, format!("the snapshot cannot be used: {what}; {advice}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::tests::log_id;
    use crate::store::test_support::MemEngine;

    #[tokio::test]
    async fn snapshot_pieces_are_durable_before_their_record() {
        let engine = MemEngine::new();
        let snapshots = SnapshotStore::new(Store::inline(engine.clone()));
        let meta = SnapshotMeta { last_log_id: Some(log_id(7)), ..SnapshotMeta::default() };
        let batch = snapshots.replacement(&meta, &vec![1; 2 * keys::SNAPSHOT_PIECE_BYTES]).await.unwrap();
        engine.crash();

        let snapshots = SnapshotStore::new(Store::inline(engine.reopen()));
        snapshots.store.commit(batch).await.unwrap();
        assert_eq!(snapshots.get().unwrap().map(|found| found.snapshot.len()), Some(2 * keys::SNAPSHOT_PIECE_BYTES));
    }
}
