//! Decides which pod is served next. A pod waits until it is due, until its namespace, its role and Vault have a
//! token, and until a worker is free. Each step is fair between namespaces.
//!
//! A waiting pod costs a few hundred bytes, but no worker and no claim. The caller bounds their number and asks when
//! to call again: there is no timer here.
//!
//! A pod takes the tokens of its namespace and role first, and Vault's when its turn comes. If the attempt sends no
//! request to Vault, [`Scheduler::refund`] returns all of them.

pub(crate) mod queue;
mod rate_limiter;
#[cfg(test)]
mod tests;
pub(crate) mod waiting_calls;

use std::collections::{HashMap, VecDeque};
use std::hash::Hash;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use self::queue::Queue;
use self::rate_limiter::RateLimiters;
use domain::fair_queue::{EntryId, FairQueue};
use domain::ids::{PodUid, RoleName};
use domain::limits::{Bucket, Limit, Limits};

/// A pod can wait for a push and for its own call at the same time.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Waiter {
    Push(PodUid),
    Call(PodUid),
}

/// What a pod is scheduled for, and whose tokens that takes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Task {
    pub(crate) namespace: Arc<str>,
    /// The role to request from Vault. `None`: only check whether the init container still runs, which takes no
    /// token.
    pub(crate) role: Option<RoleName>,
}

/// Which work can start now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Capacity {
    Free,
    /// `limits.inFlight` deliveries are under way. Checks can still start.
    InFlight,
    /// All workers are busy before their push. This is not reported as a limit, because it passes as fast as they
    /// work.
    Busy,
}

#[derive(Clone, Copy, Debug)]
enum Position {
    Timer,
    Namespace(EntryId),
    Role(EntryId),
    Ready(EntryId),
    Check(EntryId),
}

struct Entry {
    task: Task,
    position: Position,
}

/// `K` identifies what waits.
pub(crate) struct Scheduler<K> {
    epoch: Instant,
    entries: HashMap<K, Entry>,
    timers: Queue<K>,
    namespaces: RateLimiters<Arc<str>, K>,
    roles: RateLimiters<RoleName, K>,
    vault: Bucket,
    /// Deliveries that wait for a worker and for Vault's bucket.
    ready: FairQueue<Arc<str>, K>,
    checks: FairQueue<Arc<str>, K>,
    /// Pods that entered `ready` since a limit last delayed its pods, in order. Entries of removed pods are
    /// dropped later.
    newly_ready: VecDeque<(K, EntryId)>,
    /// Pods that a limit delayed since the last [`Scheduler::take_limited`].
    limited: Vec<(K, Limit)>,
}

impl<K: Clone + Eq + Hash> Scheduler<K> {
    pub(crate) fn new(limits: &Limits, now: Instant) -> Self {
        Self {
            epoch: now,
            entries: HashMap::new(),
            timers: Queue::default(),
            namespaces: RateLimiters::new(limits.namespace),
            roles: RateLimiters::new(limits.role),
            vault: Bucket::new(limits.vault, 0),
            ready: FairQueue::default(),
            checks: FairQueue::default(),
            newly_ready: VecDeque::new(),
            limited: Vec::new(),
        }
    }

    /// Schedules the pod for `task` at `at`, and replaces any earlier schedule.
    pub(crate) fn put(&mut self, key: K, task: Task, at: Instant) {
        self.remove(&key);
        self.timers.put(key.clone(), at);
        self.entries.insert(key, Entry { task, position: Position::Timer });
    }

    /// Removes the pod and refunds its tokens.
    pub(crate) fn remove(&mut self, key: &K) {
        let Some(Entry { task: Task { namespace, role }, position }) = self.entries.remove(key) else { return };
        match position {
            Position::Timer => self.timers.remove(key),
            Position::Namespace(place) => self.namespaces.remove(&namespace, &namespace, place),
            Position::Check(place) => drop(self.checks.remove(&namespace, place)),
            Position::Role(place) => {
                if let Some(role) = &role {
                    self.roles.remove(role, &namespace, place);
                }
                self.namespaces.refund(&namespace);
            }
            Position::Ready(place) => {
                self.ready.remove(&namespace, place);
                self.refund_namespace_and_role(&namespace, role.as_ref());
            }
        }
    }

