//! Limits repeated log lines. The first line of a cause is logged at once, then one a minute with the number of omitted
//! ones.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::hash::Hash;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

const LOG_EVERY: Duration = Duration::from_secs(60);

/// Clients and pod authors can choose causes, so the map must not grow without limit. When it is full it is cleared,
/// which costs a few extra lines.
const MAX_REMEMBERED: usize = 1_024;

/// `K` is more than a constant where the cause depends on input.
pub struct LogLimit<K = &'static str> {
    logged: Mutex<HashMap<K, (Instant, u64)>>,
}

impl<K> Default for LogLimit<K> {
    fn default() -> Self {
        Self { logged: Mutex::default() }
    }
}

impl<K: Eq + Hash> LogLimit<K> {
    /// If a line about `cause` is due, returns how many were omitted since the last one.
    pub fn admit(&self, cause: impl Into<K>) -> Option<u64> {
        let cause = cause.into();
        let now = Instant::now();

        let mut logged = self.logged.lock();
        if logged.len() >= MAX_REMEMBERED && !logged.contains_key(&cause) {
            logged.clear();
        }

        match logged.entry(cause) {
            Entry::Vacant(unknown) => {
                unknown.insert((now, 0));
                Some(0)
            }
            Entry::Occupied(mut known) => {
                let (last, omitted) = known.get_mut();
                if now.duration_since(*last) < LOG_EVERY {
                    *omitted += 1;
                    return None;
                }

                *last = now;
                Some(std::mem::take(omitted))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_cause_is_logged_once_a_minute_with_a_count() {
        let limit: LogLimit = LogLimit::default();
        assert_eq!(limit.admit("gone"), Some(0));
        assert_eq!(limit.admit("gone"), None);
        assert_eq!(limit.admit("gone"), None);
        assert_eq!(limit.admit("refused"), Some(0), "another cause has its own limit");

        tokio::time::advance(LOG_EVERY).await;
        assert_eq!(limit.admit("gone"), Some(2));
        assert_eq!(limit.admit("gone"), None);
    }

    #[test]
    fn remembered_causes_are_limited() {
        let limit = LogLimit::<String>::default();
        for n in 0..3 * MAX_REMEMBERED {
            assert_eq!(limit.admit(n.to_string()), Some(0));
            assert_eq!(limit.admit(n.to_string()), None);
        }
        assert_eq!(limit.logged.lock().len(), MAX_REMEMBERED);
    }
}
