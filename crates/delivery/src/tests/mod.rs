//! The service in a scripted environment with simulated time.

mod attempts;
mod bindings;
mod calls;
pub(super) mod env;
mod failures;
mod limits;
mod pod_changes;
mod proofs;
mod settlement;
mod shutdown;
