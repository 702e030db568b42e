//! A cache with a limited size and age, for what the controller learns about roles. Pod authors choose the role names,
//! so it must not grow with them.

use std::collections::HashMap;
use std::hash::Hash;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// More roles than one controller serves in practice. An entry takes a few hundred bytes.
const MAX_ENTRIES: usize = 1024;

pub(crate) struct ExpiringCache<K, V> {
    max_age: Duration,
    entries: Mutex<HashMap<K, (Instant, V)>>,
}

impl<K: Eq + Hash + Clone, V: Clone> ExpiringCache<K, V> {
    pub(crate) fn new(max_age: Duration) -> Self {
        Self { max_age, entries: Mutex::new(HashMap::new()) }
    }

    pub(crate) fn get(&self, key: &K) -> Option<V> {
        let entries = self.entries.lock();
        entries.get(key).filter(|(at, _)| at.elapsed() < self.max_age).map(|(_, value)| value.clone())
    }

    /// A full cache drops its expired entries, or else the oldest one.
    pub(crate) fn insert(&self, key: K, value: V) {
        let mut entries = self.entries.lock();
        if entries.len() >= MAX_ENTRIES && !entries.contains_key(&key) {
            entries.retain(|_, (at, _)| at.elapsed() < self.max_age);
            if entries.len() >= MAX_ENTRIES
                && let Some(oldest) = entries.iter().min_by_key(|(_, (at, _))| *at).map(|(key, _)| key.clone())
            {
                entries.remove(&oldest);
            }
        }

        entries.insert(key, (Instant::now(), value));
    }

    pub(crate) fn remove(&self, key: &K) {
        self.entries.lock().remove(key);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn entries_expire_and_are_limited() {
        let cache = ExpiringCache::new(Duration::from_secs(10));
        for key in 0..3 * MAX_ENTRIES {
            tokio::time::advance(Duration::from_millis(1)).await;
            cache.insert(key, key);
        }

        assert_eq!(cache.entries.lock().len(), MAX_ENTRIES);
        assert_eq!(cache.get(&0), None);
        assert_eq!(cache.get(&(3 * MAX_ENTRIES - 1)), Some(3 * MAX_ENTRIES - 1));

        tokio::time::advance(Duration::from_secs(10)).await;
        assert_eq!(cache.get(&(3 * MAX_ENTRIES - 1)), None);
    }
}
