//! One file for each section of the configuration. `login` is a part of `vault`, and `timing` of `raft`.

pub(crate) mod bindings;
pub(crate) mod calls;
pub(crate) mod health;
pub(crate) mod kubernetes;
pub(crate) mod limits;
pub(crate) mod log;
pub(crate) mod login;
pub(crate) mod prometheus;
pub(crate) mod raft;
pub(crate) mod restarts;
pub(crate) mod risks;
pub(crate) mod timing;
pub(crate) mod vault;
