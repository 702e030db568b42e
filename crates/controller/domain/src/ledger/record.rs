//! The commands and the entries of the ledger. Replicas store them and send them to each other, so their format is
//! fixed.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::format::Format;
use crate::ids::{AttemptId, BootId, InstanceKey, PodRef, RoleName, Term, Timestamp};

/// Settled entries count too. A full ledger takes 20 MiB as a snapshot (about 300 bytes per entry) and 48 MiB in
/// memory. When it is full, a new claim removes the oldest settled entry. If there is none, the ledger refuses the
/// claim.
pub const MAX_ENTRIES: usize = 65_536;

/// Attempts per instance. An init container that never answers a push sees about ten in its default TIMEOUT of 5
/// minutes.
pub const MAX_ATTEMPTS: usize = 64;

/// Never change a variant after a release: add one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// The leader is going to ask Vault for a `secret_id`.
    Claim(Claim),
    /// Vault has issued a wrapped `secret_id`, and the push is about to begin.
    Issued(Issued),
    /// How attempts ended. Accepted in any term and from any member; the first outcome of an attempt counts.
    Outcome(Outcome),
    /// All later commands follow the rules of this format. Proposed only once all members know it.
    Upgrade(Format),
}

impl Command {
    /// The oldest format that has this command.
    pub fn format(&self) -> Format {
        match self {
            Self::Claim(_) | Self::Issued(_) | Self::Outcome(_) => Format::V1,
            Self::Upgrade(format) => Format::V2.max(*format),
        }
    }
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Claim(claim) => write!(f, "claim of {} by attempt {}", claim.pod, claim.attempt),
            Self::Issued(issued) => write!(f, "issued for attempt {}", issued.attempt),
            Self::Outcome(outcome) => write!(f, "outcome of {} attempts", outcome.verdicts.len()),
            Self::Upgrade(format) => write!(f, "upgrade to format {format}"),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claim {
    pub key: InstanceKey,
    pub attempt: AttemptId,
    /// For a later leader, to find the pod.
    pub pod: PodRef,
    /// For a later leader, to destroy the `secret_id` by its accessor.
    pub role: RoleName,
    pub by: Proposer,
    pub at: Timestamp,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Issued {
    pub key: InstanceKey,
    pub attempt: AttemptId,
    pub accessors: Accessors,
    pub by: Proposer,
    pub at: Timestamp,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outcome {
    pub key: InstanceKey,
    pub verdicts: Vec<(AttemptId, Verdict)>,
    /// The instance needs no further attempt: it ended, or its answer was final.
    pub close: bool,
    pub at: Timestamp,
}

/// The leader that proposed a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proposer {
    pub term: Term,
    pub boot: BootId,
}

/// The accessors of one wrapped `secret_id`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Accessors {
    /// `wrap_info.accessor`.
    pub wrapping: Arc<str>,
    /// `wrap_info.wrapped_accessor`. Vault before 1.9 does not send it.
    pub secret_id: Option<Arc<str>>,
}

/// How an attempt ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Verdict {
    /// No `secret_id` was sent: Vault issued none, or the controller destroyed it.
    NeverSent,
    /// The push began, but no complete answer came.
    Unknown,
    /// The init container did not use the `secret_id` and never will.
    Refused,
    Accepted,
    /// The instance ended and did not report whether it used the `secret_id`, so the `secret_id` is not destroyed.
    Lost,
    /// Refused, and the instance accepts no other push.
    RefusedForGood,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attempt {
    pub id: AttemptId,
    pub by: Proposer,
    pub state: AttemptState,
    pub accessors: Option<Accessors>,
    /// For an unknown attempt: when its push ended, by the sender's clock. `None` if the sender crashed.
    pub pushed_until: Option<Timestamp>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AttemptState {
    /// Vault may not have been asked yet.
    Claimed,
    /// The `secret_id` exists and may have been sent.
    Issued,
    /// The `secret_id` was sent, and only the instance knows whether it used it.
    Unknown,
    Over(Verdict),
}

impl AttemptState {
    /// Whether the instance may use the `secret_id` and has not reported it.
    pub fn is_unsettled(self) -> bool {
        matches!(self, Self::Issued | Self::Unknown)
    }

    /// An attempt that is over keeps its first verdict.
    pub(super) fn after(self, verdict: Verdict) -> Self {
        match (self, verdict) {
            (Self::Over(_), _) => self,
            (_, Verdict::Unknown) => Self::Unknown,
            (_, verdict) => Self::Over(verdict),
        }
    }
}

/// The ledger's entry of one instance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    pub pod: PodRef,
    pub role: RoleName,
    /// Oldest first, at most [`MAX_ATTEMPTS`].
    pub attempts: Vec<Attempt>,
    /// Since when the instance needs no further attempt.
    pub closed: Option<Timestamp>,
}

impl Entry {
    pub fn accepted(&self) -> Option<&AttemptId> {
        self.attempts.iter().find(|a| a.state == AttemptState::Over(Verdict::Accepted)).map(|a| &a.id)
    }

    pub fn unsettled(&self) -> impl Iterator<Item = &Attempt> {
        self.attempts.iter().filter(|a| a.state.is_unsettled())
    }

    pub fn attempt(&self, id: &AttemptId) -> Option<&Attempt> {
        self.attempts.iter().find(|a| a.id == *id)
    }

    /// Whether the entry is a tombstone.
    pub(super) fn is_settled(&self) -> bool {
        self.closed.is_some() && self.unsettled().next().is_none()
    }
}

/// The result of [`Ledger::apply`](super::Ledger::apply).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// Applied, now or before.
    Done,
    Refused(Refused),
}

/// Why a command was not applied. The ledger stays unchanged, except that [`Refused::TooManyAttempts`] supersedes
/// earlier attempts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Refused {
    /// The proposer no longer leads.
    #[error("proposed by the leader of another term")]
    Fenced,
    /// The instance needs no further attempt.
    #[error("the instance is settled")]
    Closed,
    /// The same leader has another attempt in progress.
    #[error("another attempt is in progress")]
    Busy,
    /// The command does not fit the state of the attempt.
    #[error("the attempt is not open")]
    NotOpen,
    /// The instance has [`MAX_ATTEMPTS`] unsettled attempts.
    #[error("the instance has not answered {MAX_ATTEMPTS} pushes")]
    TooManyAttempts,
    /// The ledger has [`MAX_ENTRIES`] unsettled entries.
    #[error("the ledger is full: {MAX_ENTRIES} deliveries are unsettled")]
    Full,
}
