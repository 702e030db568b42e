//! Who the controller is, and how a request reaches its leader.

pub(crate) mod identity_volume;
pub(crate) mod leader;
pub(crate) mod verifier;
