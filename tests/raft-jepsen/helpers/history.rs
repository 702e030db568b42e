//! The events of a run as plain data. The simulation writes them, and the checks read nothing else.
//!
//! Events of controllers are separate from those of receivers and Vault, so that the checks can compare them.

use std::collections::BTreeMap;
use std::net::IpAddr;

use domain::ids::{AttemptId, BootId, ClusterId, Epoch, InstanceKey, NodeId, PodUid, RoleName, Term};
use domain::ledger::{Command, Proposer, Reply};

use crate::helpers::receivers::Kind;

/// Milliseconds since the run began.
pub(crate) type Millis = u64;

/// The AppRole whose binding requires a proof. Only its pods authenticate.
pub(crate) const PROVEN_ROLE: &str = "proven";

#[derive(Clone, Debug)]
pub(crate) struct Event {
    pub(crate) at: Millis,
    pub(crate) what: EventKind,
}

#[derive(Clone, Debug)]
#[expect(dead_code, reason = "what no rule reads is read by people, in a trace")]
pub(crate) enum EventKind {
    /// A controller started on a storage. The simulation numbers storages.
    Started {
        n: u8,
        node: NodeId,
        boot: BootId,
        storage: u64,
    },
    /// A node is in a cluster under this ID.
    Belongs {
        n: u8,
        node: NodeId,
        cluster: ClusterId,
        storage: u64,
    },
    /// The marker in a storage names another cluster or epoch, or no cluster any more.
    Marked {
        n: u8,
        storage: u64,
        cluster: Option<(ClusterId, Epoch)>,
    },
    /// The survivor of a lost quorum formed its cluster again.
    FormedAgain {
        n: u8,
        cluster: ClusterId,
    },
    StorageLost {
        storage: u64,
    },
    /// The voters that still have their storage are not a majority.
    MajorityLost {
        cluster: ClusterId,
    },
    AllStorageLost,
    /// The API server told a controller whether the containers of its silent peers run.
    PodsRead {
        n: u8,
    },
    /// A controller leads with a clock that is ahead by more than the age of tombstones.
    ClockAhead {
        n: u8,
    },
    /// A controller's process ended for any reason.
    Ended {
        n: u8,
        boot: BootId,
    },
    /// A controller exited by itself, which must not happen.
    Failed {
        n: u8,
        why: String,
    },
    Leads {
        n: u8,
        by: Proposer,
        cluster: Option<(ClusterId, Epoch)>,
    },
    /// A controller checked whether it holds the lease of `term`.
    Lease {
        n: u8,
        cluster: Option<(ClusterId, Epoch)>,
        term: Term,
        held: bool,
    },
    Proposed {
        n: u8,
        op: u64,
        command: Command,
    },
    /// The reply to a proposal; `None` if its outcome is unknown.
    Answered {
        n: u8,
        op: u64,
        reply: Option<Reply>,
        applied: bool,
    },
    /// The bindings changed: none matches pods with this AppRole, or all pods have one.
    BindingRemoved {
        role: Option<RoleName>,
    },
    /// A controller decided to request a `secret_id`. Its process may be stopped before it sends the request.
    SecretIdWanted {
        n: u8,
        attempt: AttemptId,
        role: RoleName,
        pod: PodUid,
    },
    /// A controller has a connection to an init container.
    Connected {
        n: u8,
        connection: u64,
        /// The pod whose token the init container shows.
        proven: Option<PodUid>,
    },
    Disconnected {
        connection: u64,
    },
    /// A controller requested a `secret_id` from Vault.
    VaultAsked {
        n: u8,
        by: Proposer,
        attempt: AttemptId,
    },
    VaultIssued {
        attempt: AttemptId,
        accessor: String,
    },
    /// Vault issued it, but the answer was lost.
    VaultAnswerLost {
        attempt: AttemptId,
    },
    PushBegun {
        n: u8,
        by: Proposer,
        attempt: AttemptId,
        connection: u64,
        to: IpAddr,
        pod: PodUid,
    },
    /// The answer to a push; `None` if it was incomplete.
    PushEnded {
        n: u8,
        attempt: AttemptId,
        status: Option<u16>,
    },
    /// A controller revokes a `secret_id`.
    Revoke {
        n: u8,
        accessor: String,
        done: bool,
    },
    /// An init container started.
    Instance {
        instance: u64,
        kind: Kind,
        pod: PodUid,
        container: String,
    },
    Pushed {
        instance: u64,
        attempt: AttemptId,
        meant_for: PodUid,
    },
    /// The init container uses the secret_id, or has used it.
    Accepted {
        instance: u64,
        attempt: AttemptId,
    },
    InstanceEnded {
        instance: u64,
        code: i32,
    },
    /// A final Event on a pod.
    Terminal {
        pod: PodUid,
        reason: &'static str,
    },
    /// An incident in the metrics.
    Counted {
        n: u8,
        what: String,
    },
    /// Controller `n` answered a Raft frame that was meant for another node.
    AnsweredForAnother {
        n: u8,
        target: NodeId,
    },
    Fault(String),
}

