//! The wall clock, which only this module reads, and random numbers that are not keys.

use std::time::{SystemTime, UNIX_EPOCH};

/// Milliseconds since the Unix epoch.
#[expect(clippy::disallowed_methods, reason = "this is the one place that reads it")]
pub fn unix_millis() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

/// For attempt ids and jitter. Never for keys.
#[derive(Clone)]
pub struct RandomSource(std::sync::Arc<dyn Fn() -> u64 + Send + Sync>);

impl RandomSource {
    pub fn system() -> Self {
        Self(std::sync::Arc::new(rand::random))
    }

    /// For tests.
    pub fn from_fn(next_u64: impl Fn() -> u64 + Send + Sync + 'static) -> Self {
        Self(std::sync::Arc::new(next_u64))
    }

    pub fn next_u64(&self) -> u64 {
        (self.0)()
    }
}
