//! Checks the controllers during a run, decides when everything is quiet, and judges the result.

use std::collections::{BTreeMap, BTreeSet};

use delivery::ports::LedgerPort;
use domain::ids::{BootId, ClusterId, Epoch, NodeId, Term};
use domain::ledger::Command;
use raft_ledger::raft::status::{NodeStatus, Role};
use raft_ledger::store::codec;

use super::storage::{Log, log};
use super::{CHAOS, Sim};
use crate::helpers::history::{EventKind, LogEntry, Millis};
use crate::helpers::model::Model;
use crate::helpers::{invariants, oracle};

/// A run ends once nothing has been open for this long. Refused secret_ids are revoked by then.
const QUIET_FOR: Millis = 1_000;

/// Two clusters that still exist this long after the last fault are permanent.
const TWO_CLUSTERS_AFTER: Millis = 20_000;

/// The last observations of each controller.
#[derive(Default)]
pub(crate) struct Seen {
    belongs: BTreeMap<u8, (NodeId, ClusterId)>,
    /// The last lease holder of each cluster. If two hold it at once, each check records both.
    leases: BTreeMap<ClusterId, (u8, BootId, Term)>,
    applied: BTreeMap<u8, (BootId, NodeId, u64)>,
    /// The nodes that have lost their storage, and how many they were at the last loss of a majority.
    lost: BTreeSet<NodeId>,
    lost_with_majority: usize,
    quiet_since: Option<Millis>,
}

impl Seen {
    pub(super) fn lose_storage(&mut self, n: u8) {
        self.lost.extend(self.belongs.get(&n).map(|(node, _)| *node));
    }

    /// Whether a voter's configuration has just lost its majority. One loss is enough while another replica leaves.
    fn has_lost_majority(&mut self, seen: &NodeStatus) -> bool {
        let voters: BTreeSet<NodeId> = seen.members.iter().filter(|one| one.voter).map(|one| one.node).collect();
        let is_lost = voters.contains(&seen.node) && voters.intersection(&self.lost).count() * 2 >= voters.len();
        is_lost && std::mem::replace(&mut self.lost_with_majority, self.lost.len()) < self.lost.len()
    }
}

/// A Raft log entry as far as it is read here: term, index and kind.
#[derive(serde::Deserialize)]
enum Payload {
    Blank,
    Normal(Command),
    Membership,
}

impl Sim {
    /// Checks every running controller.
    pub(crate) fn look(&mut self) {
        let mut problems = Vec::new();
        for (n, replica) in &self.replicas {
            let Some(process) = replica.process.as_ref().filter(|process| process.paused_until.is_none()) else {
                continue;
            };
            let Some(seen) = process.handle.status() else { continue };

            let mut env = self.env.lock();
            if self.seen.belongs.insert(*n, (seen.node, seen.cluster)) != Some((seen.node, seen.cluster)) {
                let storage = replica.storage;
                env.record(EventKind::Belongs { n: *n, node: seen.node, cluster: seen.cluster, storage });
            }
            if self.seen.has_lost_majority(&seen) {
                env.record(EventKind::MajorityLost { cluster: seen.cluster });
            }

            drop(env);
            if seen.role == Role::Leader {
                let _inside = process.runtime.enter();
                let held = process.handle.ledger.holds_lease(seen.term);
                let holder = (*n, process.boot, seen.term);
                if held && self.seen.leases.insert(seen.cluster, holder) != Some(holder) {
                    let (cluster, term) = (Some((seen.cluster, seen.epoch)), seen.term);
                    self.env.lock().record(EventKind::Lease { n: *n, cluster, term, held });
                }
            }

            let applied = seen.applied.unwrap_or(0);
            let before = self.seen.applied.insert(*n, (process.boot, seen.node, applied));
            if let Some((boot, node, before)) = before
                && boot == process.boot
                && node == seen.node
                && applied < before
            {
                problems.push(format!("controller {n} had applied {before} entries, and now {applied}"));
            }
        }

        let env = self.env.lock();
        let latest = env.history.events.iter().rev().take(200);
        let failed = latest.filter(|event| matches!(event.what, EventKind::Failed { .. }));
        problems.extend(failed.map(|event| format!("{:?}", event.what)));
        drop(env);
        self.problems.extend(problems);
    }

    /// For a while, every init container has succeeded, every replica is a member, and the ledger and the revocations
    /// have nothing open. Two clusters never merge, and new replicas join neither, so then each only has to finish.
    pub(crate) fn is_quiet(&mut self) -> bool {
        let now = self.now();
        let served = self.unserved() == 0 && self.env.lock().open_revocations == 0;
        let served = served && !self.env.lock().deployment.is_outdated(now);

        let is_formed = (self.rolling.is_none() && self.is_whole()) || self.has_two_clusters();
        let leaders = self.leaders();
        if !(served && is_formed && !leaders.is_empty() && leaders.values().all(|(n, _)| self.open(*n) == 0)) {
            self.seen.quiet_since = None;
            return false;
        }

        now >= *self.seen.quiet_since.get_or_insert(now) + QUIET_FOR
    }

    fn unserved(&self) -> usize {
        self.env.lock().pods.unserved()
    }

    fn open(&self, n: u8) -> usize {
        self.replicas[&n].process.as_ref().map_or(0, |process| process.handle.ledger.open().len())
    }