#[derive(Clone, Debug, Default)]
pub(crate) struct History {
    pub(crate) events: Vec<Event>,
    /// The committed entries of each cluster that has a leader at the end, from all its epochs.
    pub(crate) logs: BTreeMap<ClusterId, Vec<LogEntry>>,
    /// The `secret_id`s in Vault at the end.
    pub(crate) secrets: Vec<RemainingSecret>,
    /// The policy allows the controller to revoke by accessor.
    pub(crate) destroy_allowed: bool,
}

/// A committed log entry with a command.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct LogEntry {
    pub(crate) term: Term,
    pub(crate) index: u64,
    pub(crate) command: Command,
}

/// A `secret_id` in Vault at the end of a run.
#[derive(Clone, Debug)]
pub(crate) struct RemainingSecret {
    pub(crate) attempt: AttemptId,
    /// Its wrapping token has reached a controller, and still works. After a lost answer, an attempt asks again.
    pub(crate) obtainable: bool,
}

impl History {
    pub(crate) fn push(&mut self, at: Millis, what: EventKind) {
        self.events.push(Event { at, what });
    }

    /// Whether the proposal at this place may be lost, because its cluster lost the storage of a majority afterwards.
    pub(crate) fn may_be_lost(&self, place: usize) -> bool {
        let Some(own) = self.cluster_of_proposal(place) else { return false };
        self.events[place..].iter().any(|event| match event.what {
            EventKind::MajorityLost { cluster } => cluster == own,
            EventKind::AllStorageLost => true,
            _ => false,
        })
    }

    /// The cluster in which the proposal at this place was made.
    pub(crate) fn cluster_of_proposal(&self, place: usize) -> Option<ClusterId> {
        let EventKind::Proposed { n: proposer, .. } = self.events[place].what else { return None };
        self.events[..place].iter().rev().find_map(|event| match event.what {
            EventKind::Marked { n, cluster: Some((cluster, _)), .. } if n == proposer => Some(cluster),
            _ => None,
        })
    }

    /// The end of the trace, as text.
    pub(crate) fn tail(&self, lines: usize) -> String {
        let from = self.events.len().saturating_sub(lines);
        self.events[from..].iter().map(|event| format!("{:>7} ms  {:?}\n", event.at, event.what)).collect()
    }

    /// Runs with the same events have the same hash.
    pub(crate) fn hash(&self) -> u64 {
        use std::hash::{DefaultHasher, Hash, Hasher};
        let mut hasher = DefaultHasher::new();
        for event in &self.events {
            format!("{event:?}").hash(&mut hasher);
        }
        hasher.finish()
    }
}

pub(crate) fn key_of(command: &Command) -> &InstanceKey {
    match command {
        Command::Claim(claim) => &claim.key,
        Command::Issued(issued) => &issued.key,
        Command::Outcome(outcome) => &outcome.key,
        Command::Upgrade(_) => unreachable!("only Raft proposes it"),
    }
}
