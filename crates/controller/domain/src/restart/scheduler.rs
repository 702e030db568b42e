//! The queue of workloads: which ones the leader reads, and which ones it restarts next.
//!
//! Namespaces take turns. Within a namespace, the credentials that expire first go first. So a pod that lies about its
//! expiry delays only its own namespace.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use wire::report::REPEAT_INTERVAL;

use super::entry::{Entry, RestartState};
use super::obstacle::Obstacle;
use super::workload::{Owner, Request, Workload};
use crate::fair_queue::FairQueue;
use crate::ids::Timestamp;
use crate::problem::Problem;

/// At the same time.
const MAX_READS: usize = 16;

/// Attempts for workloads whose last one has failed, at the same time. They may hang, and must leave places for others.
const MAX_RETRIES: usize = 2;

/// While Vault is unavailable, one attempt in this time asks it for all workloads.
const VAULT_PAUSE: Duration = Duration::from_secs(2);

/// The section `restarts` of the configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RestartLimits {
    /// `restarts.inFlight`: rollouts at the same time.
    pub in_flight: usize,
    /// `restarts.interval`: the least time between two restarts of one workload. Without it, a few may come at once.
    pub interval: Option<Duration>,
    /// `restarts.rollouts`: the controller may restart the Rollouts of Argo.
    pub allows_rollouts: bool,
}

impl RestartLimits {
    /// The leader reads each rollout every two seconds.
    pub const MAX_IN_FLIGHT: usize = 100;
}

impl Default for RestartLimits {
    /// Ten surges fit into most clusters, and 500 workloads of a minute each are done within an hour.
    fn default() -> Self {
        Self { in_flight: 10, interval: None, allows_rollouts: false }
    }
}

/// A workload has one step at a time, until [`Scheduler::on_step_ended`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    Read(Owner),
    /// Ask Vault, read the workload and the pod again, and patch what [`Scheduler::due_workload`] returns.
    Restart(Request),
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Running {
    Read,
    FirstAttempt,
    Retry,
}

pub struct Scheduler {
    limits: RestartLimits,
    leading_since: Timestamp,
    entries: BTreeMap<Owner, Entry>,
    running: BTreeMap<Owner, Running>,
    /// For each namespace with requests, the number of its last turn.
    last_turns: BTreeMap<Arc<str>, u64>,
    turns: u64,
    /// Why Vault was unavailable, and when.
    vault_error: Option<(Problem, Timestamp)>,
}

impl Scheduler {
    pub fn new(limits: RestartLimits, now: Timestamp) -> Self {
        Self {
            limits,
            leading_since: now,
            entries: BTreeMap::new(),
            running: BTreeMap::new(),
            last_turns: BTreeMap::new(),
            turns: 0,
            vault_error: None,
        }
    }

    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    pub fn in_flight(&self, now: Timestamp) -> usize {
        self.entries.values().filter(|entry| entry.has_place(now)).count()
    }

    /// The workloads that are restarted so often that it may be a loop.
    pub fn often_restarted(&self, now: Timestamp) -> usize {
        self.entries.values().filter(|entry| entry.restarts_often(now)).count()
    }

    /// `requests`: all that hold now.
    pub fn start_steps(&mut self, requests: &[Request], now: Timestamp) -> Vec<Step> {
        let owners: BTreeSet<&Owner> = requests.iter().map(|request| &request.owner).collect();
        let namespaces: BTreeSet<&str> = owners.iter().map(|owner| &*owner.namespace).collect();
        self.last_turns.retain(|namespace, _| namespaces.contains(&**namespace));
        self.entries.retain(|owner, entry| {
            if owners.contains(owner) || entry.has_place(now) || self.running.contains_key(owner) {
                return true;
            }
            entry.keep_only_restarts(self.limits.interval, now)
        });

        for owner in &owners {
            self.entries.entry((*owner).clone()).or_default();
        }

        let mut steps = self.start_restarts(requests, now);
        steps.extend(self.start_reads(requests, &owners, now));
        steps
    }

    fn start_reads(&mut self, requests: &[Request], owners: &BTreeSet<&Owner>, now: Timestamp) -> Vec<Step> {
        let held_up = requests.iter().filter(|request| self.entries[&request.owner].needs_read_for(request, now));
        let held_up: BTreeSet<&Owner> = held_up.map(|request| &request.owner).collect();

        let idle = self.entries.iter().filter(|(owner, _)| !self.running.contains_key(*owner));
        let mut due: Vec<_> = idle.filter(|(owner, entry)| entry.needs_read(now) || held_up.contains(owner)).collect();
        due.sort_by_key(|(_, entry)| entry.read_at);

        let mut rollouts = Vec::new();
        let mut others = FairQueue::default();
        for (owner, entry) in due {
            if entry.has_place(now) {
                rollouts.push(owner);
            } else if owners.contains(owner) {
                others.push(&owner.namespace, owner);
            }
        }

        let free = MAX_READS - self.count(Running::Read);
        let next = rollouts.into_iter().chain(std::iter::from_fn(|| others.pop()));
        let next: Vec<Owner> = next.take(free).cloned().collect();
        self.running.extend(next.iter().map(|owner| (owner.clone(), Running::Read)));
        next.into_iter().map(Step::Read).collect()
    }

