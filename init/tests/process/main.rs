//! Tests the compiled init container from the outside: environment, files, answers and exit codes.
//!
//! Each case runs in its own user, network and mount namespaces (without root), because the port and the termination
//! log are fixed. Vault is a scripted server; `tests/compat/` uses the real one.
//!
//! All cases use the same marked secrets, and each log is searched for them.
#![expect(clippy::unwrap_used, reason = "a test ends where its assumptions do not hold")]

mod authentication;
mod certificates;
mod dns;
mod environment;
mod files;
mod http;
mod keep;
mod keep_calls;
mod keep_memory;
mod keep_secrets;
mod keep_start;
mod login;
mod memory_limit;
mod named_vault;
mod null_values;
mod objects;
mod on_change;
mod optional;
mod other_containers;
mod proxies;
mod pushes;
mod refresh;
mod restarts;
mod restarts_in_place;
mod rounds;
mod secret_failures;
mod secrets;
mod service_account;
mod summary;
mod token_address;
mod vault_nodes;
mod vault_outages;
mod vault_responses;
mod vault_trust;
mod wrapping_tokens;
mod wrong_values;

mod support {
    pub(crate) mod fake_controller;
    pub(crate) mod fake_dns;
    pub(crate) mod fake_vault;
    pub(crate) mod harness;
    pub(crate) mod identity;
    pub(crate) mod refusals;
    pub(crate) mod rig;
    pub(crate) mod secrets;
}
