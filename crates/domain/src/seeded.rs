//! Deliberate bugs, with which the fault suite proves that it finds them.
//!
//! They exist only with the feature `seeded-bugs`, which no released build has. Without it [`on`] is always false, and
//! the compiler removes them.

#[cfg(all(feature = "seeded-bugs", not(debug_assertions)))]
compile_error!("the feature `seeded-bugs` is only for tests: remove it, or build without --release");

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Bug {
    /// The caller acknowledges entries before they are synced.
    NoSyncInCaller = 1,
    /// RocksDB writes without a sync.
    NoSyncInRocks,
    /// The ledger accepts a command of an earlier term.
    NoTermFence,
    /// The leader asks Vault for a `secret_id` without a claim.
    NoClaim,
    /// A proposal succeeds before it is committed.
    DoneBeforeCommit,
    /// A node that lost its storage keeps its node id.
    NodeIdReused,
    /// A node answers requests for the node that had its address before.
    NoTargetCheck,
    /// A restarted leader leads without an election.
    LeaderRestored,
    /// The controller reads the answer 409 as 200.
    BusyIsDelivered,
    /// The controller treats a push without an answer as refused, and destroys its `secret_id`.
    UnknownIsRefused,
    /// A node without a cluster grants votes.
    VoteWhileUninitialised,
    /// The controller serves pods that no binding matches.
    BindingsIgnored,
    /// The controller pushes to any process at the pod's address.
    ProofsIgnored,
    /// A voter that is missing from the endpoints counts as gone.
    UnlistedIsGone,
}

impl Bug {
    pub const ALL: [Self; 14] = [
        Self::NoSyncInCaller,
        Self::NoSyncInRocks,
        Self::NoTermFence,
        Self::NoClaim,
        Self::DoneBeforeCommit,
        Self::NodeIdReused,
        Self::NoTargetCheck,
        Self::LeaderRestored,
        Self::BusyIsDelivered,
        Self::UnknownIsRefused,
        Self::VoteWhileUninitialised,
        Self::BindingsIgnored,
        Self::ProofsIgnored,
        Self::UnlistedIsGone,
    ];
}

/// Whether `bug` is on, in this thread (for a simulation) or in the whole process.
#[cfg(feature = "seeded-bugs")]
pub fn on(bug: Bug) -> bool {
    switch::on(bug)
}

#[cfg(not(feature = "seeded-bugs"))]
#[inline]
pub const fn on(_bug: Bug) -> bool {
    false
}

#[cfg(feature = "seeded-bugs")]
pub use switch::{here, in_process};

#[cfg(feature = "seeded-bugs")]
mod switch {
    use std::cell::Cell;
    use std::sync::atomic::{AtomicU8, Ordering};

    use super::Bug;

    static PROCESS: AtomicU8 = AtomicU8::new(0);

    thread_local! {
        static THREAD: Cell<Option<Bug>> = const { Cell::new(None) };
    }

    pub(super) fn on(bug: Bug) -> bool {
        THREAD.get() == Some(bug) || PROCESS.load(Ordering::Relaxed) == bug as u8
    }

    /// Turns on one bug in this thread, or turns off all.
    pub fn here(bug: Option<Bug>) {
        THREAD.set(bug);
    }

    /// Turns on one bug in all threads, or turns off all.
    pub fn in_process(bug: Option<Bug>) {
        PROCESS.store(bug.map_or(0, |bug| bug as u8), Ordering::Relaxed);
    }
}
