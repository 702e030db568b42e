//! The command `manifests`, and its output in `deploy/`.

pub(crate) mod apply;
pub(crate) mod command;
pub(crate) mod network_policy;
pub(crate) mod permissions;
pub(crate) mod tree;
pub(crate) mod upgrade;
