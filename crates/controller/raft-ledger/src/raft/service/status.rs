//! What a [`Handle`] reports about its node: status, readiness and refused peers.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::Handle;
use crate::raft::rpc::server::Counts;
use crate::raft::status::{NodeStatus, NotReady};
use domain::ledger::Ledger;

impl Handle {
    /// `None` if this node is in no cluster.
    pub fn status(&self) -> Option<NodeStatus> {
        self.ledger.running().map(|running| running.status())
    }

    /// A copy of the ledger, which is cheap.
    pub fn ledger_now(&self) -> Option<Ledger> {
        self.ledger.running().map(|running| running.ledger.read(|applied| applied.ledger.clone()))
    }

    /// Why this node is in no cluster yet.
    pub fn forming(&self) -> Vec<String> {
        self.forming_status().reasons
    }

    /// Whether this node is a voter or has caught up.
    ///
    /// Two other nodes report ready after a while, so that a rollout continues: one that cannot join only because its
    /// secret is new, and one that waits for another voter. A StatefulSet may start that voter only once this node is
    /// ready.
    pub fn ready(&self) -> Result<(), NotReady> {
        let Some(seen) = self.status() else {
            let progress = self.forming_status();
            if progress.ready_anyway {
                return Ok(());
            }
            return Err(NotReady::NoCluster(progress.reasons));
        };

        if self.ledger.running().is_some_and(|running| running.is_waiting_for_voter()) {
            return Ok(());
        }

        seen.ready()
    }

    /// The number of refused connections and frames on the peers' ports, by cause.
    pub fn refused(&self) -> [(&'static str, u64); 6] {
        self.responder.counts.by_cause()
    }

    /// The number of refused handshakes of each replica with another secret or other certificates.
    pub fn other_secrets(&self) -> BTreeMap<String, u64> {
        self.responder.counts.other_secrets_by_peer()
    }

    /// The counters of refused connections and frames, which gossip shares.
    pub fn counts(&self) -> Arc<Counts> {
        self.responder.counts.clone()
    }
}
