//! A probe round: list the peers, probe each one, check the pods of the silent ones, and decide.
//!
//! [`domain::bootstrap`] decides.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use tokio::time::Instant;

use crate::raft::ports::Directory;
use crate::raft::responder::Responder;
use crate::raft::rpc::client::{CallError, Link};
use crate::raft::rpc::frame::FrameError;
use crate::raft::rpc::message::{Request, Response};
use crate::raft::rpc::network::Network;
use domain::bootstrap::{Decision, LOG_EVERY, Round, RoundDecision, SEVERAL_CLUSTERS_REMEDY};
use domain::ids::{ClusterId, PodUid};
use domain::peers::{Listed, PodState, Probe, ProbeError, ProbeResult};

/// A live peer answers in milliseconds.
const PROBE_LIMIT: Duration = Duration::from_secs(1);

/// While a cluster forms again, peers may name two clusters for a round or two. The remedy would do harm then.
const REPORT_CONFLICT_AFTER: Duration = Duration::from_secs(5);

pub(crate) struct Rounds {
    pub(crate) responder: Arc<Responder>,
    pub(crate) directory: Arc<dyn Directory>,
    pub(crate) network: Arc<dyn Network>,
    pub(crate) port: u16,
    /// Whether this node has an identity for peers.
    pub(crate) identity: bool,
    waiting: PeriodicLog,
    conflict: ConflictTimer,
}

/// Since when all rounds have found several clusters.
#[derive(Default)]
struct ConflictTimer(Option<Instant>);

impl ConflictTimer {
    fn has_lasted(&mut self, decision: &Decision) -> bool {
        self.0 = matches!(decision, Decision::Conflict { .. }).then(|| self.0.unwrap_or_else(Instant::now));
        self.0.is_some_and(|since| since.elapsed() >= REPORT_CONFLICT_AFTER)
    }
}

/// Logs lines when they change, and otherwise every ten seconds.
#[derive(Default)]
pub(crate) struct PeriodicLog(Option<(Vec<String>, Instant)>);

impl PeriodicLog {
    /// Logs each of `lines` after `what`, if it is due.
    pub(crate) fn log(&mut self, what: &str, lines: &[String]) {
        if self.is_due(lines) {
            for line in lines {
                tracing::info!("{what}: {line}");
            }
        }
    }

    fn is_due(&mut self, lines: &[String]) -> bool {
        let due = self.0.as_ref().is_none_or(|(logged, at)| logged != lines || at.elapsed() >= LOG_EVERY);
        if due {
            self.0 = Some((lines.to_vec(), Instant::now()));
        }
        due
    }
}

/// The result of a round.
pub(crate) struct RoundResult {
    pub(crate) listed: Vec<Listed>,
    pub(crate) heard: BTreeMap<PodUid, ProbeResult>,
    pub(crate) ruling: RoundDecision,
}

impl Rounds {
    pub(crate) fn new(
        responder: Arc<Responder>,
        directory: Arc<dyn Directory>,
        network: Arc<dyn Network>,
        port: u16,
        identity: bool,
    ) -> Self {
        Self {
            responder,
            directory,
            network,
            port,
            identity,
            waiting: PeriodicLog::default(),
            conflict: ConflictTimer::default(),
        }
    }

    /// Runs one round. Returns `None` if the peers could not be listed.
    pub(crate) async fn run_round(&mut self) -> Option<RoundResult> {
        let listed = self.listed().await?;
        let peers = self.responder.with(|bootstrap| bootstrap.begin(&listed));
        let probe = self.responder.with(|bootstrap| bootstrap.probe(&listed));
        let heard = match probe {
            Some(probe) => self.ask_all(&peers, probe).await,
            None => BTreeMap::new(),
        };

        let mut round = Round { listed, heard, second: None, unlisted: Vec::new(), identity: self.identity };
        let mut ruling = self.responder.with(|bootstrap| bootstrap.decide(&round));
        if ruling.decision == Decision::ReadAgain {
            round.unlisted = self.probe_unlisted(&round.listed, &mut round.heard).await?;
            round.second = Some(self.listed().await?);
            ruling = self.responder.with(|bootstrap| bootstrap.decide(&round));
        }

        self.log_ruling(&ruling, &round);
        Some(RoundResult { listed: round.listed, heard: round.heard, ruling })
    }