    /// Removes and returns the next pod, if there is capacity for it.
    pub(crate) fn next(&mut self, now: Instant, capacity: Capacity) -> Option<(K, Task)> {
        self.admit(now);
        while self.newly_ready.front().is_some_and(|(key, place)| !self.is_ready(key, *place)) {
            self.newly_ready.pop_front();
        }

        if capacity == Capacity::Busy {
            return None;
        }
        if let Some(key) = self.checks.pop() {
            return self.entries.remove(&key).map(|entry| (key, entry.task));
        }

        if self.ready.is_empty() {
            return None;
        }
        if capacity == Capacity::InFlight {
            self.all_wait_for(Limit::InFlight);
            return None;
        }

        if self.vault.take(self.millis(now)).is_err() {
            self.all_wait_for(Limit::Vault);
            return None;
        }

        let key = self.ready.pop()?;
        self.entries.remove(&key).map(|entry| (key, entry.task))
    }

    /// Returns the tokens of a delivery that sent no request to Vault.
    pub(crate) fn refund(&mut self, task: &Task) {
        if task.role.is_some() {
            self.vault.refund();
            self.refund_namespace_and_role(&task.namespace, task.role.as_ref());
        }
    }

    /// When to call [`Scheduler::next`] again. May be in the past.
    pub(crate) fn next_due(&mut self, now: Instant, capacity: Capacity) -> Option<Instant> {
        let millis = self.millis(now);
        let vault = (capacity == Capacity::Free && !self.ready.is_empty())
            .then(|| millis + self.vault.wait(millis).unwrap_or(0));
        let counted = [self.namespaces.next_due(), self.roles.next_due(), vault].into_iter().flatten().min();
        let counted = counted.map(|at| self.epoch + Duration::from_millis(at));
        self.timers.next_due().into_iter().chain(counted).min()
    }

    /// In the past if the pod waits only for its turn.
    pub(crate) fn due(&self, key: &K) -> Option<Instant> {
        match self.entries.get(key)?.position {
            Position::Timer => self.timers.due(key),
            _ => Some(self.epoch),
        }
    }

    /// The pods that a limit delayed since the last call, once for each time they were scheduled.
    pub(crate) fn take_limited(&mut self) -> Vec<(K, Limit)> {
        std::mem::take(&mut self.limited)
    }

    /// The number of pods that are due at `now` and wait for their turn.
    pub(crate) fn backlog(&self, now: Instant) -> usize {
        self.entries.len() - self.timers.len() + self.timers.backlog(now)
    }

    /// Moves on all pods that are due and whose bucket has a token.
    fn admit(&mut self, now: Instant) {
        let millis = self.millis(now);
        while let Some(key) = self.namespaces.released(millis) {
            self.ask_role(key, millis);
        }

        while let Some(key) = self.roles.released(millis) {
            self.make_ready(key);
        }

        while let Some(key) = self.timers.pop(now) {
            let Some(entry) = self.entries.get_mut(&key) else { continue };
            let namespace = &entry.task.namespace;
            if entry.task.role.is_none() {
                entry.position = Position::Check(self.checks.push(namespace, key));
                continue;
            }

            match self.namespaces.enter(namespace, namespace, &key, millis) {
                None => self.ask_role(key, millis),
                Some(place) => {
                    entry.position = Position::Namespace(place);
                    self.limited.push((key, Limit::Namespace));
                }
            }
        }
    }

    fn ask_role(&mut self, key: K, millis: u64) {
        let Some(entry) = self.entries.get_mut(&key) else { return };
        let Task { namespace, role: Some(role) } = &entry.task else { return };
        match self.roles.enter(role, namespace, &key, millis) {
            None => self.make_ready(key),
            Some(place) => {
                entry.position = Position::Role(place);
                self.limited.push((key, Limit::Role));
            }
        }
    }

    fn make_ready(&mut self, key: K) {
        let Some(entry) = self.entries.get_mut(&key) else { return };
        let place = self.ready.push(&entry.task.namespace, key.clone());
        entry.position = Position::Ready(place);
        self.newly_ready.push_back((key, place));
    }

    fn all_wait_for(&mut self, limit: Limit) {
        for (key, place) in std::mem::take(&mut self.newly_ready) {
            if self.is_ready(&key, place) {
                self.limited.push((key, limit));
            }
        }
    }

    fn is_ready(&self, key: &K, place: EntryId) -> bool {
        self.entries.get(key).is_some_and(|entry| matches!(entry.position, Position::Ready(at) if at == place))
    }

    fn refund_namespace_and_role(&mut self, namespace: &Arc<str>, role: Option<&RoleName>) {
        self.namespaces.refund(namespace);
        if let Some(role) = role {
            self.roles.refund(role);
        }
    }

    fn millis(&self, now: Instant) -> u64 {
        u64::try_from(now.saturating_duration_since(self.epoch).as_millis()).unwrap_or(u64::MAX)
    }
}
