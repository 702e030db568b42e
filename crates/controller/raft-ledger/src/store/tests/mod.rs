//! Tests of the store with both engines and in both modes.

mod damage;
mod disk;
mod engines;
mod order;
mod same_results;

use super::engine::{Batch, Engine, Family};
use super::keys;

fn put(index: u64) -> Batch {
    let mut batch = Batch::default();
    batch.put(Family::Log, keys::log(index), format!("record {index}"));
    batch
}

/// The indexes of all readable log records.
fn indexes(engine: &impl Engine) -> Vec<u64> {
    let records = engine.scan(Family::Log, keys::all(), usize::MAX).unwrap();
    records.iter().filter_map(|(key, _)| keys::log_index(key)).collect()
}
