//! Limits the bytes of several responses together, while they arrive on their connections.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The bytes that are not reserved.
pub(crate) struct Budget(Arc<AtomicUsize>);

/// The bytes of one response. They return to the budget when this is dropped. The default has no limit.
#[derive(Default)]
pub(crate) struct Reservation {
    free: Option<Arc<AtomicUsize>>,
    bytes: usize,
    /// The response did not fit, and was cut off.
    pub(crate) is_refused: bool,
}

impl Budget {
    pub(crate) fn new(bytes: usize) -> Self {
        Self(Arc::new(AtomicUsize::new(bytes)))
    }

    pub(crate) fn reservation(&self) -> Reservation {
        Reservation { free: Some(Arc::clone(&self.0)), bytes: 0, is_refused: false }
    }
}

impl Reservation {
    /// Returns whether the budget has room for the new size.
    pub(super) fn resize(&mut self, bytes: usize) -> bool {
        let Some(free) = &self.free else { return true };
        let resized = |free: usize| (free + self.bytes).checked_sub(bytes);
        if free.try_update(Ordering::Relaxed, Ordering::Relaxed, resized).is_err() {
            self.is_refused = true;
            return false;
        }

        self.bytes = bytes;
        true
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.resize(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn responses_share_the_budget_until_they_are_dropped() {
        let budget = Budget::new(10);
        let (mut first, mut second) = (budget.reservation(), budget.reservation());
        assert!(first.resize(3) && first.resize(6) && second.resize(4));
        assert!(!second.resize(5) && second.is_refused && !first.is_refused);

        drop(second);
        assert!(first.resize(10) && !first.resize(11));
    }
}
