//! The answer to `status`, and the problems that it shows.
//!
//! Fields of `status --output json` may be added, but not renamed. Ids are texts, because many JSON parsers lose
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
pub struct Status {
    pub version: String,
    pub node: String,
    /// `None` if the pod is unknown.
    pub pod: Option<String>,
    /// `None` until this replica is in a cluster.
    pub cluster: Option<String>,
    /// How often the cluster was recovered after the loss of its quorum.
    pub epoch: u64,
    pub role: Role,
    pub term: u64,
    /// The leader's node id, if known.
    pub leader: Option<String>,
    pub log: Log,
    pub members: Vec<Member>,
    /// `None` while this replica can use Vault.
    #[serde(default)]
    pub vault: Option<String>,
    /// `None` while the watch on pods is up to date.
    #[serde(default)]
    pub watch: Option<String>,
    #[serde(default)]
    pub waiting: Waiting,
    pub ledger: Ledger,
    pub storage: Storage,
    /// Why this replica is in no cluster yet; `None` once it is.
    pub forming: Option<Vec<String>>,
    /// How peers authenticate each other, in words: "a key derived from vault.token".
    pub identity: String,
    /// Milliseconds since a peer of another cluster behind the same service was met; `None` if there was none recently.
    #[serde(default)]
    pub another_cluster_met_ms: Option<u64>,
    /// The leader's own status, if this replica follows it.
    #[serde(default)]
    pub leader_status: Option<Box<Status>>,
    /// Why a follower does not have the leader's status.
    #[serde(default)]
    pub leader_error: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Role {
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
pub struct Log {
    pub committed: Option<u64>,
    pub applied: Option<u64>,
    /// The last entry that is stored here.
    pub last: Option<u64>,
    /// The last entry in the snapshot.
    pub snapshot: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Member {
    pub node: String,
    pub address: String,
    pub pod: Option<String>,
    pub kind: MemberKind,
    /// From the leader. `None` if it does not answer.
    pub progress: Option<Progress>,
    /// `None` if this replica does not know.
    pub reachable: Option<bool>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum MemberKind {
    Voter,
    Learner,
}

/// A member's progress, as the leader knows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Progress {
    pub lag: u64,
    /// Milliseconds since the last acknowledgement; `None` if there was none, and for the leader itself.
    pub acknowledged_ms: Option<u64>,
}

/// The waiting pods in this replica's watch, regardless of who leads.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Waiting {
    /// Pods whose init container runs: they wait for their `secret_id`, or have just received it.
    pub pods: u64,
    /// How long the oldest has been waiting, in milliseconds; 0 if there is none.
    pub oldest_ms: u64,
    /// Pods that are not served until they are changed.
    pub refused: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Ledger {
    pub entries: u64,
    /// Deliveries that are not finished.
    pub open: u64,
    /// Finished deliveries that are still remembered.
    pub tombstones: u64,
    /// The cluster's format; 0 outside of a cluster.
    #[serde(default)]
    pub format: u8,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Storage {
    /// `raftDir`.
    pub directory: String,
    pub bytes: Option<u64>,
    /// Whether it is deleted with the pod.
    pub bound_to_pod: bool,
}

impl Status {
    /// Adds what only the leader knows to the status of a follower.
    #[must_use]
    pub fn with_leader(mut self, leader: Self) -> Self {
        for member in &mut self.members {
            if let Some(seen) = leader.members.iter().find(|seen| seen.node == member.node) {
                (member.progress, member.reachable) = (seen.progress, seen.reachable);
            }
        }
        Self { leader_status: Some(Box::new(leader)), ..self }
    }

    /// The leader's pod, if it is known.
    pub fn leader_pod(&self) -> Option<&str> {
        self.members.iter().find(|member| Some(&member.node) == self.leader.as_ref())?.pod.as_deref()
    }

    /// The problems that an operator should look at. A member that is down is not one while the others have a quorum.
    pub fn problems(&self) -> Vec<String> {
        let mut problems = self.cluster_problems();
        let leader = self.leader_status.as_deref();
        problems.extend(leader.into_iter().flat_map(Self::cluster_problems));
        if self.another_cluster_met_ms.or(leader.and_then(|leader| leader.another_cluster_met_ms)).is_some() {
            problems.push(format!(
                "there are two clusters behind this service: a peer belongs to another one. Both deliver, and \
                 {SEVERAL_CLUSTERS_REMEDY}"
            ));
        }
        problems.extend(self.delivery_problems());
        problems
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
            return std::iter::once("this replica is in no cluster yet".to_owned()).chain(reasons).collect();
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

#[cfg(test)]
mod tests {
    use super::super::fixtures;
    use super::*;

    #[test]
    fn a_lost_quorum_or_leader_is_a_problem() {
        let mut status = fixtures::status();
        assert_eq!(status.problems(), [""; 0]);
        status.members[1].reachable = Some(false);
        assert_eq!(status.problems(), ["only 1 of 3 voters can be reached: quorum is lost"]);
        status.leader = None;
        assert!(status.problems()[0].contains("quorum is lost"), "a leader without a lease says why it has none");
        status.members[1].reachable = Some(true);
        assert!(status.problems()[0].contains("quorum is lost"), "also before a voter counts as lost");
        status.members[1].reachable = Some(false);
        status.leader = fixtures::status().leader;
        status.role = Role::Follower;
        assert_eq!(status.problems(), [""; 0], "a follower's view of others says nothing of the quorum");
        status.leader = None;
        assert!(status.problems()[0].starts_with("no leader is known"));
    }

    #[test]
    fn two_clusters_behind_one_service_are_a_problem() {
        let mut status = fixtures::status();
        status.another_cluster_met_ms = Some(4_000);
        let problems = status.problems();
        assert!(
            problems.len() == 1 && problems[0].contains("two clusters") && problems[0].contains("raftDir"),
            "{problems:?}"
        );
        status.leader = None;
        assert_eq!(status.problems().len(), 2, "other problems are still reported");
    }

    #[test]
    fn causes_of_waiting_pods_are_problems() {
        let mut status = fixtures::status();
        status.role = Role::Follower;
        status.waiting = Waiting { pods: 3, oldest_ms: 120_000, refused: 1 };
        assert_eq!(status.problems(), [""; 0], "they may be served any moment");
        status.waiting.oldest_ms = 180_000;
        status.vault = Some("Vault is sealed; unseal it".to_owned());
        status.watch = Some("connection refused".to_owned());
        assert_eq!(
            status.problems(),
            [
                "this replica cannot use Vault: Vault is sealed; unseal it",
                "the watch on pods is not up to date: connection refused",
                "a pod has waited for its secret_id for 3m; its Events and explain say why",
            ]
        );
        status.leader = None;
        assert_eq!(status.problems().len(), 4, "other problems are still reported");
    }

    #[test]
    fn follower_reports_the_problems_of_its_leader() {
        let mut own = Status { role: Role::Follower, node: "0f1e2d3c4b5a6978".to_owned(), ..fixtures::status() };
        own.members.iter_mut().for_each(|member| (member.progress, member.reachable) = (None, None));
        let leader = Status { vault: Some("sealed".to_owned()), watch: Some("403".to_owned()), ..fixtures::status() };
        let merged = own.clone().with_leader(leader.clone());
        assert_eq!(
            merged.problems(),
            ["the leader cannot use Vault: sealed", "the leader's watch on pods is not up to date: 403"]
        );
        assert_eq!(merged, Status { members: leader.members.clone(), leader_status: Some(leader.into()), ..own });
    }

    #[test]
    fn answers_of_earlier_versions_are_accepted() {
        let mut json = serde_json::to_value(fixtures::status()).unwrap();
        for added in ["anotherClusterMetMs", "leaderStatus", "leaderError", "vault", "watch", "waiting"] {
            json.as_object_mut().unwrap().remove(added).unwrap();
        }
        assert_eq!(serde_json::from_value::<Status>(json).unwrap(), fixtures::status());
    }

    #[test]
    fn a_forming_replica_reports_its_reasons() {
        let mut status = fixtures::status();
        status.role = Role::Forming;
        status.forming = Some(vec!["10.88.0.11 does not answer".to_owned()]);
        assert_eq!(status.problems(), ["this replica is in no cluster yet", "10.88.0.11 does not answer"]);
    }

    #[test]
    fn json_has_null_for_unknown_and_text_for_ids() {
        let json = serde_json::to_value(fixtures::status()).unwrap();
        assert_eq!(json["node"], "a1b2c3d4e5f60718");
        assert_eq!(json["role"], "leader");
        assert_eq!(json["storage"]["boundToPod"], true);
        assert_eq!(json["members"][1]["progress"]["acknowledgedMs"], 12);
        assert!(json["forming"].is_null());
        assert_eq!(serde_json::from_value::<Status>(json).unwrap(), fixtures::status());
    }
}
