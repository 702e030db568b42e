//! Raft's log and vote in the store.
//!
//! All votes and entries are synced before openraft learns that they are durable. If one were lost after it was
//! acknowledged, two leaders could win one term.

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};

use openraft::OptionalSend;
use openraft::storage::{IOFlushed, LogState, RaftLogReader, RaftLogStorage};

use crate::raft::format::{self, from_log_id, to_log_id};
use crate::raft::types::{Entry, LogId, TypeConfig, Vote};
use crate::store::{Batch, Family, Store, codec, keys, marker};

/// The number of entries in one read. openraft reads a few hundred for a message, or all entries to apply after a
/// restart.
const MAX_READ: usize = 4_096;

const VOTE: &[u8] = b"vote";
const COMMITTED: &[u8] = b"committed";
const PURGED: &[u8] = b"purged";

#[derive(Clone)]
pub(crate) struct LogStore {
    store: Store,
}

impl LogStore {
    pub(crate) fn new(store: Store) -> Self {
        Self { store }
    }

    /// Adds to `batch` the record that the log begins after `last`.
    pub(crate) fn begin_after(&self, batch: &mut Batch, last: &LogId) -> io::Result<()> {
        batch.put(Family::Meta, PURGED, encode_log_id(*last)?);
        Ok(())
    }

    /// Drops entries after a gap, which a power failure can leave in an unsynced tail. openraft would not start with
    /// them.
    ///
    /// A disk writes blocks in any order, and RocksDB starts a new log file without a sync of the last one. So an older
    /// write may be lost while a newer one survives. Then there is a gap in the log, or [`COMMITTED`] names a lost
    /// entry. None of these entries was acknowledged, because a sync covers all earlier writes. Damage to synced
    /// records is found by their checksums.
    pub(crate) async fn drop_after_gap(&self) -> io::Result<()> {
        let mut next = self.read_log_id(PURGED)?.map_or(0, |purged| purged.index() + 1);
        let mut batch = Batch::default();
        loop {
            let records = self.store.scan(Family::Log, keys::log_from(next), MAX_READ).map_err(io::Error::other)?;
            let follow = (next..).zip(&records).take_while(|(index, (key, _))| *key == keys::log(*index)).count();
            next += follow as u64;

            if follow < records.len() {
                tracing::warn!(
                    index = next,
                    "a power failure lost this entry; dropping later ones, which were not acknowledged"
                );
                batch.delete_range(Family::Log, keys::log_from(next));
            }

            if follow < MAX_READ {
                break;
            }
        }

        if self.read_log_id(COMMITTED)?.is_some_and(|committed| committed.index() >= next) {
            batch.delete(Family::Meta, COMMITTED);
        }
        if batch.0.is_empty() {
            return Ok(());
        }

        self.store.commit(batch).await.map_err(io::Error::other)
    }

    fn read_log_id(&self, key: &[u8]) -> io::Result<Option<LogId>> {
        Ok(self.read(key)?.map(to_log_id))
    }

    fn read<T: serde::de::DeserializeOwned>(&self, key: &[u8]) -> io::Result<Option<T>> {
        let Some(bytes) = self.store.get(Family::Meta, key).map_err(io::Error::other)? else { return Ok(None) };
        codec::decode(Family::Meta, key, &bytes).map(Some).map_err(io::Error::other)
    }
}

fn encode_log_id(log_id: LogId) -> io::Result<Vec<u8>> {
    codec::encode(&from_log_id(log_id)).map_err(io::Error::other)
}

fn decode_entry(key: &[u8], value: &[u8]) -> io::Result<Entry> {
    codec::decode::<format::Entry>(Family::Log, key, value).map_err(io::Error::other)?.try_into()
}

/// Converts a range of indexes to `[start, end)`.
fn bounds(range: &impl RangeBounds<u64>) -> (u64, u64) {
    let start = match range.start_bound() {
        Bound::Included(&start) => start,
        Bound::Excluded(&start) => start.saturating_add(1),
        Bound::Unbounded => 0,
    };

    let end = match range.end_bound() {
        Bound::Included(&end) => end.saturating_add(1),
        Bound::Excluded(&end) => end,
        Bound::Unbounded => u64::MAX,
    };
    (start, end)
}

impl RaftLogReader<TypeConfig> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry>, io::Error> {
        let (mut start, end) = bounds(&range);
        let mut entries = Vec::new();
        while start < end {
            let records =
                self.store.scan(Family::Log, keys::log_range(start..end), MAX_READ).map_err(io::Error::other)?;
            let full = records.len() == MAX_READ;

            for (key, value) in &records {
                entries.push(decode_entry(key, value)?);
            }

            let Some(last) = entries.last().filter(|_| full) else { break };
            start = last.log_id.index() + 1;
        }

