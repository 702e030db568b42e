//! The replicated ledger: openraft on the [`crate::store`]. Only this module uses openraft.
//!
//! It never acknowledges unsynced data, and never answers Raft messages of another cluster. A leader starts work only
//! after it has applied an entry of its own term.

pub mod format;
#[cfg(test)]
mod fuzz;
pub mod gossip;
mod leadership;
mod ledger;
mod membership;
pub mod peer_labels;
pub mod ports;
mod proposals;
pub mod queries;
mod responder;
pub mod rpc;
mod running;
pub mod service;
mod settings;
pub mod status;
mod storage;
#[cfg(test)]
mod tests;
pub mod thread;
mod types;
mod watch_raft;

pub use ledger::RaftLedger;
pub use membership::recover_request::RecoverError;
pub use settings::Timings;
