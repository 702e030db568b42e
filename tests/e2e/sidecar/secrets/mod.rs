//! Secrets as files and variables, for applications that know nothing of Vault.
//!
//! The tests of `init` cover all inputs with a scripted Vault. These cases cover what depends on real servers.

pub(crate) mod database;
pub(crate) mod failures;
pub(crate) mod kv;
pub(crate) mod refresh;
pub(crate) mod requests;
