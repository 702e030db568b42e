//! What connections report to the gossip task.

use super::identity::Identity;
use super::wire::Payload;

/// An event from a connection.
pub(super) enum Event {
    /// A peer has sent a packet.
    Received(Payload),
    /// The node at an address that was to be identified.
    Identified(Identity),
}
