//! The replicated ledger: openraft on the [`crate::store`]. Only this module uses openraft.
//!
//! It never acknowledges unsynced data, and never answers Raft messages of another cluster. A leader starts work only
//! after it has applied an entry of its own term.

mod applied;
mod early_election;
pub mod gossip;
mod heartbeats;
mod leader;
mod ledger;
mod log_store;
mod membership_task;
mod open_links;
pub mod peer_labels;
pub mod ports;
mod proposals;
pub mod queries;
mod reconcile;
mod recover_request;
mod reform;
mod responder;
mod rounds;
pub mod rpc;
mod running;
pub mod service;
mod settings;
mod snapshot;
mod state_machine;
pub mod status;
mod stopping;
#[cfg(test)]
mod tests;
pub mod thread;
mod ticks;
mod types;
mod upgrade;
mod watch_raft;

pub use ledger::RaftLedger;
pub use recover_request::RecoverError;
pub use settings::Timings;
