//! A timer queue that holds each key once.
//!
//! The caller bounds its length: one entry for each tracked pod.

use std::collections::{BTreeMap, HashMap};
use std::hash::Hash;

use tokio::time::Instant;

/// Keys by due time. Equal times keep the order of insertion.
#[derive(Debug)]
pub(crate) struct Queue<K> {
    due: BTreeMap<(Instant, u64), K>,
    place: HashMap<K, (Instant, u64)>,
    arrivals: u64,
}

impl<K> Default for Queue<K> {
    fn default() -> Self {
        Self { due: BTreeMap::new(), place: HashMap::new(), arrivals: 0 }
    }
}

impl<K: Clone + Eq + Hash> Queue<K> {
    /// Adds `key`, or moves it to `at`.
    pub(crate) fn put(&mut self, key: K, at: Instant) {
        self.remove(&key);
        self.arrivals += 1;
        let place = (at, self.arrivals);
        self.due.insert(place, key.clone());
        self.place.insert(key, place);
    }

    pub(crate) fn remove(&mut self, key: &K) {
        if let Some(place) = self.place.remove(key) {
            self.due.remove(&place);
        }
    }

    /// Removes the first key that is due at `now`.
    pub(crate) fn pop(&mut self, now: Instant) -> Option<K> {
        let (place, _) = self.due.first_key_value()?;
        if place.0 > now {
            return None;
        }

        let (_, key) = self.due.pop_first()?;
        self.place.remove(&key);
        Some(key)
    }

    pub(crate) fn due(&self, key: &K) -> Option<Instant> {
        self.place.get(key).map(|(at, _)| *at)
    }

    pub(crate) fn next_due(&self) -> Option<Instant> {
        self.due.first_key_value().map(|((at, _), _)| *at)
    }

    pub(crate) fn len(&self) -> usize {
        self.due.len()
    }

    /// The number of keys that are due at `now`.
    pub(crate) fn backlog(&self, now: Instant) -> usize {
        self.due.range(..=(now, u64::MAX)).count()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_key_is_queued_once_at_its_latest_time() {
        let start = Instant::now();
        let mut queue = Queue::default();
        queue.put("a", start + Duration::from_secs(9));
        queue.put("b", start + Duration::from_secs(1));
        queue.put("a", start);
        assert_eq!(queue.next_due(), Some(start));
        assert_eq!(queue.backlog(start), 1);
        assert_eq!(queue.pop(start), Some("a"));
        assert_eq!(queue.pop(start), None);
        assert_eq!(queue.pop(start + Duration::from_secs(10)), Some("b"));
        assert_eq!(queue.next_due(), None);
    }

    #[test]
    fn equal_times_keep_the_order_of_insertion() {
        let start = Instant::now();
        let mut queue = Queue::default();
        for key in 0..100 {
            queue.put(key, start);
        }

        let out: Vec<i32> = std::iter::from_fn(|| queue.pop(start)).collect();
        assert_eq!(out, (0..100).collect::<Vec<_>>());
    }
}
