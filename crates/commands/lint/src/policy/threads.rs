//! Runs the parser and the evaluator of CEL on all cores.

use std::num::NonZero;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

/// Both are recursive. Their depth depends on the policies, and not on a pod's size. A debug build needs the most.
const STACK_BYTES: usize = 128 << 20;

/// A release has few templates, and more threads would only wait for each other.
const THREADS_MAX: usize = 8;

/// Returns the results in the order of `items`, or `None` if a thread has failed.
pub(crate) fn map<T: Sync, R: Send>(items: &[T], work: impl Fn(&T) -> R + Sync) -> Option<Vec<R>> {
    let next = AtomicUsize::new(0);
    let take_items = || {
        let indexes = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
        Vec::from_iter(indexes.map_while(|index| Some((index, work(items.get(index)?)))))
    };

    let count = thread::available_parallelism().map_or(1, NonZero::get).min(THREADS_MAX).min(items.len());
    let parts: Option<Vec<_>> = thread::scope(|scope| {
        let start = |_| thread::Builder::new().stack_size(STACK_BYTES).spawn_scoped(scope, take_items);
        let started = Vec::from_iter((0..count).map(start));

        // All must be joined, or the panic of one would go on in this thread.
        let results = Vec::from_iter(started.into_iter().map(|thread| thread.ok()?.join().ok()));
        results.into_iter().collect()
    });

    let mut results = Vec::from_iter(parts?.into_iter().flatten());
    results.sort_by_key(|(index, _)| *index);
    Some(results.into_iter().map(|(_, result)| result).collect())
}
