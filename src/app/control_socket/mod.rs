//! Answers the commands that arrive on the control socket: `status`, `explain`, `recover` and `ca`.

mod leader;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use tokio::time::timeout;

use self::leader::LeaderQuery;
use super::identity;
use super::monitoring::sampling;
use super::monitoring::state::ReplicaState;
use super::peers::other_clusters::OtherClusters;
use super::raft_node::Node;
use crate::commands::explain::{Explainer, Explanation};
use crate::commands::recover::Recovery;
use crate::commands::status::{Ledger, Log, Member, MemberKind, Progress, Role, Status, Storage, Waiting};
use crate::socket::{Control, Socket};
use crate::tasks::Tasks;
use config::Config;
use delivery::ports::SecretIssuer as _;
use domain::ids::{NodeId, PodUid, Timestamp};
use domain::pod_name::PodName;
use kubernetes::ca::CaData;
use raft_ledger::raft::ports::Directory;
use raft_ledger::raft::service::Handle;
use raft_ledger::raft::status::{self, NodeStatus};
use raft_ledger::store::rocks;
use tls::ClusterIdentity;
use tls::x509::Validity;
use util::print::short_time;

/// The limit for listing pod names: the answer must also come while the API server is down.
const NAMES_TIMEOUT: Duration = Duration::from_secs(1);

/// The names of pods.
type Names = BTreeMap<PodUid, String>;

struct Replica {
    handle: Handle,
    peers: Arc<dyn Directory>,
    raft_dir: PathBuf,
    bound_to_pod: bool,
    node: String,
    pod: PodUid,
    /// How peers authenticate each other, in words.
    identity: &'static str,
    certificate: Option<ClusterIdentity>,
    service: String,
    other_clusters: OtherClusters,
    explainer: Explainer,
    state: Arc<ReplicaState>,
}

/// Tells each command what this replica waits for, until it has started. [`start`] logs why there is no socket.
pub(super) async fn answer_while_starting(config: &Config, state: &ReplicaState, vault: &vault::Handle) -> ! {
    let why = || {
        let what = state.startup.waits_for().unwrap_or_else(|| "the API server or its storage".to_owned());
        let cause = vault.problem().map_or_default(|problem| format!(" It cannot use Vault: {problem}"));
        format!("this replica has not started yet, and serves no pod. It waits for {what}.{cause}")
    };

    if let Ok(socket) = Socket::bind(&config.raft_dir).await {
        socket.refuse_all(why).await;
    }

    std::future::pending().await
}

/// The controller also works without the socket.
pub(super) async fn start(
    config: &Config,
    node: &Node,
    explainer: Explainer,
    state: Arc<ReplicaState>,
    other_clusters: OtherClusters,
    tasks: &Tasks,
) {
    let replica = Arc::new(Replica {
        handle: node.handle.clone(),
        peers: node.directory.clone(),
        raft_dir: config.raft_dir.clone(),
        bound_to_pod: node.bound_to_pod,
        node: node.node.to_string(),
        pod: node.uid.clone(),
        identity: identity::description(&config.raft.identity),
        certificate: node.certificate.clone(),
        service: config.kubernetes.service.clone(),
        other_clusters,
        explainer,
        state,
    });
    tasks.spawn(replica.clone().answer_followers());

    match Socket::bind(&config.raft_dir).await {
        Ok(socket) => _ = tasks.spawn_graceful(|stop| socket.serve(replica, stop)),
        Err(error) => {
            tracing::warn!("there is no control socket, so `status`, `explain` and `recover` do not work: {error}");
        }
    }
}

#[async_trait]
impl Control for Replica {
    fn ca(&self) -> Option<String> {
        let data = CaData::new(self.certificate.as_ref()?.cas(), &self.explainer.vault.address());
        Some(data.manifest(&self.service))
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
            Ok(found) => Recovery::new(&found, confirm),
            Err(error) => Recovery::refused(error.to_string()),
        }
    }
}

impl Replica {
    async fn own_status(&self) -> Status {
        let names = self.names().await;
        let storage = Storage {
            directory: self.raft_dir.display().to_string(),
            bytes: rocks::disk_bytes(&self.raft_dir).ok(),
            bound_to_pod: self.bound_to_pod,
        };

        let waiting = sampling::waiting(&self.state);
        let validity = self.certificate.as_ref().and_then(ClusterIdentity::validity);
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
            vault: self.explainer.vault.problem().map(|problem| problem.to_string()),
            certificate: validity.and_then(|validity| expired_certificate(validity, self.state.clock.now())),
            watch: self.state.stale(),
            wrong_address: self.explainer.calls.wrong_address(),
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
        let listed = timeout(NAMES_TIMEOUT, self.peers.listed()).await;
        let listed = listed.ok().and_then(Result::ok).unwrap_or_default();
        listed.into_iter().map(|peer| (peer.uid, peer.name.to_string())).collect()
    }
}

fn name(names: &Names, pod: &PodUid) -> String {
    names.get(pod).cloned().unwrap_or_else(|| pod.to_string())
}

fn expired_certificate(validity: Validity, now: Timestamp) -> Option<String> {
    let expired_ms = now.0.checked_sub(u64::try_from(validity.not_after).ok()?.saturating_mul(1_000))?;
    Some(format!("it expired {} ago", short_time(expired_ms)))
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
