//! Answers `status`, `explain` and `recover`: turns the state of Raft into the answers of [`crate::control`].

mod leader;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use tokio::time::timeout;

use self::leader::LeaderQuery;
use super::explain::Explainer;
use super::node::Node;
use super::other_clusters::OtherClusters;
use super::replica_pages::ReplicaPages;
use super::{identity, sampling};
use crate::control::{
    Control, Explanation, Ledger, Log, LogPosition, Member, MemberKind, Peer, Plan, Progress, Recovery, Role, Status,
    Storage, Verdict, Waiting,
};
use cluster::raft::ports::Directory;
use cluster::raft::service::Handle;
use cluster::raft::status::{self, NodeStatus};
use cluster::store::rocks;
use config::Config;
use domain::ids::{NodeId, PodUid};
use domain::pod_name::PodName;
use domain::quorum::{self, Missing};
use tls::ClusterIdentity;

/// The limit for listing pod names: the answer must also come while the API server is down.
const NAMES_LIMIT: Duration = Duration::from_secs(1);

/// The names of pods.
type Names = BTreeMap<PodUid, String>;

pub(super) struct Replica {
    handle: Handle,
    peers: Arc<dyn Directory>,
    directory: PathBuf,
    bound_to_pod: bool,
    node: String,
    pod: PodUid,
    /// How peers authenticate each other, in words.
    identity: &'static str,
    certificate: Option<ClusterIdentity>,
    service: String,
    other_clusters: OtherClusters,
    explainer: Explainer,
    pages: Arc<ReplicaPages>,
}

#[async_trait]
impl Control for Replica {
    fn ca(&self) -> Option<String> {
        self.certificate.as_ref().map(|own| kubernetes::ca::manifest(&self.service, &own.cas()))
    }

    fn cas(&self) -> Option<String> {
        self.certificate.as_ref().map(ClusterIdentity::cas)
    }

    async fn status(&self) -> Status {
        match tokio::join!(self.own_status(), self.ask_leader(&LeaderQuery::Status)) {
            (own, None) => own,
            (own, Some(Ok(leader))) => own.with_leader(leader),
            (own, Some(Err(why))) => Status { leader_error: Some(why), ..own },
        }
    }

    async fn explain(&self, pod: &PodName) -> Explanation {
        match self.ask_leader::<Explanation>(&LeaderQuery::Explain { pod: pod.clone() }).await {
            None => self.own_explanation(pod).await,
            Some(Ok(explanation)) => explanation.relayed(),
            Some(Err(why)) => self.own_explanation(pod).await.without_leader(why),
        }
    }

    async fn recover(&self, confirm: bool, lost: &[NodeId]) -> Recovery {
        match self.handle.recover(confirm, lost).await {
            Ok(found) => recovery(&found, confirm),
            Err(error) => {
                let verdict = Verdict::Refused { reasons: vec![error.to_string()] };
                Recovery { peers: Vec::new(), verdict, has_leader: false }
            }
        }
    }
}

impl Replica {
    pub(super) fn of(
        config: &Config,
        node: &Node,
        other_clusters: &OtherClusters,
        explainer: Explainer,
        pages: Arc<ReplicaPages>,
    ) -> Self {
        Self {
            handle: node.handle.clone(),
            peers: node.directory.clone(),
            directory: node.raft_dir.clone(),
            bound_to_pod: node.bound_to_pod,
            node: node.node.to_string(),
            pod: node.uid.clone(),
            identity: identity::description(&config.raft.identity),
            other_clusters: other_clusters.clone(),
            certificate: node.certificate.clone(),
            service: config.kubernetes.service.clone(),
            explainer,
            pages,
        }
    }

    async fn own_status(&self) -> Status {
        let names = self.names().await;
        let storage = Storage {
            directory: self.directory.display().to_string(),
            bytes: rocks::disk_bytes(&self.directory).ok(),
            bound_to_pod: self.bound_to_pod,
        };
        let waiting = sampling::waiting(&self.pages);
        let empty = Status {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            node: self.node.clone(),
            pod: Some(name(&names, &self.pod)),
            cluster: None,
            epoch: 0,
            role: Role::Forming,
            term: 0,
            leader: None,
            log: Log::default(),
            members: Vec::new(),
            vault: self.explainer.vault().map(|problem| problem.to_string()),
            watch: self.pages.stale(),
            waiting: Waiting {
                pods: waiting.pods,
                oldest_ms: u64::try_from(waiting.oldest.as_millis()).unwrap_or(u64::MAX),
                refused: waiting.refused,
            },
            ledger: Ledger::default(),
            storage,
            forming: None,
            identity: self.identity.to_owned(),
            leader_status: None,
            leader_error: None,
            another_cluster_met_ms: self.other_clusters.recent().and_then(|ago| u64::try_from(ago.as_millis()).ok()),
        };
        match self.handle.status() {
            Some(seen) => cluster_status(&seen, &names, empty),
            None => Status { forming: Some(self.handle.forming()), ..empty },
        }
    }

