//! The init container and its sidecar, in pods.

pub(crate) mod keep;
pub(crate) mod secrets;
