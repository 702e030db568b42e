//! The decisions of the command `secrets`: what a pod has, compared with what Vault has. No I/O, no clock.
//!
//! | module | job |
//! |---|---|
//! | `object.rs`, `pod.rs`, `declared.rs` | the fields of a pod, what they say about its containers, and its references |
//! | `vault.rs` | what Vault says about a secret |
//! | `judge.rs` | the verdicts for one pod |
//! | `containers.rs` | which value each container has got, after a change |
//! | `verdict.rs`, `workloads.rs` | states and remedies, and the rows that group them |
//!
//! Must never happen: `current` without evidence.

mod containers;
mod declared;
mod judge;
mod object;
mod pod;
#[cfg(test)]
mod tests;
mod vault;
mod verdict;
mod workloads;

pub use self::object::PodObject;
pub use self::pod::Pod;
pub use self::vault::{Answer, Answers, Content, is_at, of_release};
pub use self::verdict::{Advice, State, Verdict};
pub use self::workloads::{Name, Row, Rows, SecretRow};
