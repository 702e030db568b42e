//! What each command proves and decides.

mod adopt;
pub(crate) mod apply;
mod free_cluster;
mod guard;
pub(crate) mod init;
pub(crate) mod let_in;
pub(crate) mod lock_out;
pub(crate) mod print_keys;
pub(crate) mod remove;
mod sample;
#[cfg(test)]
mod tests;
pub(crate) mod trust;
mod uninstall;
mod values;
