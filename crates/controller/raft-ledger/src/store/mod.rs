//! The storage in `raftDir`: the Raft log, the vote, snapshots, and the marker that names the owner.
//!
//! It stores keys and bytes, and knows nothing of Raft. It never reports a write as durable before the sync, and
//! accepts nothing after a failed write.

pub mod codec;
pub mod engine;
mod handle;
pub mod keys;
pub mod marker;
pub mod rocks;
pub mod rocks_error;
pub mod test_support;
#[cfg(test)]
mod tests;
mod writer;

pub use engine::{Batch, Engine, EngineError, Family, Record};
pub use handle::Store;
pub use writer::{QUEUE, StoreError, UNSYNCED};
