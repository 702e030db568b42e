//! The rules for the controller's replicas: how they form a cluster, which of them vote, and how they stop and recover.

pub mod bootstrap;
pub mod format;
pub mod handover;
pub mod membership;
pub mod peers;
pub mod quorum;
pub mod storage;
