//! A gossip member: a node, its address, and one start of its process.
//!
//! A restarted process is another member. So the earlier one is detected as dead, and answers of the new one do not
//! revive it.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use domain::ids::{BootId, NodeId};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Identity {
    pub node: NodeId,
    pub address: SocketAddr,
    /// Identifies this start of the process.
    pub boot: BootId,
    /// Increased each time this live member was declared dead.
    renewed: u32,
}

impl Identity {
    pub fn new(node: NodeId, address: SocketAddr, boot: BootId) -> Self {
        Self { node, address, boot, renewed: 0 }
    }
}

impl foca::Identity for Identity {
    type Addr = (NodeId, BootId);

    fn renew(&self) -> Option<Self> {
        Some(Self { renewed: self.renewed.checked_add(1)?, ..*self })
    }

    fn addr(&self) -> Self::Addr {
        (self.node, self.boot)
    }

    fn win_addr_conflict(&self, adversary: &Self) -> bool {
        (self.renewed, self.address) > (adversary.renewed, adversary.address)
    }
}
