//! Keeps the pod's Vault tokens valid.

mod login_check;
pub(super) mod requests;
mod schedule;
pub(super) mod store;
pub(super) mod vault_ca;

pub(super) use self::schedule::{Answer, Finding, REQUEST_MAX, Record, Request, Token, TokenId, Tokens};
