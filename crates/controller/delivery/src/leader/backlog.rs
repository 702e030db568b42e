//! The work that the leader has yet to start, and when it is due.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::time::Instant;

use crate::scheduler::queue::Queue;
use crate::scheduler::waiting_calls::{Caller, TurnRequest, WaitingCalls};
use crate::scheduler::{Capacity, Scheduler, Task, Waiter};
use crate::worker::job::UnsettledToken;
use domain::ids::{InstanceKey, PodUid};
use domain::limits::{Limit, Limits};
use domain::pod::StartOutcome;

/// A shorter delay is not worth an Event: each is a write to etcd while many pods start.
const LONG_DELAY: Duration = Duration::from_secs(5);

/// An instance whose attempts must be settled in the ledger.
pub(super) struct EndedInstance {
    pub(super) key: InstanceKey,
    pub(super) outcome: StartOutcome,
    pub(super) tokens: Vec<UnsettledToken>,
}

pub(super) struct Backlog {
    scheduler: Scheduler<Waiter>,
    calls: WaitingCalls,
    /// Pods to read by name. Separate from `scheduler`, so that thousands of reads do not delay deliveries.
    reads: Queue<PodUid>,
    /// Pods that a limit delays, and since when.
    delays: VecDeque<(PodUid, Instant)>,
    /// Taken in each round of the event loop.
    ended: Vec<EndedInstance>,
}

impl Backlog {
    pub(super) fn new(limits: &Limits) -> Self {
        Self {
            scheduler: Scheduler::new(limits, Instant::now()),
            calls: WaitingCalls::default(),
            reads: Queue::default(),
            delays: VecDeque::new(),
            ended: Vec::new(),
        }
    }

    /// When the event loop must look here again. `next_read`: when a worker can read a pod, if one is free.
    pub(super) fn next_due(&mut self, capacity: Capacity, next_read: Option<Instant>) -> Option<Instant> {
        let turn = self.scheduler.next_due(Instant::now(), capacity);
        let read = self.reads.next_due().zip(next_read).map(|(due, free)| due.max(free));
        let delay = self.delays.front().map(|(_, since)| *since + LONG_DELAY);
        [turn, read, delay, self.calls.next_due()].into_iter().flatten().min()
    }

    /// Replaces what was scheduled for the pod's init container.
    pub(super) fn schedule(&mut self, uid: &PodUid, task: Task, at: Instant) {
        self.scheduler.put(Waiter::Push(uid.clone()), task, at);
    }

    pub(super) fn unschedule(&mut self, uid: &PodUid) {
        self.scheduler.remove(&Waiter::Push(uid.clone()));
    }

    pub(super) fn scheduled_at(&self, uid: &PodUid) -> Option<Instant> {
        self.scheduler.due(&Waiter::Push(uid.clone()))
    }

    /// Takes the next turn. If it is that of a call, [`Self::next_call`] has the caller.
    pub(super) fn next(&mut self, now: Instant, capacity: Capacity) -> Option<(Waiter, Task)> {
        let (waiter, task) = self.scheduler.next(now, capacity)?;
        if let Waiter::Call(uid) = &waiter {
            self.calls.give_turn(uid);
        }
        Some((waiter, task))
    }

    /// Returns the tokens of a turn that sent no request to Vault.
    pub(super) fn refund(&mut self, task: &Task) {
        self.scheduler.refund(task);
    }

    /// The number of pods that are due and wait for their turn.
    pub(super) fn queued(&self) -> usize {
        self.scheduler.backlog(Instant::now())
    }

    pub(super) fn add_call(&mut self, request: TurnRequest) {
        self.calls.enter(request, &mut self.scheduler);
    }

    pub(super) fn next_call(&mut self) -> Option<(Task, Caller)> {
        self.calls.pop_ready()
    }

    pub(super) fn expire_calls(&mut self) {
        self.calls.expire(&mut self.scheduler);
    }

    pub(super) fn take_limited(&mut self) -> Vec<(Waiter, Limit)> {
        self.scheduler.take_limited()
    }

    pub(super) fn call_delayed(&mut self, uid: &PodUid, limit: Limit) {
        self.calls.delayed(uid, limit);
    }

    pub(super) fn add_delay(&mut self, uid: &PodUid, since: Instant) {
        self.delays.push_back((uid.clone(), since));
    }

    /// The delay may be over by now.
    pub(super) fn next_long_delay(&mut self) -> Option<(PodUid, Instant)> {
        self.delays.pop_front_if(|(_, since)| since.elapsed() >= LONG_DELAY)
    }

    pub(super) fn add_read(&mut self, uid: &PodUid, after: Duration) {
        self.reads.put(uid.clone(), Instant::now() + after);
    }

    pub(super) fn cancel_read(&mut self, uid: &PodUid) {
        self.reads.remove(uid);
    }

    pub(super) fn next_read(&mut self) -> Option<PodUid> {
        self.reads.pop(Instant::now())
    }

    pub(super) fn add_ended(&mut self, key: InstanceKey, outcome: StartOutcome, tokens: Vec<UnsettledToken>) {
        self.ended.push(EndedInstance { key, outcome, tokens });
    }

    pub(super) fn take_ended(&mut self) -> impl Iterator<Item = EndedInstance> {
        self.ended.drain(..)
    }
}
