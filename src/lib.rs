//! The controller: it gives pods a single-use AppRole `secret_id`, with which they get their token and secrets from Vault.
//!
//! [`app`] runs it, and [`commands`] ask it. Its libraries are in `crates/controller/`, and `client/` has the command line.

#![forbid(unsafe_code)]

pub mod app;
pub mod commands;
mod http;
pub mod metrics;
mod socket;
mod tasks;
mod tls_reload;
