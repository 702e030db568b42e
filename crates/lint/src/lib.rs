//! `lint`: looks at all manifests of a release, which an admission policy cannot do. It needs no cluster and no Vault.
//!
//! | module | job |
//! |---|---|
//! | `yaml/` | parses documents into trees that know their positions, and writes trees |
//! | `object.rs`, `workload.rs`, `pod.rs`, `data.rs`, `values.rs` | what the manifests and a chart's values contain |
//! | `policy/` | evaluates the admission policies for a pod |
//! | `check/` | the findings, and the changes that would resolve them |
//! | `fix/` | writes those changes into the manifests, or as patches |
//! | `message.rs`, `finding.rs`, `listing.rs` | the words of all findings, their formats, and the list of references |
//! | `vault_policy.rs` | the Vault policy that those references need |
//! | `command.rs` | the flags, the files and the exit code. No other module does I/O |
//!
//! Manifests may contain passwords. A finding has names and positions, and no part of a value but a parsed reference.

mod check;
mod command;
mod data;
mod error;
mod finding;
mod fix;
#[cfg(test)]
mod fuzz;
mod listing;
mod message;
mod object;
mod pod;
mod policy;
mod search;
pub mod table;
#[cfg(test)]
mod tests;
mod values;
mod vault_policy;
mod workload;
mod yaml;

pub use self::command::{AFTER_HELP, Flags, Release, ReleaseError, run};
pub use self::listing::{Row, Store, Unseen};
pub use self::object::ObjectName;
