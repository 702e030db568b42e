//! The command `secrets`: it asks the cluster and Vault, and reports what the crate `verdicts` decides.
//!
//! | module | job |
//! |---|---|
//! | `flags.rs`, `command.rs` | the command line, the rounds of `--wait`, and the exit code |
//! | `output.rs` | the table, the remedies and the JSON |
//! | `env_from.rs` | the command `env-from`, which asks Vault in the same way |

mod command;
pub mod env_from;
mod error;
mod flags;
mod output;

pub use self::command::run;
pub use self::flags::{AFTER_HELP, Flags};
