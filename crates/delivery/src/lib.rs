//! The leader's work: from a waiting init container to a settled delivery.
//!
//! [`ports`] has the interfaces to Kubernetes, Vault and the ledger. A [`Service`] runs for one leadership.

pub mod calls;
mod circuit_breaker;
mod context;
mod delays;
mod describe;
pub mod explain;
#[cfg(test)]
mod fixtures;
mod job;
pub mod ports;
mod proofs;
pub mod push;
mod queue;
mod reconcile;
mod removed_pods;
mod reports;
mod scheduler;
mod service;
mod settle;
#[cfg(test)]
mod tests;
mod tracked_pods;
mod waiting_calls;
mod worker;

pub use context::Ports;
pub use service::Service;
