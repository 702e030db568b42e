//! openraft's log, state machine and snapshots, on the [`crate::store`].

pub(crate) mod applied;
pub(crate) mod log_store;
pub(crate) mod snapshot;
pub(crate) mod state_machine;
