//! Token buckets by name, each with a queue that is fair between namespaces.
//!
//! Full buckets without waiting pods are dropped, because a pod's author can invent any number of names.

use std::collections::{BTreeSet, HashMap};
use std::hash::Hash;
use std::sync::Arc;

use domain::fair_queue::{EntryId, FairQueue};
use domain::limits::{Bucket, Rate};

/// Full buckets are dropped at this size, which is about 0.5 MiB.
pub(super) const PRUNE_AT: usize = 2_048;

pub(super) struct RateLimiters<N, K> {
    rate: Rate,
    by_name: HashMap<N, RateLimiter<K>>,
    /// The millisecond at which a bucket with waiting pods gets its next token.
    wake_times: BTreeSet<(u64, N)>,
    prune_at: usize,
}

struct RateLimiter<K> {
    bucket: Bucket,
    queue: FairQueue<Arc<str>, K>,
    /// The key in `wake_times` while pods wait.
    wake: Option<u64>,
}

impl<N: Clone + Eq + Hash + Ord, K: Clone> RateLimiters<N, K> {
    pub(super) fn new(rate: Rate) -> Self {
        Self { rate, by_name: HashMap::new(), wake_times: BTreeSet::new(), prune_at: PRUNE_AT }
    }

    /// Takes a token of `name`. If there is none, or if other pods wait already, the pod is queued and its place
    /// returned.
    pub(super) fn enter(&mut self, name: &N, namespace: &Arc<str>, key: &K, now: u64) -> Option<EntryId> {
        if self.by_name.len() >= self.prune_at {
            self.by_name.retain(|_, limiter| limiter.wake.is_some() || !limiter.bucket.is_full(now));
            // Keeps the cost of pruning constant for each new name.
            self.prune_at = PRUNE_AT.max(2 * self.by_name.len());
        }

        if !self.by_name.contains_key(name) {
            let limiter = RateLimiter { bucket: Bucket::new(self.rate, now), queue: FairQueue::default(), wake: None };
            self.by_name.insert(name.clone(), limiter);
        }

        let limiter = self.by_name.get_mut(name)?;
        if limiter.wake.is_none() {
            let Err(wait) = limiter.bucket.take(now) else { return None };
            limiter.wake = Some(now + wait);
            self.wake_times.insert((now + wait, name.clone()));
        }

        Some(limiter.queue.push(namespace, key.clone()))
    }

    /// Removes the next pod whose token is available at `now`.
    pub(super) fn released(&mut self, now: u64) -> Option<K> {
        while self.next_due().is_some_and(|at| at <= now) {
            let (_, name) = self.wake_times.pop_first()?;
            let limiter = self.by_name.get_mut(&name)?;
            limiter.wake = None;
            let released = limiter.bucket.take(now).ok().and_then(|()| limiter.queue.pop());

            if !limiter.queue.is_empty() {
                let at = now + limiter.bucket.wait(now).unwrap_or(0);
                limiter.wake = Some(at);
                self.wake_times.insert((at, name));
            }

            if released.is_some() {
                return released;
            }
        }

        None
    }

    pub(super) fn remove(&mut self, name: &N, namespace: &Arc<str>, place: EntryId) {
        let Some(limiter) = self.by_name.get_mut(name) else { return };
        limiter.queue.remove(namespace, place);

        if limiter.queue.is_empty()
            && let Some(at) = limiter.wake.take()
        {
            self.wake_times.remove(&(at, name.clone()));
        }
    }

    pub(super) fn refund(&mut self, name: &N) {
        // A bucket that was dropped is full.
        let Some(limiter) = self.by_name.get_mut(name) else { return };
        limiter.bucket.refund();

        if let Some(at) = &mut limiter.wake {
            self.wake_times.remove(&(*at, name.clone()));
            self.wake_times.insert((0, name.clone()));
            *at = 0;
        }
    }

    #[cfg(test)]
    pub(super) fn len(&self) -> usize {
        self.by_name.len()
    }

    /// The next millisecond at which a pod may be released; 0 means now.
    pub(super) fn next_due(&self) -> Option<u64> {
        self.wake_times.first().map(|(at, _)| *at)
    }
}
