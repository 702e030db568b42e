//! Tells the controller of failures, expiries and changes.

pub(super) mod reporter;
pub(super) mod restartable;
pub(super) mod sender;
pub(super) mod summary_log;
pub(super) mod warnings;
pub(super) mod written_secrets;
