//! Tests the compiled init container from the outside: environment, files, answers and exit codes.
//!
//! Each case runs in its own user, network and mount namespaces (without root), because the port and the termination
//! log are fixed. Vault is a scripted server; `tests/compat/` uses the real one.
//!
//! All cases use the same marked secrets, and each log is searched for them.
#![expect(clippy::unwrap_used, reason = "a test ends where its assumptions do not hold")]

mod authentication;
mod dns;
mod environment;
mod fake_controller;
mod fake_dns;
mod fake_vault;
mod files;
mod harness;
mod http;
mod keep;
mod keep_calls;
mod proxies;
mod pushes;
mod token_address;
mod vault_errors;
