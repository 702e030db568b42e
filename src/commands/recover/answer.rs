//! The answer to `recover`: what is left of a cluster without a quorum, and whether it can be recovered.
//!
//! Fields of `recover --output json` may be added, but not renamed.

use serde::{Deserialize, Serialize};

use domain::quorum::{self, Missing};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Recovery {
    /// All listed peers, including this one.
    pub(crate) peers: Vec<Peer>,
    pub(crate) verdict: Verdict,
    /// The recovery was refused because the cluster works.
    pub(crate) has_leader: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Peer {
    pub(crate) address: String,
    pub(crate) pod: Option<String>,
    /// Its node id, if it answered.
    pub(crate) node: Option<String>,
    pub(crate) epoch: Option<u64>,
    pub(crate) last_log: Option<LogPosition>,
    /// Why it did not answer.
    #[serde(rename = "trouble")]
    pub(crate) error: Option<String>,
}

/// The end of a log. A log with a greater term is newer, regardless of the index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct LogPosition {
    pub(crate) term: u64,
    pub(crate) index: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Verdict {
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
pub(crate) struct Plan {
    /// The node with the newest log, which forms the cluster.
    pub(crate) survivor: String,
    pub(crate) epoch: u64,
    /// Voters of the last configuration that were not found.
    pub(crate) unaccounted: Vec<String>,
}

impl Recovery {
    pub(crate) fn refused(reason: String) -> Self {
        Self { peers: Vec::new(), verdict: Verdict::Refused { reasons: vec![reason] }, has_leader: false }
    }

    pub(crate) fn new(found: &quorum::Recovery, confirmed: bool) -> Self {
        let answers = found.answers.iter().map(|one| Peer {
            address: one.peer.address.to_string(),
            pod: Some(one.peer.name.to_string()),
            node: Some(one.node.to_string()),
            epoch: one.epoch.map(|epoch| epoch.0),
            last_log: one.last.map(|last| LogPosition { term: last.term.0, index: last.index }),
            error: None,
        });

        let silent = found.missing.iter().filter_map(|missing| match missing {
            Missing::NoAnswer { peer, error, .. } => Some(Peer {
                address: peer.address.to_string(),
                pod: Some(peer.name.to_string()),
                node: None,
                epoch: None,
                last_log: None,
                error: Some(error.to_string()),
            }),
            _ => None,
        });

        let unaccounted = found.missing.iter().filter_map(|missing| match missing {
            Missing::Unaccounted(voter, _) | Missing::StorageMayExist(voter, _) => Some(voter.to_string()),
            _ => None,
        });

        let peers = answers.chain(silent).collect();
        let verdict = match &found.outcome {
            Err(refusal) => Verdict::Refused { reasons: vec![refusal.to_string()] },
            Ok(epoch) => {
                let survivor = found.node.to_string();
                let unaccounted = unaccounted.collect();
                let plan = Plan { survivor, epoch: epoch.0, unaccounted };
                if confirmed { Verdict::Done(plan) } else { Verdict::Possible(plan) }
            }
        };
        Self { peers, verdict, has_leader: found.outcome == Err(quorum::RecoverError::Leader) }
    }
}