    async fn own_explanation(&self, pod: &PodName) -> Explanation {
        let names = self.names().await;
        let mut explanation = self.explainer.explain(pod, |uid| name(&names, uid)).await;
        let others: Vec<&str> = names.iter().filter(|(uid, _)| **uid != self.pod).map(|(_, name)| &**name).collect();
        if !others.is_empty() && self.handle.status().is_none_or(|seen| seen.leader.is_none()) {
            let advice = "This replica knows no leader. It may be cut off from one, so also run explain in these pods";
            explanation.advice.push(format!("{advice}: {}.", others.join(", ")));
        }
        Explanation { answered_by: name(&names, &self.pod), ..explanation }
    }

    /// Empty if the API server does not answer; then UIDs are shown instead.
    async fn names(&self) -> Names {
        let listed = timeout(NAMES_LIMIT, self.peers.listed()).await;
        let listed = listed.ok().and_then(Result::ok).unwrap_or_default();
        listed.into_iter().map(|peer| (peer.uid, peer.name.to_string())).collect()
    }
}

fn name(names: &Names, pod: &PodUid) -> String {
    names.get(pod).cloned().unwrap_or_else(|| pod.to_string())
}

fn cluster_status(seen: &NodeStatus, names: &Names, empty: Status) -> Status {
    let members = seen.members.iter().map(|member| Member {
        node: member.node.to_string(),
        address: member.member.address.to_string(),
        pod: Some(name(names, &member.member.pod)),
        kind: if member.voter { MemberKind::Voter } else { MemberKind::Learner },
        progress: member.lag.map(|lag| Progress {
            lag,
            acknowledged_ms: member.silent_for.and_then(|silent| u64::try_from(silent.as_millis()).ok()),
        }),
        reachable: seen.reaches(member),
    });
    Status {
        node: seen.node.to_string(),
        cluster: Some(seen.cluster.to_string()),
        epoch: seen.epoch.0,
        role: match seen.role {
            status::Role::Leader => Role::Leader,
            status::Role::Follower => Role::Follower,
            status::Role::Candidate => Role::Candidate,
            status::Role::Learner => Role::Learner,
        },
        term: seen.term.0,
        leader: seen.leader.map(|leader| leader.to_string()),
        log: Log { committed: seen.committed, applied: seen.applied, last: seen.last, snapshot: seen.snapshot },
        members: members.collect(),
        ledger: Ledger {
            entries: seen.entries as u64,
            open: seen.entries.saturating_sub(seen.tombstones) as u64,
            tombstones: seen.tombstones as u64,
            format: seen.format.0,
        },
        ..empty
    }
}

fn recovery(found: &quorum::Recovery, confirmed: bool) -> Recovery {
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
            let (survivor, unaccounted) = (found.node.to_string(), unaccounted.collect());
            let plan = Plan { survivor, epoch: epoch.0, unaccounted };
            if confirmed { Verdict::Done(plan) } else { Verdict::Possible(plan) }
        }
    };
    Recovery { peers, verdict, has_leader: found.outcome == Err(quorum::RecoverError::Leader) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::{Answer, report};
    use domain::ids::{Epoch, Term};
    use domain::membership;
    use domain::peers::{Listed, LogId, PodState, ProbeError};
    use domain::quorum::AnsweringPeer;
    use util::print::{Paint, View};

    #[test]
    fn recover_names_pods_lost_voters_or_the_leader() {
        let peer = |n: u8| Listed {
            uid: format!("uid-{n}").as_str().into(),
            name: format!("kubernetes-vault-{n}").into(),
            address: [10, 88, 0, n].into(),
        };
        let member = |n| membership::Member { address: peer(n).address, pod: peer(n).uid, bound_to_pod: false };
        let last = Some(LogId { term: Term(2), index: 9 });
        let survivor =
            AnsweringPeer { peer: peer(0), node: NodeId(0xa1b2_c3d4_0000_0000), epoch: Some(Epoch(0)), last };
        let newcomer = AnsweringPeer { peer: peer(1), node: NodeId(0x7766_5544_0000_0000), epoch: None, last: None };
        let silent = Missing::NoAnswer { peer: peer(2), error: ProbeError::Refused, pod: PodState::NotRunning };
        let found = quorum::Recovery {
            node: survivor.node,
            answers: vec![survivor, newcomer],
            missing: vec![
                silent,
                Missing::StorageMayExist(NodeId(5), member(1)),
                Missing::Unaccounted(NodeId(6), member(2)),
            ],
            outcome: Ok(Epoch(1)),
        };
        let text = report(&Answer::Recovery(recovery(&found, false)), View::Text(Paint::PLAIN)).text;
        let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
        for words in [
            "a1b2c3d4 0 2/9 10.88.0.0 kubernetes-vault-0",
            "77665544 - empty 10.88.0.1 kubernetes-vault-1",
            "- - no answer 10.88.0.2 kubernetes-vault-2",
            "With --yes, node a1b2c3d400000000, which has the newest log (term 2, index 9), forms",
            "Nothing is known of the voters 0000000000000005, 0000000000000006: entries",
        ] {
            assert!(text.contains(words), "{words}: {text}");
        }
        let healthy = quorum::Recovery { outcome: Err(quorum::RecoverError::Leader), ..found };
        let text = report(&Answer::Recovery(recovery(&healthy, true)), View::Text(Paint::PLAIN)).text;
        assert!(text.ends_with("\nThe cluster has a leader, so there is nothing to recover. Nothing was changed.\n"));
    }
}
