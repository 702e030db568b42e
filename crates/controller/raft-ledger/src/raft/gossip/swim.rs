//! Wraps the SWIM implementation of foca without tasks or sockets: the caller passes time and packets, and collects
//! packets and changes.

use std::collections::BTreeSet;
use std::num::NonZeroU32;
use std::time::Duration;

use foca::{Config, Foca, Member, NoCustomBroadcast, Notification, PostcardCodec, Runtime, State, Timer};
use rand::SeedableRng;
use rand::rngs::SmallRng;
use tokio::time::Instant;

use super::identity::Identity;

/// foca derives from the size how long a member is suspected before it counts as dead, and how often news is repeated.
const USUAL_SIZE: NonZeroU32 = NonZeroU32::MIN.saturating_add(7);

/// Dead members are remembered as long as Raft keeps a silent voter (`raft.deadServerGrace`).
const FORGET_AFTER: Duration = Duration::from_secs(600);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Change {
    Joined,
    /// The member announced that it leaves.
    Left,
    /// The member no longer answers.
    Failed,
    /// The member left or failed earlier, and is now removed from the list.
    Reaped,
}

pub(super) struct Swim {
    foca: Foca<Identity, PostcardCodec, SmallRng, NoCustomBroadcast>,
    output: Output,
    /// Members that announced that they leave, until they are removed from the list.
    leaving: BTreeSet<Identity>,
}

/// Collects foca's timers, packets and notifications.
struct Output {
    now: Instant,
    timers: BTreeSet<(Instant, Timer<Identity>, u64)>,
    timers_set: u64,
    outgoing: Vec<(Identity, Vec<u8>)>,
    changes: Vec<(Change, Identity)>,
}

impl Runtime<Identity> for Output {
    fn notify(&mut self, notification: Notification<'_, Identity>) {
        match notification {
            Notification::MemberUp(id) => self.changes.push((Change::Joined, *id)),
            Notification::MemberDown(id) => self.changes.push((Change::Failed, *id)),
            // A live member that was declared dead also causes `MemberUp`. This node's own state does not matter.
            _ => {}
        }
    }

    fn send_to(&mut self, to: Identity, data: &[u8]) {
        self.outgoing.push((to, data.to_vec()));
    }

    fn submit_after(&mut self, event: Timer<Identity>, after: Duration) {
        self.timers_set += 1;
        self.timers.insert((self.now + after, event, self.timers_set));
    }
}

impl Swim {
    /// All random numbers come from `seed`.
    pub(super) fn new(me: Identity, seed: u64, now: Instant) -> Self {
        let config = Config {
            remove_down_after: Some(FORGET_AFTER),
            // Seeds that are not members are contacted regularly, which finds lost members.
            periodic_announce_to_down_members: None,
            ..Config::new_lan(USUAL_SIZE)
        };
        let foca = Foca::new(me, config, SmallRng::seed_from_u64(seed), PostcardCodec);
        let output = Output { now, timers: BTreeSet::new(), timers_set: 0, outgoing: Vec::new(), changes: Vec::new() };
        Self { foca, output, leaving: BTreeSet::new() }
    }

    /// This node's identity, which foca renews if the node was declared dead.
    pub(super) fn me(&self) -> Identity {
        *self.foca.identity()
    }

    /// The live members.
    pub(super) fn active(&self) -> BTreeSet<Identity> {
        self.foca.iter_members().map(|member| *member.id()).collect()
    }

    pub(super) fn receive(&mut self, packet: &[u8], now: Instant) {
        self.output.now = now;
        let done = self.foca.handle_data(packet, &mut self.output);
        log_error(done);
    }

    /// Asks `peer` for membership.
    pub(super) fn announce(&mut self, peer: Identity, now: Instant) {
        self.output.now = now;
        let done = self.foca.announce(peer, &mut self.output);
        log_error(done);
    }