    /// Returns the replicas that are missing from `listed`, and adds their answers to `heard`. Returns `None` if they
    /// could not be read. This reads all pods of the namespace, so it only precedes a decision that cannot be undone.
    pub(crate) async fn probe_unlisted(
        &mut self,
        listed: &[Listed],
        heard: &mut BTreeMap<PodUid, ProbeResult>,
    ) -> Option<Vec<Listed>> {
        let probe = self.responder.with(|bootstrap| bootstrap.probe(listed));
        let Some(probe) = probe else { return Some(Vec::new()) };
        let unlisted = self.directory.unlisted(listed).await.inspect_err(|why| self.log(&[why.to_string()])).ok()?;
        heard.extend(self.ask_all(&unlisted, probe).await);
        Some(unlisted)
    }

    async fn listed(&mut self) -> Option<Vec<Listed>> {
        match self.directory.listed().await {
            Ok(listed) => Some(listed),
            Err(why) => {
                self.log(&[why.to_string()]);
                None
            }
        }
    }

    async fn ask_all(&self, peers: &[Listed], probe: Probe) -> BTreeMap<PodUid, ProbeResult> {
        let asked = peers.iter().map(|peer| self.ask(peer, probe.clone()));
        let answers = join_all(asked).await;
        let silent: Vec<Listed> =
            peers.iter().zip(&answers).filter(|(_, answer)| answer.is_err()).map(|(peer, _)| peer.clone()).collect();
        let pods = if silent.is_empty() { BTreeMap::new() } else { self.directory.pods(&silent).await };
        let heard = peers.iter().zip(answers).map(|(peer, answer)| {
            let pod = pods.get(&peer.uid).copied().unwrap_or(PodState::Unknown);
            let heard = match answer {
                Ok(answer) => ProbeResult::Answer(answer),
                Err(silence) => ProbeResult::NoAnswer(silence, pod),
            };
            (peer.uid.clone(), heard.of(&peer.uid, pod))
        });

        heard.collect()
    }

    async fn ask(&self, peer: &Listed, probe: Probe) -> Result<domain::peers::Answer, ProbeError> {
        let address = SocketAddr::new(peer.address, self.port);
        let mut link = Link::new(self.network.clone(), address);
        match link.call(&Request::Probe(probe), PROBE_LIMIT).await {
            Ok(Response::Probe(answer)) => Ok(answer),
            Ok(_) => Err(ProbeError::InvalidAnswer("unexpected answer".into())),
            Err(CallError::Late(_)) => Err(ProbeError::TimedOut),
            Err(CallError::Connect(_, error)) => Err(self.network.diagnose(address, &error).await),
            // With TLS 1.3 a rejected client certificate shows only when the client reads.
            Err(CallError::Frame(_, FrameError::Io(error))) => Err(self.network.diagnose(address, &error).await),
            Err(CallError::Frame(_, error)) => Err(ProbeError::InvalidAnswer(error.to_string().into())),
        }
    }

    fn log_ruling(&mut self, ruling: &RoundDecision, round: &Round) {
        let mut lines: Vec<String> = ruling.reasons.iter().map(ToString::to_string).collect();
        let has_lasted = self.conflict.has_lasted(&ruling.decision);
        match &ruling.decision {
            Decision::Conflict { .. } if !has_lasted => lines.push("they do not agree on a Raft group yet".to_owned()),
            Decision::Conflict { clusters } => {
                let each: Vec<String> = clusters.iter().map(|cluster| with_members(*cluster, round)).collect();
                let each = each.join("; ");
                lines.push(format!(
                    "several Raft groups are behind this service ({each}): joining none, and {SEVERAL_CLUSTERS_REMEDY}"
                ));
            }
            Decision::Wait => {}
            // The caller logs whether it could join.
            _ => return,
        }

        self.log(&lines);
    }

