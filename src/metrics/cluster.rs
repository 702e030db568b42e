//! Metrics of replicas, their leader and their ledger, as this replica sees them.

use metric_catalogue::{Label, OptionalGauge, Registrar, Section, Values, go_metric, metric, raise, whole};
use prometheus::{IntCounter, IntCounterVec, IntGauge, IntGaugeVec};

use super::{Metrics, Sample};

/// The maximum of peer addresses that become labels, for each metric.
pub const MAX_PEERS: usize = 24;

const NODE: &[Label] = &[Label {
    name: "node",
    values: Values::Open("the peer's IP address; `other` after the first 24 since the process started"),
}];

const CLUSTER: &[Label] = &[
    Label { name: "cluster_id", values: Values::Open("the Raft group's id, which all its members share") },
    Label { name: "epoch", values: Values::Open("how often it was recovered after the loss of its quorum") },
];

/// These causes are counted here; all others come from the Raft and gossip ports.
const ANOTHER_CLUSTER: &str = "another_cluster";
const NO_IDENTITY: &str = "no_identity";
const ANOTHER_EPOCH: &str = "another_epoch";

const REFUSALS: &[Label] = &[Label {
    name: "cause",
    values: Values::Known(&[
        ("stranger", "no valid handshake: a port scanner or another program, not a replica"),
        ("another_secret", "a replica with another secret or an untrusted certificate; the log has the reason"),
        ("crowded_out", "too many connections at once"),
        ("bad_frame", "a frame that cannot be read: too large, another version, corrupt, truncated"),
        ("misdirected", "a frame for another Raft group, epoch or node; one or two are usual while a group forms"),
        ("not_member", "a frame from a node that is no longer a member"),
        (ANOTHER_CLUSTER, "a peer behind the same service belongs to another Raft group; each of its greetings counts"),
        (NO_IDENTITY, "there is another replica, and this one has no identity for peers; counted once a minute"),
        (ANOTHER_EPOCH, "a peer is in another epoch of the Raft group; a few are usual after a recovery"),
    ]),
}];

#[derive(Clone, Debug, Default)]
pub struct RaftSample {
    pub cluster: String,
    pub epoch: u64,
    pub term: u64,
    pub leads: bool,
    /// Whether it knows a leader that a majority answers.
    pub leader_known: bool,
    pub voters: usize,
    /// Voters that answered recently, including this replica. Only the leader knows.
    pub reachable: Option<usize>,
    pub members: usize,
    /// Committed entries that this replica has not applied yet.
    pub lag: u64,
    /// How many entries the slowest member lacks. Only the leader knows.
    pub most_behind: Option<u64>,
    pub entries: usize,
    pub tombstones: usize,
    pub format: u8,
    pub capacity: usize,
}

