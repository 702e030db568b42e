//! The decisions of the command `secrets`: what a pod has, compared with what Vault has. No I/O, no clock.
//!
//! | module | job |
//! |---|---|
//! | `object.rs`, `volume.rs`, `pod.rs`, `declared.rs` | the fields of a pod, what they say about its containers, and its references |
//! | `hand_written.rs` | a sidecar with other references, and further init containers of ours |
//! | `warnings.rs` | the warnings with which a pod has started |
//! | `vault.rs` | what Vault says about a secret |
//! | `selection.rs`, `times.rs` | the path and the time that the user has named |
//! | `judge/`, `release.rs` | the verdicts for one pod, and for manifests |
//! | `containers.rs` | which value each container has got, after a change |
//! | `written.rs` | the Kubernetes Secrets that a pod writes, and the pods that read them |
//! | `verdict.rs`, `workloads.rs` | states and remedies, and the rows that group them |
//! | `status.rs`, `refresh.rs` | for the watcher: one state for each pod, and whether its sidecar must refresh |
//!
//! Must never happen: `current` without evidence, or a proof while a container may have an older value.

mod containers;
mod declared;
mod hand_written;
mod judge;
mod object;
mod pod;
mod refresh;
mod release;
mod selection;
mod status;
#[cfg(test)]
mod tests;
mod times;
mod variables;
mod vault;
mod verdict;
mod volume;
mod warnings;
mod workloads;
mod written;

pub use self::object::PodObject;
pub use self::pod::Pod;
pub use self::release::{ReleaseCheck, of_release};
pub use self::selection::{SecretPath, Selection, path_of};
pub use self::status::Status;
pub use self::times::{CLOCK_ERROR_SECONDS, Times};
pub use self::vault::{Answer, Answers, Content};
pub use self::verdict::{Advice, State, Verdict};
pub use self::workloads::{Name, Row, Rows, SecretRow};
pub use self::written::{KnownSecret, OWNER_PREFIX, Reader, Trace, WrittenSecrets};
