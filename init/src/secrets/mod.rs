//! Reads secrets with the pod's token, and writes them as files and as variables for `fileKeyRef`.
//!
//! A value never appears in a log or an error, and no reference can change a secret in Vault.

mod certificates;
pub(crate) mod deliver;
#[cfg(test)]
mod fuzz;
pub(crate) mod history;
pub(crate) mod plan;
pub(crate) mod read_vault;
mod revoke;
pub(crate) mod stored_certificates;
pub(crate) mod tree;
pub(crate) mod write_files;

pub(crate) use self::certificates::pkcs12::certificates_in;
