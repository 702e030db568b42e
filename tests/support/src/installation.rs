//! Installs the controller and applications from the manifests of `deploy/`, on a testbed or on a real cluster.
//!
//! [`setup::Setup`] is the entry point for one controller, [`replicas::Replicas`] for several.

pub mod cluster;
pub mod controller;
pub mod nodes;
pub mod replicas;
pub mod setup;
pub mod vault;
pub mod workload;
