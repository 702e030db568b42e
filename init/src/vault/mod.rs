//! The requests to Vault.
//!
//! Errors never contain a secret, and a token is never sent to another host.

mod client;
pub(crate) mod creation_path;
#[cfg(test)]
mod fuzz;
mod lease;
mod login;
mod response;
mod retry;
mod secrets;
mod token;

pub(crate) use self::client::{Vault, VaultOptions};
pub(crate) use self::lease::LeaseRequest;
pub(crate) use self::login::{LoginAnswer, Secret, SecretId, secret_id_in};
pub(crate) use self::response::{CallError, VaultError};
pub(crate) use self::retry::{GracePeriod, Retries};
pub(crate) use self::secrets::FailedRead;
pub(crate) use self::token::{PREFLIGHT_DENIED, seconds};
