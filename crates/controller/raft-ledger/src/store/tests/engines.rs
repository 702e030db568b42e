//! An engine whose syncs wait for the test.

use std::ops::Range;
use std::sync::Arc;

use parking_lot::{Condvar, Mutex};

use crate::store::engine::{Batch, Engine, EngineError, Family, Record};
use crate::store::test_support::MemEngine;

/// An in-memory engine whose syncs block until the gate is open.
#[derive(Clone, Default)]
pub(super) struct Gated {
    pub(super) memory: MemEngine,
    gate: Arc<(Mutex<Gate>, Condvar)>,
}

#[derive(Default)]
struct Gate {
    open: bool,
    waiting: u32,
}

impl Gated {
    /// Lets all syncs complete from now on.
    pub(super) fn open(&self) {
        self.gate.0.lock().open = true;
        self.gate.1.notify_all();
    }

    /// Blocks until a sync waits.
    pub(super) fn wait_for_a_sync(&self) {
        self.gate.1.wait_while(&mut self.gate.0.lock(), |gate| gate.waiting == 0);
    }
}

impl Engine for Gated {
    fn write(&self, batch: Batch) -> Result<(), EngineError> {
        self.memory.write(batch)
    }

    fn sync(&self) -> Result<(), EngineError> {
        let mut guard = self.gate.0.lock();
        guard.waiting += 1;
        self.gate.1.notify_all();
        self.gate.1.wait_while(&mut guard, |gate| !gate.open);
        drop(guard);
        self.memory.sync()
    }

    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        self.memory.get(family, key)
    }

    fn scan(&self, family: Family, range: Range<Vec<u8>>, limit: usize) -> Result<Vec<Record>, EngineError> {
        self.memory.scan(family, range, limit)
    }

    fn last(&self, family: Family) -> Result<Option<Record>, EngineError> {
        self.memory.last(family)
    }
}
