//! Decides which workloads the leader reads, and which one it restarts next.
//!
//! Namespaces take turns. Within a namespace, the credentials that expire first go first. So a pod that lies about its
//! expiry delays only its own namespace.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use wire::report::REPEAT_INTERVAL;

use super::{Obstacle, Owner, Request, RestartLimits, RestartState, STUCK_AFTER, Workload, decide};
use crate::fair_queue::FairQueue;
use crate::ids::Timestamp;

/// Between two reads of a rollout, and before another try after an error.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Between two reads of any other workload with an outdated pod. 500 of them cost 33 requests a second.
const READ_INTERVAL: Duration = Duration::from_secs(30);

/// In one round, apart from the rollouts. They run one after another, and must not delay a restart for long.
const MAX_READS: usize = 16;

/// A timestamp that is further ahead was set by hand, or by a wrong clock. It must not delay a restart.
const MAX_CLOCK_DIFFERENCE: Duration = Duration::from_secs(60);

pub struct Scheduler {
    limits: RestartLimits,
    leading_since: Timestamp,
    /// By the owner that pods name.
    reads: BTreeMap<Owner, Read>,
    /// By workload: those that this leader has started, or found running.
    rollouts: BTreeMap<Owner, Rollout>,
    /// For each namespace with requests, the number of its last turn.
    last_turns: BTreeMap<Arc<str>, u64>,
    turns: u64,
}

struct Read {
    result: Result<Workload, Obstacle>,
    at: Timestamp,
}

struct Rollout {
    started: Timestamp,
    is_finished: bool,
    read_at: Timestamp,
}

impl Rollout {
    fn has_place(&self, now: Timestamp) -> bool {
        !self.is_finished && now < self.started.plus(STUCK_AFTER)
    }
}

impl Scheduler {
    pub fn new(limits: RestartLimits, now: Timestamp) -> Self {
        Self {
            limits,
            leading_since: now,
            reads: BTreeMap::new(),
            rollouts: BTreeMap::new(),
            last_turns: BTreeMap::new(),
            turns: 0,
        }
    }

    pub fn in_flight(&self, now: Timestamp) -> usize {
        self.rollouts.values().filter(|rollout| rollout.has_place(now)).count()
    }

    /// Starts a round: forgets what no request needs, and returns what to read.
    pub fn due_reads(&mut self, requests: &[Request], now: Timestamp) -> Vec<Owner> {
        let owners: BTreeSet<&Owner> = requests.iter().map(|request| &request.owner).collect();
        let namespaces: BTreeSet<&str> = owners.iter().map(|owner| &*owner.namespace).collect();
        let remembered = self.limits.interval.max(STUCK_AFTER);
        self.reads.retain(|owner, _| owners.contains(owner));
        self.rollouts.retain(|_, rollout| now < rollout.started.plus(remembered));
        self.last_turns.retain(|namespace, _| namespaces.contains(&**namespace));

        let mut due: Vec<_> = owners.into_iter().filter(|owner| self.needs_read(owner, now)).collect();
        due.sort_by_key(|owner| self.reads.get(*owner).map(|read| read.at));
        let mut queue = FairQueue::default();
        for owner in due {
            queue.push(&owner.namespace, owner);
        }
        let is_due = |rollout: &Rollout| rollout.has_place(now) && rollout.read_at.plus(POLL_INTERVAL) <= now;
        let rollouts = self.rollouts.iter().filter(|(_, rollout)| is_due(rollout)).map(|(workload, _)| workload);
        rollouts.chain(std::iter::from_fn(|| queue.pop()).take(MAX_READS)).cloned().collect()
    }

    fn needs_read(&self, owner: &Owner, now: Timestamp) -> bool {
        let Some(read) = self.reads.get(owner) else { return true };
        let may_change_soon = match &read.result {
            Ok(workload) => self.is_within(workload, STUCK_AFTER, now) && !workload.is_rolled_out,
            Err(obstacle) => obstacle.is_transient(),
        };
        read.at.plus(if may_change_soon { POLL_INTERVAL } else { READ_INTERVAL }) <= now
    }

