//! kubernetes-vault: gives every annotated pod a single-use, response-wrapped AppRole `secret_id`.
//!
//! This package is the program: [`app`] is the controller, and [`commands`] has the other commands. Its libraries are
//! in `crates/`.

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
