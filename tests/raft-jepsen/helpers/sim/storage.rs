//! A replica's storage, which records when it enters or leaves a cluster or an epoch.

use std::collections::BTreeMap;
use std::ops::Range;

use domain::ids::{ClusterId, Epoch};
use raft_ledger::store::engine::Change;
use raft_ledger::store::marker::Marker;
use raft_ledger::store::test_support::MemEngine;
use raft_ledger::store::{Batch, Engine, EngineError, Family, Record, codec, keys};

use super::environment::Shared;
use crate::helpers::history::EventKind;

/// A replica's log: the bytes of each entry, by index.
pub(crate) type Log = BTreeMap<u64, Vec<u8>>;

pub(crate) fn log(engine: &MemEngine) -> Log {
    let records = engine.scan(Family::Log, keys::all(), usize::MAX).unwrap_or_default();
    records.into_iter().filter_map(|(key, value)| Some((keys::log_index(&key)?, value))).collect()
}

pub(crate) struct Storage {
    pub(crate) engine: MemEngine,
    pub(crate) env: Shared,
    pub(crate) n: u8,
    pub(crate) number: u64,
}

impl Storage {
    fn cluster(&self) -> Option<(ClusterId, Epoch)> {
        let bytes = self.engine.get(Family::Meta, keys::MARKER).ok()??;
        codec::decode::<Marker>(Family::Meta, keys::MARKER, &bytes).ok()?.cluster
    }
}

impl Engine for Storage {
    fn write(&self, batch: Batch) -> Result<(), EngineError> {
        if !batch.0.iter().any(|change| matches!(change, Change::Put(Family::Meta, key, _) if key == keys::MARKER)) {
            return self.engine.write(batch);
        }

        let (before, log) = (self.cluster(), log(&self.engine));
        self.engine.write(batch)?;

        let (n, after) = (self.n, self.cluster());
        if after == before {
            return Ok(());
        }

        let mut env = self.env.lock();
        env.record(EventKind::Marked { n, storage: self.number, cluster: after });

        // All other replicas empty their storage before they enter the new epoch.
        if let (Some(_), Some((cluster, epoch))) = (before, after) {
            env.cover("a cluster is formed again");
            env.record(EventKind::FormedAgain { n, cluster });
            env.logs_before.insert((cluster, epoch), log);
        }

        Ok(())
    }

    fn sync(&self) -> Result<(), EngineError> {
        self.engine.sync()
    }

    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        self.engine.get(family, key)
    }

    fn scan(&self, family: Family, range: Range<Vec<u8>>, limit: usize) -> Result<Vec<Record>, EngineError> {
        self.engine.scan(family, range, limit)
    }

    fn last(&self, family: Family) -> Result<Option<Record>, EngineError> {
        self.engine.last(family)
    }
}
