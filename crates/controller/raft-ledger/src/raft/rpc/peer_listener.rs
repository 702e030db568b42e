//! Admits connections on a peers' port: limits the handshakes and the peers, and logs rejected clients.
//!
//! A client without the identity for peers costs one failed handshake and one log line a minute. It never uses a slot
//! of an authenticated peer.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::timeout;

use super::network::{Acceptor, Connection, Incoming, Network};
use util::accept;
use util::connection_limit::{ConnectionLimit, Slot};
use util::log_limit::LogLimit;

/// The maximum number of handshakes at once. A peer needs its slot for milliseconds, so this is enough even if unknown
/// clients connect from more addresses than there are slots.
const MAX_HANDSHAKES: usize = 256;

/// A handshake within one network takes milliseconds.
const HANDSHAKE_LIMIT: Duration = Duration::from_secs(2);

pub struct PeerListener {
    /// The name of the port in the log.
    port: &'static str,
    network: Arc<dyn Network>,
    handshakes: Arc<ConnectionLimit>,
    peers: Arc<ConnectionLimit>,
    log_limit: LogLimit<(IpAddr, &'static str)>,
}

/// Why a connection was refused. It is already logged.
pub enum AdmissionError {
    /// The handshake failed or took too long.
    Stranger,
    /// The handshake failed because the peer has another secret or other certificates.
    AnotherSecret,
    /// There were too many connections, and this one was dropped for a newer one.
    CrowdedOut,
}

impl PeerListener {
    /// `port` is the name in the log, `peers` the maximum number of authenticated connections.
    pub fn new(port: &'static str, network: Arc<dyn Network>, peers: usize) -> Self {
        let (handshakes, peers) = (ConnectionLimit::new(MAX_HANDSHAKES), ConnectionLimit::new(peers));
        Self { port, network, handshakes, peers, log_limit: LogLimit::default() }
    }

    /// The next connection of `acceptor`, with its handshake slot. Safe to cancel.
    pub(crate) async fn accept(&self, acceptor: &mut dyn Acceptor) -> (Incoming, Slot) {
        loop {
            if let Some(incoming) = accept::or_pause(self.port, acceptor.accept()).await {
                let slot = self.enter(incoming.from);
                return (incoming, slot);
            }
        }
    }

    /// Reserves a handshake slot for a new connection.
    pub fn enter(&self, from: IpAddr) -> Slot {
        self.handshakes.enter(from)
    }

    /// Makes the handshake. Returns the connection and its slot among the peers.
    pub async fn admit(&self, incoming: Incoming, slot: Slot) -> Result<(Connection, Slot), AdmissionError> {
        let from = incoming.from;
        let handshake = tokio::select! {
            result = timeout(HANDSHAKE_LIMIT, incoming.handshake) => result,
            () = slot.evicted() => return Err(self.crowded_out(from)),
        };

        let (refused, why) = match handshake {
            Ok(Ok(connection)) => return Ok((connection, self.peers.enter(from))),
            Ok(Err(error)) => {
                let is_replica = self.network.is_another_secret(&error);
                let refused = if is_replica { AdmissionError::AnotherSecret } else { AdmissionError::Stranger };
                (refused, format!("no handshake: {}", self.network.explain(&error)))
            }
            Err(_) => (AdmissionError::Stranger, "no handshake in time".to_owned()),
        };

        self.log_refusal(from, "stranger", &why);
        Err(refused)
    }

    /// Logs that a connection was dropped for a newer one.
    pub fn crowded_out(&self, from: IpAddr) -> AdmissionError {
        self.log_refusal(from, "crowded", "too many connections, and most of them from this address");
        AdmissionError::CrowdedOut
    }

    /// Logs a refusal once per address, cause and minute.
    pub fn log_refusal(&self, from: IpAddr, cause: &'static str, what: &str) {
        if let Some(omitted) = self.log_limit.admit((from, cause)) {
            tracing::warn!(peer = %from, omitted, "refused on the {} port: {what}", self.port);
        }
    }
}
