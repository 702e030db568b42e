//! Implements the ledger's interface with Raft.
//!
//! Only the leader proposes claims and `Issued` commands. An outcome is a fact, so a follower forwards it to the
//! leader. A command counts as committed only once it is applied on this node.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use openraft::ReadPolicy;
use parking_lot::RwLock;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::running::Running;
use delivery::ports::{LedgerError, LedgerPort};
use domain::ids::{InstanceKey, Term};
use domain::ledger::{Command, Entry, Reply};
use util::causes::with_causes;

/// A majority answers in milliseconds, and an election takes half a second. After this time the outcome is unknown, and
/// the caller has to find it out in another way.
pub(super) const PROPOSE_LIMIT: Duration = Duration::from_secs(2);

/// To confirm the leader takes one round trip to a majority.
const CONFIRM_LIMIT: Duration = Duration::from_secs(1);

/// The maximum number of concurrent proposals. Proposals share syncs, but beyond some thousands they only wait inside
/// Raft, where they cannot be cancelled.
const MAX_PROPOSALS: usize = 4_096;

/// The replicated ledger. While this node is in no cluster, proposals fail and reads return nothing.
#[derive(Clone)]
pub struct RaftLedger {
    running: Arc<RwLock<Option<Arc<Running>>>>,
    proposals: Arc<Semaphore>,
}

impl RaftLedger {
    pub(super) fn new() -> Self {
        Self { running: Arc::default(), proposals: Arc::new(Semaphore::new(MAX_PROPOSALS)) }
    }

    pub(super) fn set(&self, running: Option<Arc<Running>>) {
        *self.running.write() = running;
    }

    pub(super) fn running(&self) -> Option<Arc<Running>> {
        self.running.read().clone()
    }
}

#[async_trait]
impl LedgerPort for RaftLedger {
    async fn propose(&self, command: Command) -> Result<Reply, LedgerError> {
        let Some(running) = self.running() else { return Err(LedgerError("there is no Raft group yet".into())) };
        let _permit = self.proposals.acquire().await;
        let fact = matches!(command, Command::Outcome(_));
        let proposed = async {
            match fact && !running.is_leader() {
                true => running.forward(command).await.map_err(|error| with_causes(&error)),
                false => running.propose(command).await.map_err(|error| with_causes(&error)),
            }
        };

        match timeout(PROPOSE_LIMIT, proposed).await {
            Ok(result) => result.map_err(LedgerError),
            Err(_) => Err(LedgerError("a majority of the replicas does not answer in time".into())),
        }
    }

    fn read(&self, key: &InstanceKey) -> Option<Entry> {
        self.running()?.ledger.read(|applied| applied.ledger.get(key).cloned())
    }

    fn open(&self) -> Vec<(InstanceKey, Entry)> {
        let Some(running) = self.running() else { return Vec::new() };
        running.ledger.read(|applied| applied.ledger.open().map(|(key, entry)| (key.clone(), entry.clone())).collect())
    }

    fn holds_lease(&self, term: Term) -> bool {
        self.running().is_some_and(|running| running.holds_lease(term))
    }

    async fn confirm(&self, term: Term) -> Result<bool, LedgerError> {
        let Some(running) = self.running() else { return Ok(false) };
        let confirmed = timeout(CONFIRM_LIMIT, running.raft.ensure_linearizable(ReadPolicy::ReadIndex)).await;
        match confirmed {
            Ok(Ok(_)) => Ok(running.leads_in() == Some(term)),
            Ok(Err(_)) => Ok(false),
            Err(_) => Err(LedgerError("a majority of the replicas does not answer in time".into())),
        }
    }
}
