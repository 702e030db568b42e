//! The queue of workloads: which ones the leader reads, and which ones it restarts next.
//!
//! Each workload that is due is restarted at once. Only `restarts.inFlight` makes one wait for the rollout of another.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use wire::report::REPEAT_INTERVAL;

use super::entry::{Entry, RestartState};
use super::obstacle::Obstacle;
use super::workload::{Owner, Request, Workload};
use crate::ids::Timestamp;
use crate::problem::Problem;

/// The steps that are under way. Each has one request to the API server at a time.
const MAX_STEPS: usize = 128;

/// The requests of one namespace may hang, because of a webhook.
const MAX_STEPS_PER_NAMESPACE: usize = 32;

/// The attempts of one namespace for workloads whose last one has failed. They must leave room for its other workloads.
const MAX_RETRIES_PER_NAMESPACE: usize = 2;

/// A restart does not read an object again that was read within this time.
const FRESH: Duration = Duration::from_secs(2);

/// While Vault is unavailable, one attempt in this time asks it for all workloads.
const VAULT_PAUSE: Duration = Duration::from_secs(2);

/// The section `restarts` of the configuration.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RestartLimits {
    /// `restarts.inFlight`: rollouts at the same time. Each has one of that many places.
    pub in_flight: Option<usize>,
    /// `restarts.interval`: the least time between two restarts of one workload. Without it, a few may come at once.
    pub interval: Option<Duration>,
    /// `restarts.rollouts`: the controller may restart the Rollouts of Argo.
    pub allows_rollouts: bool,
}

impl RestartLimits {
    /// While a workload waits for a place, the leader reads each rollout every two seconds.
    pub const MAX_IN_FLIGHT: usize = 100;
}

/// A workload has one step at a time, until [`Scheduler::on_step_ended`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    Read(Owner),
    /// Ask Vault, read what is not fresh, and patch what [`Scheduler::due_workload`] returns.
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
    /// Why Vault was unavailable, and when.
    vault_error: Option<(Problem, Timestamp)>,
}

impl Scheduler {
    pub fn new(limits: RestartLimits, now: Timestamp) -> Self {
        Self { limits, leading_since: now, entries: BTreeMap::new(), running: BTreeMap::new(), vault_error: None }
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
        self.update_entries(requests, now);

        let mut due = Vec::from_iter(requests.iter().filter(|request| self.due_workload(request, now).is_some()));
        due.sort_by_key(|request| (self.entries[&request.owner].failures, request.since));
        if due.is_empty() {
            self.vault_error = None;
        }

        let mut steps = Vec::new();
        let mut free_places = self.free_places(now);
        let mut waits_for_place = false;
        for request in due {
            let entry = &self.entries[&request.owner];
            let kind = if entry.failures > 0 { Running::Retry } else { Running::FirstAttempt };
            // A correction takes over the place of the rollout that it corrects.
            let places = usize::from(!entry.has_place(now));

            if free_places < places {
                waits_for_place = true;
            } else if self.may_ask_vault(now) && self.start(&request.owner, kind) {
                free_places -= places;
                steps.push(Step::Restart(request.clone()));
            }
        }

        let of_pods = requests.iter().filter(|request| self.entries[&request.owner].needs_read_for(request, now));
        let of_places = self.entries.iter().filter(|(_, entry)| waits_for_place && entry.may_have_freed_place(now));
        let mut unread =
            Vec::from_iter(of_pods.map(|one| &one.owner).chain(of_places.map(|(owner, _)| owner)).cloned());
        unread.sort_by_cached_key(|owner| self.entries[owner].read_at);

        steps.extend(unread.into_iter().filter(|owner| self.start(owner, Running::Read)).map(Step::Read));
        steps
    }

    fn update_entries(&mut self, requests: &[Request], now: Timestamp) {
        let owners = BTreeSet::from_iter(requests.iter().map(|request| &request.owner));
        self.entries.retain(|owner, entry| {
            let holds_up_others = self.limits.in_flight.is_some() && entry.has_place(now);

            owners.contains(owner)
                || holds_up_others
                || self.running.contains_key(owner)
                || entry.keep_only_restarts(self.limits.interval, now)
        });

        // The shortest time comes last, and stays after a restart has replaced the pods that show it.
        let mut requests = Vec::from_iter(requests);
        requests.sort_by_key(|request| std::cmp::Reverse(request.start_time));
        for request in requests {
            let entry = self.entries.entry(request.owner.clone()).or_default();
            entry.start_time = request.start_time.or(entry.start_time);
        }
    }

    /// Returns whether the limits allow the step.
    fn start(&mut self, owner: &Owner, kind: Running) -> bool {
        if self.running.len() >= MAX_STEPS || self.running.contains_key(owner) {
            return false;
        }

        let neighbours = || self.running.iter().filter(|(other, _)| other.namespace == owner.namespace);
        let retries = || neighbours().filter(|(_, other)| **other == Running::Retry).count();
        let has_room = neighbours().count() < MAX_STEPS_PER_NAMESPACE
            && (kind != Running::Retry || retries() < MAX_RETRIES_PER_NAMESPACE);

        has_room && self.running.insert(owner.clone(), kind).is_none()
    }

    fn free_places(&self, now: Timestamp) -> usize {
        match self.limits.in_flight {
            None => usize::MAX,
            // Until each outdated pod has reported once, rollouts of the previous leader may be unknown.
            Some(_) if now < self.leading_since.plus(REPEAT_INTERVAL) => 0,
            Some(limit) => limit.saturating_sub(self.in_flight(now) + self.attempts()),
        }
    }

    fn may_ask_vault(&self, now: Timestamp) -> bool {
        self.vault_error.as_ref().is_none_or(|(_, at)| at.plus(VAULT_PAUSE) <= now && self.attempts() == 0)
    }

    fn attempts(&self) -> usize {
        self.running.values().filter(|kind| **kind != Running::Read).count()
    }

    /// Whether the workload and the pod were both read so recently that a restart need not read them again.
    pub fn is_fresh(&self, request: &Request, now: Timestamp) -> bool {
        let Some(entry) = self.entries.get(&request.owner) else { return false };

        // A rollout that has ended since the read of the pod may have replaced it.
        entry.rolled_out_at < request.read_at
            && entry.read_at.is_some_and(|at| now < at.min(request.read_at).plus(FRESH))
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
