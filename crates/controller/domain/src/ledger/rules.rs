//! The versions of the rules by which commands change the ledger.

use serde::{Deserialize, Serialize};

use crate::format::Format;
use crate::ids::{Term, Timestamp};

/// The rules that all replicas apply. Never change released ones: add a format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum LedgerRules {
    /// Time is the latest in any command. After a clock that was ahead, tombstones stay until the ledger is full.
    #[default]
    V1,
    /// Time is the clock of the current leader, also if that goes backwards.
    V2 {
        /// The term of the last claim, and the earliest time in that term.
        leader: Option<(Term, Timestamp)>,
    },
}

impl LedgerRules {
    pub(super) fn upgrade(&mut self, format: Format) {
        if *self == Self::V1 && format == Format::V2 {
            *self = Self::V2 { leader: None };
        }
    }
}
