//! What the suites and the benchmark share, on top of the servers and nodes of `testbed`. There are no cases here. A
//! helper that only one suite needs is in `helpers/` of that suite.
//!
//! | a test needs | take |
//! |---|---|
//! | a simulated init container | [`simulated_init_container::Receiver`], at the address of a pod of `testbed::fake_pods` |
//! | the real init container, in a pod | [`installation::workload`] |
//! | a controller as a local process | [`controller::LocalController`] |
//! | controllers in pods, from `deploy/` | [`installation`] |
//! | a client for the real Vault | `testbed::VaultApi` |
//! | three nodes of Vault | `testbed::VaultCluster` |
//! | the programs of a release | [`releases`] |
//! | the commands of a page | [`pages`] and [`shell::Shell`] |
//! | a Vault that fails | `tests/component/helpers/fault_proxy.rs`, in front of the real one |
//!
//! These test doubles stay apart:
//! - `tests/raft-jepsen/helpers/receivers.rs` and `sim/vault.rs` there, because the simulation does no I/O.
//! - `tests/compat/helpers/go_init.rs`, because it keeps the Go version's TLS settings and the raw bytes of a push.
//! - The scripted Vaults of `crates/controller/vault` and `init`, because tests of these crates must run without the testbed.

pub mod certificates;
pub mod controller;
pub mod http1;
pub mod installation;
pub mod kubeconfig;
pub mod pages;
pub mod paths;
pub mod ports;
pub mod postgres;
pub mod process;
pub mod programs;
pub mod releases;
pub mod shell;
pub mod simulated_init_container;
