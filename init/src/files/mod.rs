//! The credentials that this program writes, and the file with Vault's CAs.

pub(crate) mod ca_file;
pub(crate) mod directory;
pub(crate) mod restart_mark;
pub(crate) mod token_file;

/// In the credentials directory: the leases and times of the secrets, for `keep` and `ready`.
pub(crate) const SECRET_STATE: &str = ".keep-secrets";

/// In the credentials directory, with ON_CHANGE: the version of the volumes that the application has.
pub(crate) const KNOWN_VERSION: &str = ".keep-known-version";

/// In the credentials directory: the `preStop` hook of `keep` creates this file.
pub(crate) const TERMINATING: &str = ".keep-terminating";
