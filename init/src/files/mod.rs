//! The credentials that this program writes, and the file with Vault's CAs.

pub(crate) mod ca_file;
pub(crate) mod directory;
pub(crate) mod restart_mark;
pub(crate) mod state_files;
pub(crate) mod token_file;
