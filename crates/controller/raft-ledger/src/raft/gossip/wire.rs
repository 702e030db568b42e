//! The messages on the gossip port.
//!
//! Postcard encodes fields and variants by their order, so it must not change. Both sides of a connection first send a
//! greeting, so that the client knows which node has the address now. After that only the client sends packets.

use foca::{Codec, PostcardCodec};
use serde::{Deserialize, Serialize};

use super::identity::Identity;
use domain::ids::{ClusterId, Epoch, NodeId};

/// The largest frame body: a packet of foca (1,400 bytes) and its envelope.
pub(super) const MAX_FRAME: usize = 2 << 10;

/// A node accepts gossip only from the same cluster and epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ClusterRef {
    pub(super) cluster: ClusterId,
    pub(super) epoch: Epoch,
}

/// The greeting, which is the first frame in each direction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Hello {
    pub(super) cluster_ref: ClusterRef,
    pub(super) identity: Identity,
}

/// All later frames of the client.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Packet {
    pub(super) cluster_ref: ClusterRef,
    pub(super) source: NodeId,
    pub(super) target: NodeId,
    pub(super) payload: Payload,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Payload {
    Swim(Vec<u8>),
    /// This member leaves for good.
    Leaving(Identity),
}

/// Why a connection was closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum ProtocolError {
    #[error("it belongs to another Raft group ({0})")]
    OtherCluster(ClusterId),
    #[error("it belongs to another epoch of this Raft group")]
    OtherEpoch,
    #[error("it sends packets of another node")]
    WrongSource,
    #[error("it sends packets for another node")]
    WrongTarget,
    #[error("its packet cannot be decoded")]
    Undecodable,
    #[error("it is this node itself")]
    SameNode,
}

impl ProtocolError {
    /// A key for log lines, one of a fixed set.
    pub(super) fn label(self) -> &'static str {
        match self {
            Self::OtherCluster(_) => "cluster",
            Self::OtherEpoch => "epoch",
            Self::WrongSource => "source",
            Self::WrongTarget => "target",
            Self::Undecodable => "garbage",
            Self::SameNode => "ourselves",
        }
    }
}

impl ClusterRef {
    /// Checks that `other` is the same cluster and epoch.
    fn check(self, other: Self) -> Result<(), ProtocolError> {
        if other.cluster != self.cluster {
            return Err(ProtocolError::OtherCluster(other.cluster));
        }
        if other.epoch == self.epoch { Ok(()) } else { Err(ProtocolError::OtherEpoch) }
    }
}

impl Hello {
    /// Checks the greeting of a peer.
    pub(super) fn check_hello(&self, other: &Self) -> Result<(), ProtocolError> {
        self.cluster_ref.check(other.cluster_ref)?;
        if other.identity.node == self.identity.node { Err(ProtocolError::SameNode) } else { Ok(()) }
    }

    /// Checks that `packet` is for this node, from the node that sent `hello`.
    pub(super) fn check_packet(&self, hello: &Self, packet: &Packet) -> Result<(), ProtocolError> {
        self.cluster_ref.check(packet.cluster_ref)?;
        if packet.target != self.identity.node {
            return Err(ProtocolError::WrongTarget);
        }

        let source = hello.identity.node;
        if packet.source != source || packet.payload.source()? != source {
            return Err(ProtocolError::WrongSource);
        }

        Ok(())
    }
}

impl Payload {
    /// The node that claims to send it.
    fn source(&self) -> Result<NodeId, ProtocolError> {
        match self {
            Self::Leaving(identity) => Ok(identity.node),
            Self::Swim(bytes) => {
                let header: Result<foca::Header<Identity>, _> = PostcardCodec.decode_header(bytes.as_slice());
                Ok(header.map_err(|_| ProtocolError::Undecodable)?.src.node)
            }
        }
    }
}
