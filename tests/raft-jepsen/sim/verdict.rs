//! Checks the controllers during a run, decides when everything is quiet, and judges the result.

use std::collections::{BTreeMap, BTreeSet};

use cluster::raft::status::Role;
use cluster::store::mem::MemEngine;
use cluster::store::{Engine, Family, codec, keys};
use delivery::ports::LedgerPort;
use domain::ids::{BootId, ClusterId, NodeId, Term};
use domain::ledger::Command;

use super::Sim;
use crate::history::{EventKind, LogEntry, Millis};
use crate::model::Model;
use crate::{invariants, oracle};

/// A run ends once nothing has been open for this long. Refused secret_ids are revoked by then.
const QUIET_FOR: Millis = 1_000;

/// The last observations of each controller.
#[derive(Default)]
pub(crate) struct Seen {
    belongs: BTreeMap<u8, (NodeId, ClusterId)>,
    /// The last lease holder of each cluster. If two hold it at once, each check records both.
    leases: BTreeMap<ClusterId, (u8, BootId, Term)>,
    applied: BTreeMap<u8, (BootId, NodeId, u64)>,
    quiet_since: Option<Millis>,
}

/// A Raft log entry as far as it is read here: term, index and kind.
#[derive(serde::Deserialize)]
enum Payload {
    Blank,
    Normal(Command),
    Membership,
}

/// A replica's log: the bytes of each entry, by index.
type Log = BTreeMap<u64, Vec<u8>>;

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
    /// have nothing open.
    pub(crate) fn is_quiet(&mut self) -> bool {
        let now = self.now();
        let served = self.unserved() == 0 && self.env.lock().open_revocations == 0;
        if !(served && self.rolling.is_none() && self.is_whole() && self.open() == Some(0)) {
            self.seen.quiet_since = None;
            return false;
        }
        now >= *self.seen.quiet_since.get_or_insert(now) + QUIET_FOR
    }

    fn unserved(&self) -> usize {
        self.env.lock().pods.unserved()
    }

    fn open(&self) -> Option<usize> {
        let process = self.leader().and_then(|n| self.replicas[&n].process.as_ref())?;
        Some(process.handle.ledger.open().len())
    }

    pub(crate) fn judge(&mut self, quiet: bool) {
        let logs: BTreeMap<u8, Log> = self.replicas.iter().map(|(n, replica)| (*n, log(&replica.engine))).collect();
        let committed = self.leader().and_then(|n| {
            let seen = self.replicas[&n].process.as_ref()?.handle.status()?;
            Some((n, seen.committed.unwrap_or(0)))
        });
        if let Some((leader, committed)) = committed.filter(|_| quiet) {
            self.compare(&logs, leader, committed);
        }
        let mut env = self.env.lock();
        let now = env.now;
        env.history.secrets = env.vault.left(now);
        env.history.destroy_allowed = true;
        self.problems.extend(invariants::check(&env.history));
        self.problems.extend(oracle::check(&env.history));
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

    fn cluster_of(&self, n: u8) -> Option<ClusterId> {
        Some(self.replicas[&n].process.as_ref()?.handle.status()?.cluster)
    }

    /// Two clusters can exist after the loss of all storages, or if all members were down while another replica
    /// started. They report each other and do not merge: an operator decides.
    pub(crate) fn has_two_clusters(&mut self) -> bool {
        let clusters: BTreeSet<ClusterId> = self.replicas.keys().filter_map(|n| self.cluster_of(*n)).collect();
        if clusters.len() < 2 {
            return false;
        }
        let mut env = self.env.lock();
        let excused = env.history.losses_allowed_before > 0 || env.history.all_members_were_down();
        if excused {
            env.fault("two clusters", "that an operator has to decide about");
            // No single log can have all entries.
            env.history.losses_allowed_before = env.history.events.len();
        }
        excused
    }

    /// All replicas have the same committed log, and the ledger that follows from it.
    fn compare(&mut self, logs: &BTreeMap<u8, Log>, leader: u8, committed: u64) {
        let leader_log = &logs[&leader];
        let cluster = self.cluster_of(leader);
        let together: Vec<u8> = logs.keys().copied().filter(|n| self.cluster_of(*n) == cluster).collect();
        for (n, log) in logs.iter().filter(|(n, _)| together.contains(n)) {
            let differs = leader_log.iter().filter(|(index, bytes)| {
                **index <= committed && log.get(index).is_some_and(|other_bytes| other_bytes != *bytes)
            });
            let differing: BTreeSet<u64> = differs.map(|(index, _)| *index).collect();
            if let Some(first) = differing.first() {
                self.problems.push(format!("entry {first} differs between controllers {leader} and {n}"));
            }
        }
        // The log of a restored cluster begins with a snapshot, which is not read here.
        if leader_log.keys().next().is_none_or(|first| *first > 1) {
            return;
        }
        let log: Vec<LogEntry> = leader_log.range(..=committed).filter_map(|(_, bytes)| decode(bytes)).collect();
        let upgrade = log.iter().position(|logged| matches!(logged.command, Command::Upgrade(_)));
        if upgrade.is_some_and(|at| at > 0 && at + 1 < log.len()) {
            self.env.lock().cover("upgrade between deliveries");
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
        self.env.lock().history.log = Some(log);
    }
}

fn log(engine: &MemEngine) -> Log {
    let records = engine.scan(Family::Log, keys::all(), usize::MAX).unwrap_or_default();
    records.into_iter().filter_map(|(key, value)| Some((keys::log_index(&key)?, value))).collect()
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