        Ok(entries)
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, io::Error> {
        Ok(self.read::<format::Vote>(VOTE)?.map(Vote::from))
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, io::Error> {
        let last_purged_log_id = self.read_log_id(PURGED)?;
        let last = self.store.last(Family::Log).map_err(io::Error::other)?;
        let last_log_id = match last {
            Some((key, value)) => Some(decode_entry(&key, &value)?.log_id),
            None => last_purged_log_id,
        };
        Ok(LogState { last_purged_log_id, last_log_id })
    }

    async fn get_log_reader(&mut self) -> Self::LogReader {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        let mut batch = Batch::default();
        batch.put(Family::Meta, VOTE, codec::encode(&format::Vote::from(*vote)).map_err(io::Error::other)?);
        self.store.commit(batch).await.map_err(io::Error::other)
    }

    /// Not synced: it only lets a restarted node apply entries before it hears from the leader.
    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), io::Error> {
        let mut batch = Batch::default();
        match committed {
            Some(log_id) => batch.put(Family::Meta, COMMITTED, encode_log_id(log_id)?),
            None => batch.delete(Family::Meta, COMMITTED),
        };
        self.store.write(batch).await.map_err(io::Error::other)
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, io::Error> {
        self.read_log_id(COMMITTED)
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut batch = Batch::default();
        for entry in entries {
            let entry = format::Entry::from(entry);
            let format = entry.format();
            marker::raise_format(&self.store, &mut batch, format).map_err(io::Error::other)?;
            let value = codec::encode_as(format, &entry).map_err(io::Error::other)?;
            batch.put(Family::Log, keys::log(entry.log_id.index), value);
        }

        let durable = move |result: Result<(), _>| callback.io_completed(result.map_err(io::Error::other));
        self.store.append(batch, durable).await.map_err(io::Error::other)
    }

    async fn truncate_after(&mut self, last_log_id: Option<LogId>) -> Result<(), io::Error> {
        let start = last_log_id.map_or(0, |log_id| log_id.index() + 1);
        let mut batch = Batch::default();
        batch.delete_range(Family::Log, keys::log_from(start));
        self.store.commit(batch).await.map_err(io::Error::other)
    }

    /// The new start of the log and the deletion are one atomic batch, so a crash leaves no unknown gap.
    async fn purge(&mut self, log_id: LogId) -> Result<(), io::Error> {
        let mut batch = Batch::default();
        self.begin_after(&mut batch, &log_id)?;
        batch.delete_range(Family::Log, keys::log_through(log_id.index()));
        self.store.commit(batch).await.map_err(io::Error::other)
    }
}

#[cfg(test)]
mod tests {
    use openraft::storage::RaftLogStorageExt;

    use super::*;
    use crate::raft::running::seeded;
    use crate::raft::tests::{blank, log_id};
    use crate::store::test_support::MemEngine;

    /// A log with this many entries.
    async fn log_of(entries: u64) -> (MemEngine, LogStore) {
        let engine = MemEngine::new();
        let mut log = LogStore::new(Store::inline(engine.clone()));
        seeded(1, log.blocking_append((0..entries).map(blank))).await.unwrap();
        (engine, log)
    }

    #[tokio::test]
    async fn damaged_entry_is_named() {
        let (engine, mut log) = log_of(10).await;
        assert!(engine.damage(Family::Log, &keys::log(5), |bytes| bytes[2] ^= 1));
        assert_eq!(log.try_get_log_entries(0..5).await.unwrap().len(), 5);
        let error = log.try_get_log_entries(0..10).await.unwrap_err();
        assert!(error.to_string().starts_with("log record 5 is damaged"), "{error}");
    }

    #[tokio::test]
    async fn log_without_a_gap_is_unchanged() {
        let (engine, mut log) = log_of(MAX_READ as u64 + 10).await;
        log.save_committed(Some(log_id(MAX_READ as u64 + 9))).await.unwrap();
        log.purge(log_id(3)).await.unwrap();
        let writes = engine.writes();
        log.drop_after_gap().await.unwrap();
        assert_eq!(engine.writes(), writes);
    }

    #[tokio::test]
    async fn entries_after_a_gap_are_dropped() {
        for (lost, last) in [(6, Some(log_id(5))), (9, Some(log_id(8))), (0, None)] {
            let (_, mut log) = log_of(10).await;
            log.save_committed(Some(log_id(9))).await.unwrap();

            let mut batch = Batch::default();
            log.store.commit(batch.delete(Family::Log, keys::log(lost)).clone()).await.unwrap();
            log.drop_after_gap().await.unwrap();
            assert_eq!(log.get_log_state().await.unwrap().last_log_id, last);
            assert_eq!(log.read_committed().await.unwrap(), None);
        }
    }
}
