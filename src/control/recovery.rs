//! The answer to `recover`: what is left of a cluster without a quorum, and whether it can be recovered.
//!
//! Fields of `recover --output json` may be added, but not renamed.

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Recovery {
    /// All listed peers, including this one.
    pub peers: Vec<Peer>,
    pub verdict: Verdict,
    /// The recovery was refused because the cluster works.
    #[serde(default)]
    pub has_leader: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Peer {
    pub address: String,
    pub pod: Option<String>,
    /// Its node id, if it answered.
    pub node: Option<String>,
    pub epoch: Option<u64>,
    pub last_log: Option<LogPosition>,
    /// Why it did not answer.
    #[serde(rename = "trouble")]
    pub error: Option<String>,
}

/// The end of a log. A log with a greater term is newer, regardless of the index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LogPosition {
    pub term: u64,
    pub index: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Verdict {
    /// A quorum answers or may answer, or too little is known.
    Refused {
        reasons: Vec<String>,
    },
    /// Possible with `--yes`.
    Possible(Plan),
    Done(Plan),
}

/// How the cluster is recovered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Plan {
    /// The node with the newest log, which forms the cluster.
    pub survivor: String,
    pub epoch: u64,
    /// Voters of the last configuration that were not found.
    pub unaccounted: Vec<String>,
}
