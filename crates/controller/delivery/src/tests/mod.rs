//! The service in a scripted environment with simulated time.

mod attempts;
mod bindings;
mod calls;
pub(super) mod env;
mod explain;
mod failures;
pub(super) mod fixtures;
mod limits;
mod overload;
mod pod_changes;
mod proofs;
mod refusals;
mod restarts;
mod settlement;
mod shutdown;
