//! The leader's work: from a waiting init container to a settled delivery.
//!
//! A [`Service`] runs for one leadership: `leader` tracks the pods, `scheduler` decides whose turn it is, `worker` runs
//! one attempt, and [`push`] speaks to the pod. [`ports`] has the interfaces to Kubernetes, Vault and the ledger.
//! [`reports`] turns the reports of `keep` into Events and restarts.

pub mod calls;
mod circuit_breaker;
pub mod clock;
mod context;
pub mod explain;
mod leader;
pub mod ports;
pub mod push;
pub mod reports;
mod scheduler;
#[cfg(test)]
mod tests;
mod worker;

pub use context::Ports;
pub use leader::Service;
