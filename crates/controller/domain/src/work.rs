//! What the leader knows of its work for one pod. `explain` asks for it.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::announcement::Announcement;
use super::limits::Limit;

/// The state of a pod in the leader's queue.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Work {
    /// `None`: the pod cannot be served now.
    pub stage: Option<Stage>,
    /// An attempt is in progress. Then the failures and `wrong_pod` below are unknown.
    pub in_progress: bool,
    pub next: Option<Duration>,
    /// How long this leader has seen the init container running.
    pub seen_for: Option<Duration>,
    /// Failed connections in a row.
    pub dial_failures: u32,
    /// Attempts in a row that failed after Vault had issued a `secret_id`.
    pub attempt_failures: u32,
    /// Starts of the init container in a row that cost a `secret_id` and failed.
    pub crashes: u32,
    /// Why Vault issues nothing for the pod's role, or for any role, and the time until the next request.
    pub gate: Option<(Announcement, Duration)>,
    /// Why the controller cannot connect to the pod's address now.
    pub address: Option<AddressTaken>,
    /// The limit that delays the pod.
    pub limit: Option<Limit>,
    /// The last push was answered by another pod.
    pub wrong_pod: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AddressTaken {
    /// Another live pod has the same address.
    Shared(String),
    /// The controller is delivering to another pod at this address.
    Busy,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// The pod waits for its next attempt.
    Waiting,
    /// The pod has its `secret_id`.
    Settled,
    /// The pod gets no further attempt.
    Closed,
}

/// One line of the output of `explain`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fact {
    pub name: String,
    pub text: String,
}
