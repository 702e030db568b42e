//! The answer to `status`, and the problems that it shows.
//!
//! Fields of `status --output json` may be added, but not renamed. Ids are strings, because many JSON parsers lose
//! precision in 64-bit numbers.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use domain::bootstrap::SEVERAL_CLUSTERS_REMEDY;
use util::print::short_time;

/// A pod that waits for longer is a problem. An init container gives up after five minutes by default, so there is time
/// to act. The alert `KubernetesVaultPodsWaiting` has the same threshold.
pub const WAITS_TOO_LONG: Duration = Duration::from_secs(120);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Status {
    pub(crate) version: String,
    pub(crate) node: String,
    /// `None` if the pod is unknown.
    pub(crate) pod: Option<String>,
    /// `None` until this replica is in a cluster.
    pub(crate) cluster: Option<String>,
    /// How often the cluster was recovered after the loss of its quorum.
    pub(crate) epoch: u64,
    pub(crate) role: Role,
    pub(crate) term: u64,
    /// The leader's node id, if known.
    pub(crate) leader: Option<String>,
    pub(crate) log: Log,
    pub(crate) members: Vec<Member>,
    /// `None` while this replica can use Vault.
    pub(crate) vault: Option<String>,
    /// This says why pods and peers refuse the certificate in use.
    pub(crate) certificate: Option<String>,
    /// `None` while the watch on pods is up to date.
    pub(crate) watch: Option<String>,
    /// On the leader: a pod whose calls or reports come from another address than its own.
    pub(crate) wrong_address: Option<String>,
    pub(crate) waiting: Waiting,
    pub(crate) ledger: Ledger,
    pub(crate) storage: Storage,
    /// Why this replica is in no cluster yet; `None` once it is.
    pub(crate) forming: Option<Vec<String>>,
    /// How peers authenticate each other, in words: "a key derived from vault.token".
    pub(crate) identity: String,
    /// Milliseconds since a peer of another cluster behind the same service was met; `None` if there was none recently.
    pub(crate) another_cluster_met_ms: Option<u64>,
    /// The leader's own status, if this replica follows it.
    pub(crate) leader_status: Option<Box<Status>>,
    /// Why a follower does not have the leader's status.
    pub(crate) leader_error: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Role {
    Leader,
    Follower,
    Candidate,
    Learner,
    /// Not in a cluster yet.
    Forming,
}

/// Positions in the log, as indexes of entries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Log {
    pub(crate) committed: Option<u64>,
    pub(crate) applied: Option<u64>,
    /// The last entry that is stored here.
    pub(crate) last: Option<u64>,
    /// The last entry in the snapshot.
    pub(crate) snapshot: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Member {
    pub(crate) node: String,
    pub(crate) address: String,
    pub(crate) pod: Option<String>,
    pub(crate) kind: MemberKind,
    /// From the leader. `None` if it does not answer.
    pub(crate) progress: Option<Progress>,
    /// `None` if this replica does not know.
    pub(crate) reachable: Option<bool>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum MemberKind {
    Voter,
    Learner,
}

/// A member's progress, as the leader knows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Progress {
    pub(crate) lag: u64,
    /// Milliseconds since the last acknowledgement; `None` if there was none, and for the leader itself.
    pub(crate) acknowledged_ms: Option<u64>,
}

/// The waiting pods in this replica's watch, regardless of who leads.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Waiting {
    /// Pods whose init container runs: they wait for their `secret_id`, or have just received it.
    pub(crate) pods: u64,
    /// How long the oldest has been waiting, in milliseconds; 0 if there is none.
    pub(crate) oldest_ms: u64,
    /// Pods that are not served until they are changed.
    pub(crate) refused: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Ledger {
    pub(crate) entries: u64,
    /// Deliveries that are not finished.
    pub(crate) open: u64,
    /// Finished deliveries that are still remembered.
    pub(crate) tombstones: u64,
    /// The cluster's format; 0 outside of a cluster.
    pub(crate) format: u8,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Storage {
    /// `raftDir`.
    pub(crate) directory: String,
    pub(crate) bytes: Option<u64>,
    /// Whether it is deleted with the pod.
    pub(crate) bound_to_pod: bool,
}

impl Status {
    /// Adds what only the leader knows to the status of a follower.
    #[must_use]
    pub(crate) fn with_leader(mut self, leader: Self) -> Self {
        for member in &mut self.members {
            if let Some(seen) = leader.members.iter().find(|seen| seen.node == member.node) {
                member.progress = seen.progress;
                member.reachable = seen.reachable;
            }
        }

        Self { leader_status: Some(Box::new(leader)), ..self }
    }

    /// The leader's pod, if it is known.
    pub(crate) fn leader_pod(&self) -> Option<&str> {
        self.members.iter().find(|member| Some(&member.node) == self.leader.as_ref())?.pod.as_deref()
    }

    /// The problems that an operator should look at. A member that is down is not one while the others have a quorum.
    pub(crate) fn problems(&self) -> Vec<String> {
        let mut problems = self.cluster_problems();
        let leader = self.leader_status.as_deref();
        problems.extend(leader.into_iter().flat_map(Self::cluster_problems));

        if self.another_cluster_met_ms.or(leader.and_then(|leader| leader.another_cluster_met_ms)).is_some() {
            problems.push(format!(
                "there are two Raft groups behind this service: a peer belongs to another one. Both deliver, and \
                 {SEVERAL_CLUSTERS_REMEDY}"
            ));
        }

        problems.extend(self.certificate_problems());
        problems.extend(self.delivery_problems());
        problems
    }

    pub(crate) fn certificate_problems(&self) -> impl Iterator<Item = String> {
        [("this replica", Some(self)), ("the leader", self.leader_status.as_deref())].into_iter().filter_map(
            |(name, status)| {
                Some(format!("pods and peers refuse the certificate of {name}: {}", status?.certificate.as_ref()?))
            },
        )
    }

    /// Problems that keep pods waiting although the replicas work.
    fn delivery_problems(&self) -> impl Iterator<Item = String> {
        let vault = self.vault.as_ref().map(|why| format!("this replica cannot use Vault: {why}"));
        let watch = self.watch.as_ref().map(|why| format!("the watch on pods is not up to date: {why}"));
        let leader = self.leader_status.as_deref();
        let leaders_vault = leader.and_then(|leader| leader.vault.as_ref());
        let leaders_vault = leaders_vault.map(|why| format!("the leader cannot use Vault: {why}"));

        let leaders_watch = leader.and_then(|leader| leader.watch.as_ref());
        let leaders_watch = leaders_watch.map(|why| format!("the leader's watch on pods is not up to date: {why}"));
        let oldest = self.waiting.oldest_ms.max(leader.map_or(0, |leader| leader.waiting.oldest_ms));
        let late = (Duration::from_millis(oldest) > WAITS_TOO_LONG).then(|| {
            format!("a pod has waited for its secret_id for {}; its Events and explain say why", short_time(oldest))
        });
        [vault, watch, leaders_vault, leaders_watch, late].into_iter().flatten()
    }

    /// Problems of this replica and its cluster.
    fn cluster_problems(&self) -> Vec<String> {
        if self.role == Role::Forming || self.forming.is_some() {
            let reasons = self.forming.clone().unwrap_or_default();
            return std::iter::once("this replica is in no Raft group yet".to_owned()).chain(reasons).collect();
        }

        let voters: Vec<&Member> = self.members.iter().filter(|member| member.kind == MemberKind::Voter).collect();
        let reached = voters.iter().filter(|voter| voter.reachable != Some(false)).count();
        if self.role == Role::Leader && reached * 2 <= voters.len() {
            return vec![format!("only {reached} of {} voters can be reached: quorum is lost", voters.len())];
        }

        if self.role == Role::Leader && self.leader.is_none() {
            return vec!["most voters no longer answer: quorum is lost".to_owned()];
        }
        if self.leader.is_none() {
            return vec!["no leader is known: nothing is delivered until one is elected".to_owned()];
        }

        Vec::new()
    }
}
