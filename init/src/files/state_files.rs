//! The names of the state files in the credentials directory. Each later release must read their formats.
//!
//! | file | writers | readers |
//! |---|---|---|
//! | [`VAULT_OPTIONS`] | each login | `keep`, a restart in place |
//! | [`TOKEN_USES`] | each login, the init container after its reads | `keep` |
//! | [`TOKEN_STATE`] | `keep` | `keep` |
//! | [`SECRET_STATE`] | the init container, `keep` | `keep`, `ready`, a restart in place |
//! | [`KNOWN_VERSION`] | `keep`. The init container removes it | `keep` |
//! | [`RESTART_MARK`] | `keep`, a restart in place | both |
//! | [`LAST_RESTART`] | `keep` | `keep` |
//! | [`RESTARTABLE`] | `keep` | `keep`, `ready` |
//! | [`TERMINATING`] | the `preStop` hook. `keep` removes it | `keep` |
//!
//! Must never happen: a read that follows a link or waits for a pipe. Another container may have replaced any of them.

/// This file has Vault's namespace and server name, because `vault-token` must keep the bytes of the Go version.
pub(crate) const VAULT_OPTIONS: &str = ".vault-options";

/// With `token_num_uses`, this file says how many uses the token had when `keep` got it.
pub(crate) const TOKEN_USES: &str = ".token-uses";

/// This file has all tokens that `keep` renews.
pub(crate) const TOKEN_STATE: &str = ".keep-state";

/// This file has the leases and times of the secrets.
pub(crate) const SECRET_STATE: &str = ".keep-secrets";

/// With ON_CHANGE, this file names the version of the volumes that the application has.
pub(crate) const KNOWN_VERSION: &str = ".keep-known-version";

/// This file tells the init container that the volumes are ready for a restart in place.
pub(crate) const RESTART_MARK: &str = ".keep-restart";

/// This file has the Unix time of the last exit for a restart, in seconds.
pub(crate) const LAST_RESTART: &str = ".keep-last-restart";

/// This file says whether the controller can restart the pod: `yes`, `no` or `unknown`.
pub(crate) const RESTARTABLE: &str = ".keep-restartable";

/// This empty file says that the pod is being deleted.
pub(crate) const TERMINATING: &str = ".keep-terminating";
