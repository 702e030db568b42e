//! The interface of a storage engine: ordered keys in a few families, atomic batches, and an explicit sync.
//!
//! A write is readable at once, but durable only after the next [`Engine::sync`]. RocksDB and [`super::test_support`] implement
//! it.

use std::ops::Range;

/// A group of keys with its own order and its own memtable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Family {
    /// A few small records: the marker, the vote, the start of the log, the current snapshot.
    Meta,
    /// The Raft log: big-endian index to entry.
    Log,
    Snapshot,
}

impl Family {
    pub const ALL: [Self; 3] = [Self::Meta, Self::Log, Self::Snapshot];

    /// The name on disk. Never change one after a release.
    pub fn name(self) -> &'static str {
        match self {
            Self::Meta => "meta",
            Self::Log => "log",
            Self::Snapshot => "snapshot",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    Put(Family, Vec<u8>, Vec<u8>),
    Delete(Family, Vec<u8>),
    /// Removes all keys from the start, inclusive, to the end, exclusive.
    DeleteRange(Family, Range<Vec<u8>>),
}

/// Changes that are applied atomically, in this order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Batch(pub Vec<Change>);

impl Batch {
    pub fn put(&mut self, family: Family, key: impl Into<Vec<u8>>, value: impl Into<Vec<u8>>) -> &mut Self {
        self.0.push(Change::Put(family, key.into(), value.into()));
        self
    }

    pub fn delete(&mut self, family: Family, key: impl Into<Vec<u8>>) -> &mut Self {
        self.0.push(Change::Delete(family, key.into()));
        self
    }

    pub fn delete_range(&mut self, family: Family, range: Range<Vec<u8>>) -> &mut Self {
        self.0.push(Change::DeleteRange(family, range));
        self
    }
}

pub type Record = (Vec<u8>, Vec<u8>);

#[derive(Debug, thiserror::Error)]
#[error("{operation} failed")]
pub struct EngineError {
    pub operation: &'static str,
    #[source]
    pub cause: Box<dyn std::error::Error + Send + Sync>,
}

/// An ordered store of records. Calls block: use a separate thread, except at startup.
pub trait Engine: Send + Sync + 'static {
    /// Makes `batch` readable, atomically and after all earlier ones. It is durable once [`Engine::sync`] has returned.
    ///
    /// After an error the state of the batch is unknown: do not use the store again.
    fn write(&self, batch: Batch) -> Result<(), EngineError>;

    /// Returns once all earlier writes survive a power failure.
    ///
    /// After an error do not use the store again: a later fsync may succeed although data was lost.
    fn sync(&self) -> Result<(), EngineError>;

    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError>;

    /// The first `limit` records of `range`, in the order of their keys.
    fn scan(&self, family: Family, range: Range<Vec<u8>>, limit: usize) -> Result<Vec<Record>, EngineError>;

    /// The record with the greatest key.
    fn last(&self, family: Family) -> Result<Option<Record>, EngineError>;
}