    pub(crate) fn log(&mut self, lines: &[String]) {
        self.waiting.log("waiting for peers", lines);
    }

    pub(crate) fn reasons(&self) -> Vec<String> {
        self.waiting.0.as_ref().map_or_default(|(lines, _)| lines.clone())
    }
}

/// Names a cluster and its members, so that an operator can decide which cluster to keep.
fn with_members(cluster: ClusterId, round: &Round) -> String {
    let belongs = |peer: &&Listed| match round.heard.get(&peer.uid) {
        Some(ProbeResult::Answer(answer)) => answer.node_state.cluster().is_some_and(|(its, _)| its == cluster),
        _ => false,
    };
    let members: Vec<String> = round.listed.iter().filter(belongs).map(ToString::to_string).collect();
    if members.is_empty() { cluster.to_string() } else { format!("{cluster}: {}", members.join(", ")) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use domain::ids::{BootId, Epoch, NodeId};
    use domain::peers::{Answer, NodeState};

    #[tokio::test(start_paused = true)]
    async fn lines_repeat_on_change_and_every_ten_seconds() {
        let (mut log, one, other) = (PeriodicLog::default(), ["one".to_owned()], ["other".to_owned()]);
        assert!(log.is_due(&one));

        tokio::time::advance(LOG_EVERY / 2).await;
        assert!(!log.is_due(&one) && log.is_due(&other));

        tokio::time::advance(LOG_EVERY / 2).await;
        assert!(!log.is_due(&other));

        tokio::time::advance(LOG_EVERY / 2).await;
        assert!(log.is_due(&other));
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_lasting_conflict_is_reported() {
        let (mut timer, conflict) =
            (ConflictTimer::default(), Decision::Conflict { clusters: [ClusterId(1), ClusterId(2)].into() });
        assert!(!timer.has_lasted(&conflict));
        tokio::time::advance(REPORT_CONFLICT_AFTER).await;
        assert!(timer.has_lasted(&conflict));
        assert!(!timer.has_lasted(&Decision::Wait) && !timer.has_lasted(&conflict));
    }

    #[test]
    fn each_of_several_clusters_is_named_with_its_members() {
        let peer = |n: u8| Listed {
            uid: format!("uid-{n}").as_str().into(),
            name: format!("kv-{n}").into(),
            address: [10, 0, 0, n].into(),
        };

        let member = |n: u8, cluster| {
            let standing =
                NodeState::Member { cluster: ClusterId(cluster), epoch: Epoch(0), ever_voter: true, leader: true };
            let (node, boot, uid) = (NodeId(n.into()), BootId(1), peer(n).uid);
            let answer = Answer {
                uid: uid.clone(),
                node,
                boot,
                bound_to_pod: true,
                node_state: standing,
                list: None,
                held: false,
                log: None,
            };

            (uid, ProbeResult::Answer(answer))
        };

        let heard = [member(1, 7), member(2, 8), member(3, 7)].into();
        let round = Round {
            listed: vec![peer(1), peer(2), peer(3)],
            heard,
            second: None,
            unlisted: Vec::new(),
            identity: true,
        };

        let named = |cluster| with_members(ClusterId(cluster), &round);
        assert_eq!(named(7), format!("{}: kv-1 (10.0.0.1), kv-3 (10.0.0.3)", ClusterId(7)));
        assert_eq!(named(8), format!("{}: kv-2 (10.0.0.2)", ClusterId(8)));
        assert_eq!(named(9), ClusterId(9).to_string(), "this node's own cluster, of which no peer answers");
    }
}
