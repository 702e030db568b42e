//! The command `secrets`: it asks the cluster and Vault, and reports what the crate `verdicts` decides.
//!
//! The public modules are its two clients, which the crate `watcher` uses too.
//!
//! | module | job |
//! |---|---|
//! | `flags.rs`, `command.rs` | the command line, the rounds of `--wait`, and the exit code |
//! | `kubeconfig/` | finds the cluster and the user's credentials |
//! | `cluster.rs`, `cluster/` | lists and watches the pods, reads the sidecars' logs, and sets `vault-refresh` |
//! | `vault/` | finds Vault and the user's token, and asks for versions and keys |
//! | `proxy.rs`, `tls.rs`, `user_info.rs`, `program.rs` | what both clients need to connect and to log in |
//! | `request.rs`, `rate_limit.rs` | the limits and retries of each request |
//! | `output.rs` | the table, the remedies and the JSON |
//!
//! Must never happen: a request for a value, or the token at an address that the user has not named.

pub mod clock;
pub mod cluster;
mod command;
pub mod error;
mod flags;
pub mod kubeconfig;
mod output;
mod program;
mod proxy;
pub mod rate_limit;
mod request;
mod tls;
mod user_info;
pub mod vault;

pub use self::command::run;
pub use self::flags::{AFTER_HELP, Flags};
