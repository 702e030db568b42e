//! `keep`: renews the Vault token, replaces it before it expires, and revokes it at the end. It keeps secrets fresh.
//!
//! `decisions.rs` joins the schedules of tokens and secrets into one machine, which has no I/O, no clock and no secrets.
//! `driver.rs` runs that machine, and `tests/` runs it against a model of Vault and the controller.

mod decisions;
mod driver;
mod events;
mod health;
mod lease;
mod on_change;
mod report;
mod retry;
mod secrets;
#[cfg(test)]
pub(crate) mod tests;
mod token;

pub(crate) use self::driver::run;
pub(crate) use self::report::restartable::read_restartable;
pub(crate) use self::secrets::state::{hand_over, log_versions, secret_problem};
pub(crate) use self::token::requests::is_token_revoked;
