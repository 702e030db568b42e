//! The login with an AppRole: the controller pushes a wrapped secret_id, by itself or after a call.

pub(crate) mod call;
pub(super) mod cert;
mod connections;
#[cfg(test)]
mod fuzz;
pub(super) mod listener;
mod outcome;
pub(crate) mod push_handler;
mod push_slot;
mod recipient;
pub(crate) mod server;
