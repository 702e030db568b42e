//! The controller's own token: login, checks and renewal.

pub(crate) mod lease;
pub(crate) mod login;
pub(crate) mod token;
pub(crate) mod token_checks;
pub(crate) mod token_renewer;