    fn start_restarts(&mut self, requests: &[Request], now: Timestamp) -> Vec<Step> {
        // Until each outdated pod has reported once, rollouts of the previous leader may be unknown.
        let knows_rollouts = self.leading_since.plus(REPEAT_INTERVAL) <= now;
        let urgent_enough = requests.iter().filter(|request| knows_rollouts || request.expires.is_some());
        let due: Vec<&Request> = urgent_enough.filter(|request| self.due_workload(request, now).is_some()).collect();
        if due.is_empty() {
            self.vault_error = None;
        }

        let mut steps = Vec::new();
        for _ in 0..self.free_places(now) {
            let Some(next) = self.next_turn(&due) else { break };
            let is_retry = self.entries[&next.owner].failures > 0;
            self.running.insert(next.owner.clone(), if is_retry { Running::Retry } else { Running::FirstAttempt });
            self.note_start_time(&next.owner, &due);
            self.turns += 1;
            self.last_turns.insert(next.owner.namespace.clone(), self.turns);
            steps.push(Step::Restart(next.clone()));
        }

        steps
    }

    /// The restart replaces the pods that show it.
    fn note_start_time(&mut self, owner: &Owner, due: &[&Request]) {
        let own = due.iter().filter(|request| request.owner == *owner);
        let shortest = own.filter_map(|request| request.start_time).min();

        if let Some(entry) = self.entries.get_mut(owner) {
            entry.start_time = shortest.or(entry.start_time);
        }
    }

    fn free_places(&self, now: Timestamp) -> usize {
        let attempts = self.count(Running::FirstAttempt) + self.count(Running::Retry);
        let free = self.limits.in_flight.saturating_sub(self.in_flight(now) + attempts);
        match &self.vault_error {
            None => free,
            Some((_, at)) if attempts == 0 && at.plus(VAULT_PAUSE) <= now => free.min(1),
            Some(_) => 0,
        }
    }

    fn next_turn<'a>(&self, due: &[&'a Request]) -> Option<&'a Request> {
        let may_retry = self.count(Running::Retry) < MAX_RETRIES;
        let failures = |request: &Request| self.entries[&request.owner].failures;
        let idle = due.iter().copied().filter(|request| !self.running.contains_key(&request.owner));
        idle.filter(|request| may_retry || failures(request) == 0).min_by_key(|request| {
            let last_turn = self.last_turns.get(&request.owner.namespace);
            (last_turn, failures(request), request.expires.unwrap_or(Timestamp(u64::MAX)), request.since)
        })
    }

    fn count(&self, kind: Running) -> usize {
        self.running.values().filter(|other| **other == kind).count()
    }

    /// The workload to patch, if its last read allows the restart.
    pub fn due_workload(&self, request: &Request, now: Timestamp) -> Option<&Workload> {
        if now >= request.confirmed_until {
            return None;
        }

        let entry = self.entries.get(&request.owner)?;
        entry.workload().filter(|_| entry.is_due(request, self.limits.interval, now))
    }

    pub fn state(&self, request: &Request, now: Timestamp) -> RestartState {
        let Some(entry) = self.entries.get(&request.owner) else { return RestartState::Due };
        match (entry.state(request, self.limits.interval, now), &self.vault_error) {
            (RestartState::Due, Some((cause, _))) => RestartState::Blocked(Obstacle::VaultUnavailable(cause.clone())),
            (state, _) => state,
        }
    }

    pub fn on_vault_answered(&mut self, error: Option<Problem>, now: Timestamp) {
        self.vault_error = error.map(|error| (error, now));
    }

    pub fn on_read(&mut self, owner: &Owner, result: Result<Workload, Obstacle>, now: Timestamp) {
        self.entries.entry(owner.clone()).or_default().on_read(result, self.leading_since, now);
    }

    /// `workload`: the API server's answer to the patch.
    pub fn on_restarted(&mut self, workload: Workload, now: Timestamp) {
        self.entries.entry(workload.reference.clone()).or_default().on_restarted(workload, now);
    }

    /// `refusal`: `None` if the workload has changed since it was read.
    pub fn on_failed(&mut self, owner: &Owner, refusal: Option<Obstacle>, now: Timestamp) {
        self.entries.entry(owner.clone()).or_default().on_failed(refusal, now);
    }

    pub fn on_step_ended(&mut self, owner: &Owner) {
        self.running.remove(owner);
    }
}
