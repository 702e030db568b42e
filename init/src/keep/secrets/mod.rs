//! Keeps the secrets in the pod's volumes up to date, and renews their leases.

pub(super) mod container_starts;
pub(super) mod driver;
pub(super) mod edits;
mod histories;
pub(super) mod refresh;
pub(super) mod repeats;
mod requests;
mod revocations;
mod round;
pub(super) mod schedule;
pub(super) mod state;
mod writes;
