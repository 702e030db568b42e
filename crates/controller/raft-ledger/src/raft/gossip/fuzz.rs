//! The fuzz target for gossip packets.

use std::net::SocketAddr;

use tokio::time::Instant;

use super::identity::Identity;
use super::swim::Swim;
use super::wire::{ClusterRef, Hello, MAX_FRAME, Packet, Payload};
use domain::ids::{BootId, ClusterId, Epoch, NodeId};

fn hello(node: u8) -> Hello {
    let identity = Identity::new(NodeId(node.into()), SocketAddr::from(([10, 0, 0, node], 45_678)), BootId(1));
    Hello { cluster_ref: ClusterRef { cluster: ClusterId(7), epoch: Epoch(1) }, identity }
}

fn packet(from: Hello, to: Identity, payload: Payload) -> Packet {
    Packet { cluster_ref: from.cluster_ref, source: from.identity.node, target: to.node, payload }
}

/// No packet changes this node's id, or makes it send a packet that its peers reject.
#[test]
fn packets() {
    let (me, peer, now) = (hello(1), hello(2), Instant::now());
    // The peer announces itself, and answers an announcement with the members that it knows.
    let mut swims = [me, peer, hello(3)].map(|node| Swim::new(node.identity, 1, now));
    for index in [2, 0] {
        swims[index].announce(peer.identity, now);
        let (_, announcement) = swims[index].take_outgoing().remove(0);
        swims[1].receive(&announcement, now);
    }
    swims[1].announce(me.identity, now);
    let for_me = swims[1].take_outgoing().into_iter().filter(|(to, _)| *to == me.identity);
    let payloads = for_me.map(|(_, bytes)| Payload::Swim(bytes)).chain([Payload::Leaving(peer.identity)]);
    let seeds: Vec<_> =
        payloads.map(|payload| postcard::to_vec(&packet(peer, me.identity, payload)).unwrap()).collect();

    fuzzing::bytes(&seeds, |body| {
        let received: Packet = postcard::from_bytes(body).ok().filter(|_| body.len() <= MAX_FRAME)?;
        me.check_packet(&peer, &received).ok()?;
        let mut swim = Swim::new(me.identity, 1, now);
        match received.payload {
            Payload::Swim(bytes) => swim.receive(&bytes, now),
            Payload::Leaving(member) => swim.remove_leaving(member, now),
        }
        swim.tick(swim.next_tick().unwrap_or(now));
        assert_eq!(swim.me().node, me.identity.node);
        for (identity, bytes) in swim.take_outgoing() {
            let sent = packet(me, identity, Payload::Swim(bytes));
            assert_eq!(Hello { identity, ..me }.check_packet(&me, &sent), Ok(()));
            assert!(postcard::to_vec(&sent).unwrap().len() <= MAX_FRAME);
        }
        Some(())
    });
}