    /// Removes `member`, which announced that it leaves. It tells all members itself, so this is not gossiped.
    pub(super) fn remove_leaving(&mut self, member: Identity, now: Instant) {
        self.output.now = now;
        if member != self.me() && self.foca.iter_members().any(|known| *known.id() == member) {
            self.leaving.insert(member);
            let done = self.foca.apply_many(std::iter::once(Member::down(member)), false, &mut self.output);
            log_error(done);
        }
    }

    /// When [`Swim::tick`] is due.
    pub(super) fn next_tick(&self) -> Option<Instant> {
        self.output.timers.first().map(|(at, ..)| *at)
    }

    /// Handles all timers that are due at `now`, in order.
    pub(super) fn tick(&mut self, now: Instant) {
        self.output.now = now;
        while self.next_tick().is_some_and(|at| at <= now) {
            let Some((_, timer, _)) = self.output.timers.pop_first() else { break };
            if let Timer::RemoveDown(gone) = &timer {
                self.leaving.remove(gone);
                // A member that came back with a renewed identity is no longer in the list under the old one.
                let mut known = self.foca.iter_membership_state();
                if known.any(|member| member.id() == gone && member.state() == State::Down) {
                    self.output.changes.push((Change::Reaped, *gone));
                }
            }

            let done = self.foca.handle_timer(timer, &mut self.output);
            log_error(done);
        }
    }

    pub(super) fn take_outgoing(&mut self) -> Vec<(Identity, Vec<u8>)> {
        std::mem::take(&mut self.output.outgoing)
    }

    pub(super) fn take_changes(&mut self) -> Vec<(Change, Identity)> {
        let mut changes = std::mem::take(&mut self.output.changes);
        for (change, member) in &mut changes {
            if *change == Change::Failed && self.leaving.contains(member) {
                *change = Change::Left;
            }
        }

        changes
    }
}

/// An invalid packet from a peer must not stop gossip.
fn log_error(done: Result<(), foca::Error>) {
    if let Err(error) = done {
        tracing::debug!(%error, "a gossip packet was dropped");
    }
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use foca::{Codec, Header, Message};
    use proptest::prelude::*;

    use super::*;
    use domain::ids::{BootId, NodeId};

    fn identity(node: u64) -> Identity {
        Identity::new(NodeId(node), SocketAddr::from(([10, 0, 0, 1], 45_678)), BootId(node))
    }

    fn message(kind: u8) -> Message<Identity> {
        let (target, origin, probe_number) = (identity(3), identity(3), 1);
        match kind {
            0 => Message::Ping(probe_number),
            1 => Message::Ack(probe_number),
            2 => Message::PingReq { target, probe_number },
            3 => Message::IndirectPing { origin, probe_number },
            4 => Message::ForwardedAck { origin, probe_number },
            5 => Message::Announce,
            6 => Message::Feed,
            7 => Message::TurnUndead,
            _ => Message::Gossip,
        }
    }

    // Packets with a valid header and arbitrary content.
    proptest! {
        #[test]
        fn no_packet_stops_gossip(
            kinds in prop::collection::vec((0u8..9, prop::collection::vec(any::<u8>(), 0..80)), 1..8),
        ) {
            let now = Instant::now();
            let mut swim = Swim::new(identity(1), 1, now);
            for (kind, rest) in kinds {
                swim.receive(&rest, now);
                let header = Header { src: identity(2), src_incarnation: 0, dst: swim.me(), message: message(kind) };
                let mut packet = Vec::new();
                PostcardCodec.encode_header(&header, &mut packet).unwrap();
                packet.extend(rest);
                swim.receive(&packet, now);
                swim.remove_leaving(identity(2), now);
                swim.tick(now + FORGET_AFTER * 2);
                swim.take_outgoing();
                swim.take_changes();
            }
        }
    }

    #[test]
    fn unknown_member_that_leaves_is_ignored() {
        let now = Instant::now();
        let mut swim = Swim::new(identity(1), 1, now);
        swim.remove_leaving(identity(2), now);
        swim.remove_leaving(identity(1), now);
        assert!(swim.leaving.is_empty() && swim.take_changes().is_empty());
    }
}
