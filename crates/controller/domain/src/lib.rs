//! The controller's decisions, as plain functions over plain data: no async, no I/O, no clock.

pub mod announcement;
pub mod backoff;
pub mod binding;
pub mod ca_configmap;
pub mod call;
mod cluster;
pub mod delivery;
pub mod fair_queue;
#[cfg(test)]
mod fuzz;
pub mod ids;
pub mod label;
pub mod ledger;
pub mod limits;
pub mod pod;
pub mod pod_name;
pub mod problem;
pub mod proof;
pub mod report;
pub mod restart;
pub mod secret_id_limits;
pub mod test_support;
pub mod vault_error;
pub mod work;

pub use cluster::{bootstrap, format, handover, membership, peers, quorum, storage};