    /// Also for an attempt to restart it that has failed.
    pub fn on_read(&mut self, owner: &Owner, result: Result<Workload, Obstacle>, now: Timestamp) {
        match &result {
            Ok(workload) => self.follow_rollout(workload, now),
            Err(obstacle) => {
                if let Some(rollout) = self.rollouts.get_mut(owner) {
                    rollout.is_finished |= *obstacle == Obstacle::OwnerGone;
                    rollout.read_at = now;
                }
            }
        }
        self.reads.insert(owner.clone(), Read { result, at: now });
    }

    fn follow_rollout(&mut self, workload: &Workload, now: Timestamp) {
        if let Some(rollout) = self.rollouts.get_mut(&workload.reference) {
            rollout.is_finished |= workload.is_rolled_out;
            rollout.read_at = now;
            return;
        }
        // One of the previous leader. Later timestamps take no place: a namespace could take all places with them.
        if let Some(started) = workload.restart_time.filter(|time| *time <= self.leading_since) {
            let rollout = Rollout { started, is_finished: workload.is_rolled_out, read_at: now };
            self.rollouts.insert(workload.reference.clone(), rollout);
        }
    }

    /// `workload`: the API server's answer to the patch.
    pub fn on_restarted(&mut self, owner: &Owner, workload: Workload, now: Timestamp) {
        self.rollouts.insert(workload.reference.clone(), Rollout { started: now, is_finished: false, read_at: now });
        self.reads.insert(owner.clone(), Read { result: Ok(workload), at: now });
    }

    /// Takes the turn of the request that comes next, if a place is free. Its workload must then be read again.
    pub fn take_turn<'a>(&mut self, requests: &'a [Request], now: Timestamp) -> Option<&'a Request> {
        if self.in_flight(now) >= self.limits.in_flight {
            return None;
        }
        // Until each outdated pod has reported once, rollouts of the previous leader may be unknown.
        let knows_rollouts = self.leading_since.plus(REPEAT_INTERVAL) <= now;
        let due = requests.iter().filter(|request| knows_rollouts || request.expires.is_some());
        let next = due.filter(|request| self.state(request, now) == RestartState::Due).min_by_key(|request| {
            let last_turn = self.last_turns.get(&request.owner.namespace);
            (last_turn, request.expires.unwrap_or(Timestamp(u64::MAX)), request.since)
        })?;
        self.turns += 1;
        self.last_turns.insert(next.owner.namespace.clone(), self.turns);
        Some(next)
    }

    /// The workload to patch, if its last read allows the restart.
    pub fn due_workload(&self, request: &Request, now: Timestamp) -> Option<&Workload> {
        let workload = self.reads.get(&request.owner)?.result.as_ref().ok()?;
        (self.state(request, now) == RestartState::Due).then_some(workload)
    }

    pub fn state(&self, request: &Request, now: Timestamp) -> RestartState {
        match self.reads.get(&request.owner).map(|read| &read.result) {
            None => RestartState::Due,
            Some(Err(obstacle)) => RestartState::Blocked(obstacle.clone()),
            Some(Ok(workload)) => {
                decide(request, workload, self.last_restart(workload, now), self.limits.interval, now)
            }
        }
    }

    /// The memory counts too, because `kubectl rollout undo` brings an older timestamp back.
    fn last_restart(&self, workload: &Workload, now: Timestamp) -> Option<Timestamp> {
        let of_template = workload.restart_time.filter(|time| *time <= now.plus(MAX_CLOCK_DIFFERENCE));
        of_template.max(self.rollouts.get(&workload.reference).map(|rollout| rollout.started))
    }

    fn is_within(&self, workload: &Workload, time: Duration, now: Timestamp) -> bool {
        self.last_restart(workload, now).is_some_and(|at| now < at.plus(time))
    }
}
