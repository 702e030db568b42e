//! `lint`: looks at all manifests of a release, which an admission policy cannot do. It never calls Vault.
//!
//! | module | job |
//! |---|---|
//! | `yaml/` | parses documents into trees that know their positions, and writes trees |
//! | `object.rs`, `workload.rs`, `pod.rs`, `data.rs`, `values.rs` | what the manifests and a chart's values contain |
//! | `policy/` | evaluates the admission policies for a pod |
//! | `check/` | the findings, and the changes that would resolve them |
//! | `fix/` | writes those changes into the manifests, or as patches. It also writes the lines of `env-from` |
//! | `message/`, `finding.rs`, `listing.rs` | the words of all findings, their formats, and the list of references |
//! | `vault_policy.rs` | the Vault policy that those references need |
//! | `flags.rs`, `command.rs`, `output.rs` | the command line, the files, and what is printed with which exit code |
//! | `cluster/` | `--cluster`: the objects of a cluster in place of files |
//! | `post_render.rs`, `release.rs` | the same checks for Helm, and for `secrets -f` |
//!
//! Manifests may contain passwords. A finding has names and positions, and no part of a value but a parsed reference.

mod check;
mod cluster;
mod command;
mod data;
mod error;
mod finding;
mod fix;
mod flags;
#[cfg(test)]
mod fuzz;
mod listing;
mod message;
mod object;
mod output;
mod pod;
mod policy;
mod post_render;
mod release;
mod search;
#[cfg(test)]
mod tests;
mod values;
mod vault_policy;
mod workload;
mod yaml;

pub use self::command::run;
pub use self::fix::all_keys::{AllKeysError, Updated, with_all_keys};
pub use self::flags::{AFTER_HELP, Flags};
pub use self::listing::{Row, Store, Unseen};
pub use self::object::ObjectName;
pub use self::post_render::{POST_RENDER_HELP, post_render};
pub use self::release::{Release, ReleaseError};
