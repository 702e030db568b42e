//! The protocol between peers: frames over mutual TLS, with one request and one answer at a time on a connection.
//!
//! A client without a certificate of the cluster is rejected in the handshake. Each Raft frame also names cluster,
//! epoch, source and target, so a node that took over another node's address never answers for it.

pub mod client;
pub mod frame;
pub(super) mod members;
pub mod message;
pub mod network;
pub mod peer_listener;
pub mod server;
