//! Gossip: detects within seconds that a peer has joined, left or failed, with SWIM over mutual TLS.
//!
//! Gossip only wakes up the leader's reconciliation and counts metrics. Raft alone decides which nodes are members.

mod event;
#[cfg(test)]
mod fuzz;
mod identity;
mod inbound;
mod options;
mod outbound;
mod swim;
#[cfg(test)]
mod tests;
mod wire;

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::{CancellationToken, DropGuard};

use self::event::Event;
use self::inbound::Inbound;
use self::outbound::{Outbound, PeerRequest};
use self::swim::Swim;
use self::wire::{ClusterRef, Hello, Payload};
use super::peer_labels::PeerLabels;
use super::rpc::network::Acceptor;

pub use self::identity::Identity;
pub use self::options::{GossipMeter, Options};
pub use self::swim::Change;

/// The gossip port, the same as in the Go version.
pub const PORT: u16 = 45_678;

/// The maximum number of received packets that wait. A packet has at most 2 KiB; a usual cluster sends a few dozen a
/// second.
const MAX_WAITING: usize = 256;

/// How often seeds that are not members are contacted. This finds peers that start late or were disconnected.
const GREET_EVERY: Duration = Duration::from_secs(5);

/// The maximum number of seeds, which is more than any cluster has replicas.
const MAX_SEEDS: usize = 64;

/// The time limit for telling the peers that this node leaves.
const LEAVE_LIMIT: Duration = Duration::from_secs(1);

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("the gossip port {address} cannot be bound")]
    Bind {
        address: SocketAddr,
        #[source]
        cause: io::Error,
    },
}

pub struct Service {
    options: Options,
    acceptor: Box<dyn Acceptor>,
    leave: CancellationToken,
    ended: DropGuard,
}

#[derive(Clone)]
pub struct Handle {
    leave: CancellationToken,
    ended: CancellationToken,
}

impl Handle {
    /// Tells all peers that this node leaves for good, and ends the service. Takes at most a second.
    pub async fn leave(&self) {
        self.leave.cancel();
        self.ended.cancelled().await;
    }
}

impl Service {
    /// Binds the port. Nothing is sent before [`Service::run`].
    pub async fn bind(options: Options) -> Result<(Self, Handle), Error> {
        let address = options.listen;
        let bound = options.network.bind(address).await;
        let acceptor = bound.map_err(|cause| Error::Bind { address, cause })?;
        let (leave, ended) = (CancellationToken::new(), CancellationToken::new());
        let handle = Handle { leave: leave.clone(), ended: ended.clone() };
        Ok((Self { options, acceptor, leave, ended: ended.drop_guard() }, handle))
    }

    /// Runs until `stop` or [`Handle::leave`]. After `stop` the peers are not told, and detect it themselves. The port
    /// is free when this returns.
    pub async fn run(self, stop: CancellationToken) {
        let Self { mut options, acceptor, leave, ended: _ended } = self;
        // Ends the spawned tasks, also when this future is dropped.
        let tasks = CancellationToken::new();
        let _end = tasks.clone().drop_guard();

        let cluster_ref = ClusterRef { cluster: options.cluster, epoch: options.epoch };
        let hello = Hello { cluster_ref, identity: options.identity };
        let (events, mut incoming) = mpsc::channel(MAX_WAITING);
        let inbound = Inbound::new(&options, hello, events.clone(), tasks.clone());
        let accepting = tokio::spawn(inbound.run(acceptor));

        let mut core = Core {
            swim: Swim::new(options.identity, options.seed, Instant::now()),
            outbound: Outbound::new(options.network.clone(), hello, events, tasks.clone()),
            meter: options.meter,
            wake: options.wake,
            labels: PeerLabels::default(),
        };
        core.count(Change::Joined, options.identity.address.ip());

        let mut greet_at = Instant::now();
        let mut seeds_change = true;
        loop {
            let tick = core.swim.next_tick();
            tokio::select! {
                biased;
                () = stop.cancelled() => break,
                () = leave.cancelled() => break,
                () = sleep_until(tick.unwrap_or(greet_at)), if tick.is_some() => core.swim.tick(Instant::now()),
                () = sleep_until(greet_at) => {
                    core.greet(&options.seeds.borrow_and_update());
                    greet_at = Instant::now() + GREET_EVERY;
                }
                changed = options.seeds.changed(), if seeds_change => {
                    seeds_change = changed.is_ok();
                    greet_at = Instant::now();
                }
                Some(event) = incoming.recv() => core.handle(event),
            }

            core.process_output();
        }

        if leave.is_cancelled() {
            core.announce_leave().await;
        }

        tasks.cancel();
        if accepting.await.is_err() {
            tracing::error!("the gossip port's listener has panicked; this is a bug");
        }
    }
}

struct Core {
    swim: Swim,
    outbound: Outbound,
    meter: Arc<dyn GossipMeter>,
    wake: Arc<dyn Fn() + Send + Sync>,
    labels: PeerLabels,
}

impl Core {
    /// Identifies the nodes at all seeds that are not the address of a member.
    fn greet(&mut self, seeds: &[SocketAddr]) {
        let mut there: BTreeSet<SocketAddr> = self.swim.active().iter().map(|member| member.address).collect();
        there.insert(self.swim.me().address);
        for seed in seeds.iter().take(MAX_SEEDS).filter(|seed| !there.contains(seed)) {
            self.outbound.send(*seed, PeerRequest::Identify);
        }
    }

    fn handle(&mut self, event: Event) {
        let now = Instant::now();
        match event {
            Event::Identified(peer) => self.swim.announce(peer, now),
            Event::Received(Payload::Swim(packet)) => self.swim.receive(&packet, now),
            Event::Received(Payload::Leaving(member)) => self.swim.remove_leaving(member, now),
        }
    }

    /// Sends SWIM's packets, and reports the changes that it has detected.
    fn process_output(&mut self) {
        for (to, packet) in self.swim.take_outgoing() {
            self.outbound.send(to.address, PeerRequest::Send(to.node, Payload::Swim(packet)));
        }

        let changes = self.swim.take_changes();
        if changes.is_empty() {
            return;
        }

        for (change, member) in changes {
            tracing::info!(node = %member.node, address = %member.address, "gossip: a peer {}", describe(change));
            if matches!(change, Change::Left | Change::Failed) {
                self.outbound.forget(member.address);
            }
            self.count(change, member.address.ip());
        }

        (self.wake)();
    }

    fn count(&mut self, change: Change, address: IpAddr) {
        self.meter.changed(change, &self.labels.of(address));
    }

    async fn announce_leave(mut self) {
        let me = self.swim.me();
        for member in self.swim.active() {
            self.outbound.send(member.address, PeerRequest::Send(member.node, Payload::Leaving(me)));
        }
        self.outbound.finish(LEAVE_LIMIT).await;
    }
}

fn describe(change: Change) -> &'static str {
    match change {
        Change::Joined => "has joined",
        Change::Left => "has left",
        Change::Failed => "has failed",
        Change::Reaped => "that left or failed earlier was removed from the list",
    }
}
