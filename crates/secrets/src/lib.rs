//! The commands `secrets` and `watch`: they ask the cluster and Vault, and report what the crate `verdicts` decides.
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
//! | `watch/` | keeps the verdicts up to date, and refreshes the sidecars that have an older version |
//!
//! Must never happen: a request for a value, or the token at an address that the user has not named.

mod clock;
mod cluster;
mod command;
mod error;
mod flags;
mod kubeconfig;
mod output;
mod program;
mod proxy;
mod rate_limit;
mod request;
mod tls;
mod user_info;
mod vault;
pub mod watch;

pub use self::command::run;
pub use self::flags::{AFTER_HELP, Flags};
