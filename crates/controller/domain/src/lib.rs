//! The controller's decisions, as plain functions over plain data: no async, no I/O, no clock.

pub mod announcement;
pub mod backoff;
pub mod binding;
pub mod ca_configmap;
pub mod call;
mod cluster;
pub mod delivery;
pub mod explain;
pub mod fair_queue;
pub mod findings;
#[cfg(test)]
mod fuzz;
pub mod ids;
pub mod kubelets;
pub mod label;
pub mod label_check;
pub mod ledger;
pub mod limits;
pub mod permissions;
pub mod pod;
pub mod pod_name;
pub mod problem;
pub mod proof;
pub mod report;
pub mod requested_roles;
pub mod restart;
pub mod secret_id_limits;
#[cfg(test)]
mod test_support;
pub mod unbound_pods;
pub mod vault_check;
pub mod vault_error;

pub use cluster::{bootstrap, format, handover, membership, peers, quorum, storage};
