//! What the suites and the benchmark share, on top of the servers and nodes of `testbed`.
//!
//! There are no cases here. A helper that only one suite needs stays in that suite.

pub mod controller;
pub mod http1;
pub mod installation;
pub mod paths;
pub mod process;
pub mod programs;
pub mod simulated_init_container;
