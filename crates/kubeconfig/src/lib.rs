//! Reads a kubeconfig as kubectl does, for the controller and for each command.
//!
//! | module | job |
//! |---|---|
//! | `files.rs` | finds, reads and merges the files |
//! | `context.rs` | selects the cluster and the user of a context |
//! | `error.rs` | replaces those errors of kube that quote a credential |
//!
//! Must never happen: a credential in an error.

mod context;
mod error;
mod files;
#[cfg(test)]
mod tests;

pub use self::context::{Context, has_terminal, load};
pub use self::error::{Error, program_name};
