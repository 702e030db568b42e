//! Whether and when the workload of an outdated pod gets a rolling restart.
//!
//! A restart sets a timestamp in the pod template. A pod that lacks the current one is older than the last restart, so one
//! change causes one rollout, whichever leader gets the reports. A newer pod reports a later change itself.
//!
//! `entry.rs` decides for one workload, `pace.rs` spaces its restarts, and `scheduler.rs` limits the requests.
//! `crates/controller/delivery/src/tests/restarts/` tests them against a model of Kubernetes.

mod entry;
mod obstacle;
mod pace;
mod scheduler;
#[cfg(test)]
mod tests;
mod workload;

pub use self::entry::RestartState;
pub use self::obstacle::{ON_CHANGE_ANNOTATION, Obstacle};
pub use self::scheduler::{RestartLimits, Scheduler, Step};
pub use self::workload::{LastStart, Origin, Owner, OwnerKind, RESTARTED_AT_ANNOTATION, Request, Status, Workload};
