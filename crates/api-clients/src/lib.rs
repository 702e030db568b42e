//! The clients for Kubernetes and Vault that the commands share. They connect and log in as kubectl and vault do.
//!
//! | module | job |
//! |---|---|
//! | `kubeconfig/` | finds the cluster and the user's credentials |
//! | `cluster.rs`, `cluster/` | lists objects, watches pods, reads the sidecars' logs, and sets `vault-refresh` |
//! | `vault/` | finds Vault and the user's token, and asks for versions and keys |
//! | `proxy.rs`, `tls.rs`, `user_info.rs`, `program.rs` | what both clients need to connect and to log in |
//! | `document.rs`, `*/any_request.rs` | any other request, for the set-up |
//! | `request.rs`, `rate_limit.rs` | the limits and retries of each request |
//!
//! Must never happen: a request to Vault for an application's secret, or the token at an address that the user has not named.

pub mod clock;
pub mod cluster;
mod document;
pub mod error;
pub mod kubeconfig;
mod program;
mod proxy;
pub mod rate_limit;
mod request;
mod tls;
mod user_info;
pub mod vault;

pub use self::document::{Document, Response};
pub use self::request::{RequestError, USER_AGENT};
