//! Gives cases a place on the instances of a pool, in the order of their tickets.

use parking_lot::{Condvar, Mutex};

use super::Access;

pub(super) struct Queue {
    cases_each: usize,
    state: Mutex<State>,
    changed: Condvar,
}

struct State {
    issued: usize,
    admitted: usize,
    /// For each instance, how many more cases it can take.
    free: Vec<usize>,
}

pub(super) struct Ticket<'a> {
    queue: &'a Queue,
    number: usize,
    size: usize,
}

/// The next case can have it once it is dropped, also after a panic.
pub(super) struct Place<'a> {
    ticket: Ticket<'a>,
    pub(super) instance: usize,
}

impl Queue {
    pub(super) fn new(instances: usize, cases_each: usize) -> Self {
        let state = State { issued: 0, admitted: 0, free: vec![cases_each; instances] };
        Self { cases_each, state: Mutex::new(state), changed: Condvar::new() }
    }

    /// The caller must wait with it, or all later tickets wait forever.
    pub(super) fn ticket(&self, access: Access) -> Ticket<'_> {
        let mut state = self.state.lock();
        state.issued += 1;
        let size = if access == Access::Exclusive { self.cases_each } else { 1 };
        Ticket { queue: self, number: state.issued - 1, size }
    }
}

impl<'a> Ticket<'a> {
    /// Takes the first instance with room, so that few cases start few servers.
    pub(super) fn wait(self) -> Place<'a> {
        let mut state = self.queue.state.lock();
        loop {
            if let Some(instance) = self.instance_in(&state) {
                state.admitted += 1;
                state.free[instance] -= self.size;
                self.queue.changed.notify_all();
                return Place { ticket: self, instance };
            }

            self.queue.changed.wait(&mut state);
        }
    }

    fn instance_in(&self, state: &State) -> Option<usize> {
        state.free.iter().position(|free| *free >= self.size).filter(|_| state.admitted == self.number)
    }
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        let Ticket { queue, size, .. } = self.ticket;
        queue.state.lock().free[self.instance] += size;
        queue.changed.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_exclusive_case_waits_for_an_empty_instance() {
        let queue = Queue::new(2, 2);
        let [first, second, third] = [(); 3].map(|()| queue.ticket(Access::Shared).wait());
        assert_eq!([first.instance, second.instance, third.instance], [0, 0, 1]);

        let (exclusive, later) = (queue.ticket(Access::Exclusive), queue.ticket(Access::Shared));
        let next = || [&exclusive, &later].map(|ticket| ticket.instance_in(&queue.state.lock()));
        drop(first);
        // There is room for the later case, but it is not its turn.
        assert_eq!(next(), [None, None]);

        drop(third);
        assert_eq!(next(), [Some(1), None]);

        let (_exclusive, later) = (exclusive.wait(), later.wait());
        assert_eq!((later.instance, queue.state.lock().free.clone()), (0, vec![0, 0]));
    }
}
