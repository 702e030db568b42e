//! Brings new values to the application, as ON_CHANGE asks: with a reload, a rollout, or a restart in place.

pub(super) mod application;
mod container_restart;
pub(super) mod driver;
mod hold;
mod in_place;
mod reload;
mod reload_sender;
