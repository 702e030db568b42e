//! The commands and the Terraform modules that set up Vault.

pub(crate) mod gitops;
mod helpers;
mod objects;
mod recording;
pub(crate) mod terraform;
