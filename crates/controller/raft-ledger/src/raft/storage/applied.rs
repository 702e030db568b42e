//! The ledger and the members as of the last applied entry.

use std::io;
use std::sync::Arc;

use parking_lot::RwLock;

use crate::raft::types::{LogId, StoredMembership};
use domain::ledger::Ledger;

/// The ledger and the last entry that was applied to it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Applied {
    pub(crate) log_id: Option<LogId>,
    pub(crate) membership: StoredMembership,
    pub(crate) ledger: Ledger,
}

/// The applied ledger, shared with its readers. Only the state machine writes to it.
#[derive(Clone, Default)]
pub(crate) struct SharedLedger(Arc<RwLock<Applied>>);

impl SharedLedger {
    pub(crate) fn new(applied: Applied) -> Self {
        Self(Arc::new(RwLock::new(applied)))
    }

    /// `read` must be short: it blocks the application of entries.
    pub(crate) fn read<R>(&self, read: impl FnOnce(&Applied) -> R) -> R {
        read(&self.0.read())
    }

    pub(crate) fn write<R>(&self, write: impl FnOnce(&mut Applied) -> R) -> R {
        write(&mut self.0.write())
    }
}

impl Applied {
    /// Checks that no entry is missing before `next`. Without it, this replica's ledger would differ from the others'.
    pub(crate) fn check_next(&self, next: &LogId) -> io::Result<()> {
        let expected = self.log_id.map_or(0, |last| last.index() + 1);
        if next.index() == expected && self.log_id.is_none_or(|last| last < *next) {
            return Ok(());
        }

        let last = self.log_id.map_or_else(|| "none".to_owned(), |last| last.to_string());
        let why = format!(
            "log entry {next} does not follow the last applied one ({last}): an entry is missing; empty raftDir, and this \
             replica joins as a new member"
        );
        Err(io::Error::new(io::ErrorKind::InvalidData, why))
    }
}
