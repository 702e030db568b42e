//! How nodes join and leave a cluster, and how a cluster is formed again.

pub(crate) mod change;
pub(crate) mod reconcile;
pub(crate) mod recover_request;
pub(crate) mod reform;
pub(crate) mod rounds;
pub(crate) mod stopping;
pub(crate) mod task;