    fn status(&self, n: u8) -> Option<NodeStatus> {
        let process = self.replicas[&n].process.as_ref()?;
        let _inside = process.runtime.enter();
        process.handle.status()
    }

    /// The leader of each cluster that has a quorum.
    fn leaders(&self) -> BTreeMap<ClusterId, (u8, NodeStatus)> {
        let mut all: Vec<_> = self.replicas.keys().filter_map(|n| Some((*n, self.status(*n)?))).collect();
        all.retain(|(_, seen)| seen.leader == Some(seen.node));
        all.sort_by_key(|(_, seen)| (seen.epoch, seen.term));
        all.into_iter().map(|(n, seen)| (seen.cluster, (n, seen))).collect()
    }

    pub(crate) fn judge(&mut self, quiet: bool) {
        if self.has_two_clusters() {
            self.env.lock().fault("two clusters", "that an operator has to decide about");
        }

        for (leader, seen) in self.leaders().into_values().filter(|_| quiet) {
            self.compare(leader, &seen);
        }

        let mut env = self.env.lock();
        let now = env.now;
        env.history.secrets = env.vault.left(now);
        env.history.destroy_allowed = true;
        self.problems.extend(invariants::check(&env.history));
        self.problems.extend(oracle::check(&env.history));
        self.problems.append(&mut env.deployment.problems);

        if !quiet && env.deployment.is_outdated(now) {
            self.problems.push("the Deployment has not got the last change".to_owned());
        }

        drop(env);
        if !quiet {
            let leader = self.leader();
            let open = leader.and_then(|n| self.replicas[&n].process.as_ref()).map(|p| p.handle.ledger.open());
            let waiting = self.env.lock().pods.describe_unserved();
            let voters = leader.and_then(|n| self.replicas[&n].process.as_ref()?.handle.status());
            self.problems.push(format!(
                "not quiet in time: whole: {}, leader: {leader:?}, waiting: {waiting:?}, open: {open:?}, seen: {voters:?}",
                self.is_whole()
            ));
        }
    }

    pub(super) fn cluster_of(&self, n: u8) -> Option<ClusterId> {
        Some(self.status(n)?.cluster)
    }

    /// [`invariants`] decides whether the second one was allowed.
    fn has_two_clusters(&self) -> bool {
        let clusters: BTreeSet<ClusterId> = self.replicas.keys().filter_map(|n| self.cluster_of(*n)).collect();
        clusters.len() > 1 && self.now() > CHAOS.1 + TWO_CLUSTERS_AFTER
    }

    /// The leader's committed log, after the logs that survivors replaced with a snapshot.
    fn whole_log(&self, leader: u8, seen: &NodeStatus) -> Log {
        let env = self.env.lock();
        let earlier = env.logs_before.range((seen.cluster, Epoch(0))..=(seen.cluster, seen.epoch));
        let all = earlier.flat_map(|(_, log)| log.clone()).chain(log(&self.replicas[&leader].engine));
        all.filter(|(index, _)| Some(*index) <= seen.committed).collect()
    }

    /// All replicas of a cluster have the same committed log, and the ledger that follows from it.
    fn compare(&mut self, leader: u8, seen: &NodeStatus) {
        let whole = self.whole_log(leader, seen);
        if let Some(missing) = (1..=seen.committed.unwrap_or(0)).find(|index| !whole.contains_key(index)) {
            self.problems.push(format!("the log of controller {leader} lacks entry {missing}"));
        }

        let together: Vec<u8> =
            self.replicas.keys().copied().filter(|n| self.cluster_of(*n) == Some(seen.cluster)).collect();
        for n in &together {
            let own = log(&self.replicas[n].engine);
            let differs = whole.iter().find(|(index, bytes)| own.get(index).is_some_and(|other| other != *bytes));
            if let Some((first, _)) = differs {
                self.problems.push(format!("entry {first} differs between controllers {leader} and {n}"));
            }
        }

        let log: Vec<LogEntry> = whole.values().filter_map(|bytes| decode(bytes)).collect();
        let mut in_format_1 = log.iter().take_while(|logged| !matches!(logged.command, Command::Upgrade(_)));
        if let Some(early) = in_format_1.find(|logged| matches!(logged.command, Command::Claim(_))) {
            self.problems.push(format!("entry {} is a claim before the upgrade to format 2", early.index));
        }

        let mut model = Model::default();
        for logged in &log {
            model.apply(logged);
        }

        for (n, replica) in &self.replicas {
            let Some(process) = replica.process.as_ref().filter(|_| together.contains(n)) else { continue };
            let wrong = model.keys().find(|key| !model.agrees(key, process.handle.ledger.read(key).as_ref()));
            if let Some(key) = wrong {
                let entry = process.handle.ledger.read(key);
                self.problems.push(format!("controller {n} has another ledger than its log makes: {key:?}: {entry:?}"));
            }
        }

        self.env.lock().history.logs.insert(seen.cluster, log);
    }
}

fn decode(bytes: &[u8]) -> Option<LogEntry> {
    let body = &bytes[1..bytes.len() - 4];
    debug_assert!(codec::format_of(bytes).is_known());

    let ((term, index, payload), _) = postcard::take_from_bytes::<(u64, u64, Payload)>(body).ok()?;
    match payload {
        Payload::Normal(command) => Some(LogEntry { term: Term(term), index, command }),
        Payload::Blank | Payload::Membership => None,
    }
}