pub(super) struct ClusterMetrics {
    leads: IntGauge,
    leader_known: IntGauge,
    leader_changes: IntCounter,
    voters: IntGauge,
    reachable: OptionalGauge,
    nodes: IntGauge,
    discovered: IntGauge,
    term: IntGauge,
    lag: IntGauge,
    most_behind: OptionalGauge,
    entries: IntGauge,
    tombstones: IntGauge,
    format: IntGauge,
    capacity: IntGauge,
    info: IntGaugeVec,
    refused: IntCounterVec,
    other_secrets: IntCounterVec,
    gossip: [(&'static str, IntCounterVec); 4],
}

impl ClusterMetrics {
    pub(super) fn new(metrics: &mut Registrar) -> prometheus::Result<Self> {
        metrics.begin(Section::Cluster);

        Ok(Self {
            leads: metrics.gauge(metric("raft_leader", "1 while this replica is the leader, which delivers."))?,
            leader_known: metrics.gauge(metric(
                "raft_leader_known",
                "1 while this replica knows of a leader that a majority answers. 0 everywhere: nothing is delivered.",
            ))?,
            leader_changes: metrics.counter(go_metric(
                "raft_leader_changes_seen_total",
                "The total number of leader changes seen: how often this replica gained or lost leadership.",
            ))?,
            voters: metrics.gauge(metric("raft_voters", "Raft members that vote."))?,
            reachable: metrics.optional_gauge(metric(
                "raft_voters_reachable",
                "Voters that have answered within the last second, including the leader. Only the leader reports it.",
            ))?,
            nodes: metrics.gauge(go_metric("raft_nodes_total", "The total number of raft nodes in the cluster."))?,
            discovered: metrics.gauge(go_metric(
                "kubernetes_discovered_nodes_total",
                "The total number of nodes discovered using the kubernetes endpoint. Set once, at startup.",
            ))?,
            term: metrics.gauge(metric("raft_term", "The Raft term. It increases with each election."))?,
            lag: metrics
                .gauge(metric("raft_lag_entries", "Committed entries that this replica has not applied yet."))?,
            most_behind: metrics.optional_gauge(metric(
                "raft_most_behind_entries",
                "Log entries that the slowest member is behind. Only the leader reports it.",
            ))?,
            entries: metrics.gauge(metric("ledger_entries", "Ledger entries, including tombstones."))?,
            tombstones: metrics
                .gauge(metric("ledger_tombstones", "Settled ledger entries, which are kept for ten minutes."))?,
            format: metrics
                .gauge(metric("ledger_format", "The Raft group's format. Versions that do not know it cannot join."))?,
            capacity: metrics.gauge(metric(
                "ledger_capacity_entries",
                "The maximum number of ledger entries. If all are unsettled, new pods wait.",
            ))?,
            info: metrics.gauges(
                metric("raft_cluster_info", "Always 1. The labels identify this replica's Raft group.").by(CLUSTER),
            )?,
            refused: metrics.counters(
                metric("peers_refused_total", "Handshakes and frames refused on the peers' ports, by cause.")
                    .by(REFUSALS),
            )?,
            other_secrets: metrics.counters(
                metric(
                    "peers_with_another_secret_total",
                    "Handshakes rejected because the peer has another secret or an untrusted certificate, by peer.",
                )
                .by(NODE),
            )?,
            gossip: [
                ("joined", gossip(metrics, JOINED)?),
                ("left", gossip(metrics, LEFT)?),
                ("failed", gossip(metrics, FAILED)?),
                ("reaped", gossip(metrics, REAPED)?),
            ],
        })
    }

    pub(super) fn observe(&self, sampled: &Sample) {
        for (cause, times) in &sampled.refused {
            raise(&self.refused.with_label_values(&[cause]), *times);
        }

        for (peer, times) in &sampled.other_secrets {
            raise(&self.other_secrets.with_label_values(&[peer.as_str()]), *times);
        }

        let raft = sampled.raft.as_ref();
        self.leads.set(raft.is_some_and(|raft| raft.leads).into());
        self.leader_known.set(raft.is_some_and(|raft| raft.leader_known).into());
        self.reachable.set(raft.and_then(|raft| raft.reachable).map(|voters| whole(voters as u64)));
        self.most_behind.set(raft.and_then(|raft| raft.most_behind).map(whole));

        // This replica may have changed its cluster, or be in none.
        self.info.reset();

        if let Some(raft) = raft {
            self.info.with_label_values(&[raft.cluster.as_str(), &raft.epoch.to_string()]).set(1);
        }

        // Values of the previous cluster would be misleading, so they are reset.
        let none = RaftSample::default();
        let raft = raft.unwrap_or(&none);
        self.voters.set(whole(raft.voters as u64));

        self.nodes.set(whole(raft.members as u64));
        self.term.set(whole(raft.term));
        self.lag.set(whole(raft.lag));
        self.entries.set(whole(raft.entries as u64));
        self.tombstones.set(whole(raft.tombstones as u64));
        self.format.set(raft.format.into());
        self.capacity.set(whole(raft.capacity as u64));
    }
}

const JOINED: (&str, &str) =
    ("gossip_nodes_joined_total", "The total number of times a node joined the cluster using gossip.");
const LEFT: (&str, &str) =
    ("gossip_nodes_left_total", "The total number of times a node left the cluster using gossip.");
const FAILED: (&str, &str) =
    ("gossip_nodes_failed_total", "The total number of times a node failed in the cluster using gossip.");
const REAPED: (&str, &str) =
    ("gossip_nodes_reaped_total", "The total number of times a node was reaped from the cluster using gossip.");

fn gossip(metrics: &mut Registrar, (name, help): (&'static str, &'static str)) -> prometheus::Result<IntCounterVec> {
    metrics.counters(go_metric(name, help).by(NODE))
}

impl Metrics {
    pub fn nodes_discovered(&self, nodes: usize) {
        self.cluster.discovered.set(whole(nodes as u64));
    }

    /// This replica became the leader, or stopped being it.
    pub fn leadership_changed(&self) {
        self.cluster.leader_changes.inc();
    }

    /// Gossip reported a peer as `joined`, `left`, `failed` or `reaped` (`event`). `node` is one of at most
    /// [`MAX_PEERS`] addresses, or `other`.
    pub fn gossip_changed(&self, event: &str, node: &str) {
        if let Some((_, counter)) = self.cluster.gossip.iter().find(|(name, _)| *name == event) {
            counter.with_label_values(&[node]).inc();
        }
    }

    /// A peer behind the same service belongs to another cluster.
    pub fn another_cluster_met(&self) {
        self.cluster.refused.with_label_values(&[ANOTHER_CLUSTER]).inc();
    }

    /// Another replica exists, and this one has no identity for peers.
    pub fn peer_identity_missed(&self) {
        self.cluster.refused.with_label_values(&[NO_IDENTITY]).inc();
    }

    /// A peer is in another epoch of this cluster.
    pub fn another_epoch_met(&self) {
        self.cluster.refused.with_label_values(&[ANOTHER_EPOCH]).inc();
    }
}
