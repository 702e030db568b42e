//! Remembers the results of requests for a minute, so that a burst of work asks the API server once.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

const AGE_MAX: Duration = Duration::from_secs(60);

/// With more results, a further one is not remembered.
const RESULTS_MAX: usize = 1_000;

pub struct Recent<K, V>(Mutex<BTreeMap<K, (V, Instant)>>);

impl<K, V> Default for Recent<K, V> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<K: Ord, V: Clone> Recent<K, V> {
    /// Runs `request` unless it has recently succeeded for this key. An error is not remembered.
    pub async fn get_or<E>(&self, key: K, request: impl Future<Output = Result<V, E>>) -> Result<V, E> {
        let asked_at = Instant::now();
        if let Some((value, _)) = self.0.lock().get(&key).filter(|(_, at)| at.elapsed() < AGE_MAX) {
            return Ok(value.clone());
        }

        let value = request.await?;
        let mut results = self.0.lock();
        results.retain(|_, (_, at)| at.elapsed() < AGE_MAX);
        if results.len() < RESULTS_MAX {
            results.insert(key, (value.clone(), asked_at));
        }
        Ok(value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_success_serves_and_only_for_a_minute() {
        let recent = Recent::default();
        let mut results = Vec::new();

        for (seconds, key, answer) in
            [(0, "a", Err(1)), (0, "a", Ok(2)), (59, "a", Ok(3)), (0, "b", Ok(4)), (1, "a", Err(5))]
        {
            tokio::time::advance(Duration::from_secs(seconds)).await;
            results.push(recent.get_or(key, async { answer }).await);
        }

        assert_eq!(results, [Err(1), Ok(2), Ok(2), Ok(4), Err(5)]);
    }
}
