//! The scripts and the Terraform modules that set up Vault.

pub(crate) mod gitops;
pub(crate) mod installations;
pub(crate) mod setup;
