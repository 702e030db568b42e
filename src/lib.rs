//! kubernetes-vault: gives pods a single-use AppRole `secret_id`, with which they get their token and secrets from Vault.
//!
//! This package is the program: [`app`] is the controller, and [`commands`] has the other commands. The controller's
//! libraries are in `crates/controller/`.

#![forbid(unsafe_code)]

pub mod app;
mod bind;
pub mod cli;
pub mod commands;
mod http;
pub mod logging;
pub mod metrics;
mod socket;
mod tasks;
mod tls_reload;
