//! Calls that wait for their turn in the scheduler, which they share with pushes.
//!
//! A caller waits on its connection only briefly, but its place outlasts the refusal. Otherwise it would start at the
//! end of the queue each time, and a long queue of pushes would let its token expire.

use std::collections::HashMap;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::Instant;

use super::queue::Queue;
use super::{Scheduler, Task, Waiter};
use crate::context::{Context, WorkerSlot};
use domain::call::CallError;
use domain::ids::PodUid;
use domain::limits::Limit;

/// A caller that waits occupies one of the port's connections.
const WAIT_LIMIT: Duration = Duration::from_secs(2);

/// After a refusal. A pod calls again within 66 s.
const KEEP_PLACE: Duration = Duration::from_secs(90);

/// Each is a pod with a valid token and a binding, and costs a few hundred bytes.
const MAX_PLACES: usize = 20_000;

pub(crate) type Caller = oneshot::Sender<Result<Turn, CallError>>;

pub(crate) struct TurnRequest {
    pub(crate) pod: PodUid,
    pub(crate) task: Task,
    pub(crate) reply: Caller,
}

/// Allows one attempt. If it is dropped, the scheduler gets its tokens back.
pub(crate) struct Turn {
    pub(crate) before_push: WorkerSlot,
    pub(crate) in_flight: WorkerSlot,
    /// Ends the call, and says whether it sent a request to Vault.
    pub(crate) asked: oneshot::Sender<bool>,
}

impl Turn {
    pub(crate) fn new(ctx: &Context) -> (Self, oneshot::Receiver<bool>) {
        let (asked, ended) = oneshot::channel();
        (Self { before_push: ctx.before_push.acquire(), in_flight: ctx.in_flight.acquire(), asked }, ended)
    }
}

struct Place {
    task: Task,
    /// `None` between two calls.
    caller: Option<Caller>,
    /// It has left the scheduler with its tokens.
    has_turn: bool,
    limit: Option<Limit>,
}

#[derive(Default)]
pub(crate) struct WaitingCalls {
    places: HashMap<PodUid, Place>,
    /// When to refuse the caller, or to give up a place without one.
    deadlines: Queue<PodUid>,
    /// Callers that have their turn, and need only a worker.
    ready: Queue<PodUid>,
}

impl WaitingCalls {
    pub(crate) fn enter(&mut self, TurnRequest { pod, task, reply }: TurnRequest, scheduler: &mut Scheduler<Waiter>) {
        let now = Instant::now();

        // The pod's annotation names another AppRole now.
        if self.places.get(&pod).is_some_and(|place| place.task != task) {
            self.give_up(&pod, scheduler);
        }
        if self.places.len() >= MAX_PLACES && !self.places.contains_key(&pod) {
            let _ = reply.send(Err(CallError::Limited(None)));
            return;
        }

        let place = self.places.entry(pod.clone()).or_insert_with(|| {
            scheduler.put(Waiter::Call(pod.clone()), task.clone(), now);
            Place { task, caller: None, has_turn: false, limit: None }
        });
        place.caller = Some(reply);

        if place.has_turn {
            self.ready.put(pod.clone(), now);
        }

        self.deadlines.put(pod, now + WAIT_LIMIT);
    }

    pub(crate) fn delayed(&mut self, pod: &PodUid, limit: Limit) {
        if let Some(place) = self.places.get_mut(pod) {
            place.limit = Some(limit);
        }
    }

    /// The scheduler has chosen this pod. Without a caller, the turn is kept for its next call.
    pub(crate) fn give_turn(&mut self, pod: &PodUid) {
        let Some(place) = self.places.get_mut(pod) else { return };
        place.has_turn = true;
        place.limit = None;
        if place.caller.as_ref().is_some_and(|caller| !caller.is_closed()) {
            self.ready.put(pod.clone(), Instant::now());
        }
    }

    /// Removes the next caller that has its turn.
    pub(crate) fn pop_ready(&mut self) -> Option<(Task, Caller)> {
        let pod = self.ready.pop(Instant::now())?;
        self.deadlines.remove(&pod);
        let Place { task, caller, .. } = self.places.remove(&pod)?;
        Some((task, caller?))
    }

    /// Refuses the callers that have waited long enough, and gives up the places of those that did not come back.
    pub(crate) fn expire(&mut self, scheduler: &mut Scheduler<Waiter>) {
        let now = Instant::now();
        while let Some(pod) = self.deadlines.pop(now) {
            let Some(place) = self.places.get_mut(&pod) else { continue };
            match place.caller.take() {
                Some(caller) => {
                    // The caller may be gone.
                    let _ = caller.send(Err(CallError::Limited(place.limit)));
                    self.ready.remove(&pod);
                    self.deadlines.put(pod, now + KEEP_PLACE);
                }
                None => self.give_up(&pod, scheduler),
            }
        }
    }

    pub(crate) fn next_due(&self) -> Option<Instant> {
        self.deadlines.next_due()
    }

    fn give_up(&mut self, pod: &PodUid, scheduler: &mut Scheduler<Waiter>) {
        self.ready.remove(pod);
        match self.places.remove(pod) {
            Some(place) if place.has_turn => scheduler.refund(&place.task),
            _ => scheduler.remove(&Waiter::Call(pod.clone())),
        }
    }
}
