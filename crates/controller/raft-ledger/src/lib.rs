//! Replicas: the replicated ledger ([`raft`]) and its storage ([`store`]).

#![forbid(unsafe_code)]

pub mod raft;
pub mod store;
