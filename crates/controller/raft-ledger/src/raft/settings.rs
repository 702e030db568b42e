//! The configuration of openraft.

use std::time::Duration;

use openraft::{Config, SnapshotPolicy};

use domain::ids::ClusterId;

/// The minimum number of entries between two snapshots. An entry has about 250 bytes, so this is 2 MiB of log, replayed
/// in milliseconds. A large ledger waits for more ([`super::storage::state_machine`]).
const SNAPSHOT_EVERY: u64 = 8_192;

/// Entries that are kept after a snapshot, for members that were away for a moment.
const KEEP_BEHIND: u64 = 1_024;

/// The minimum number of entries that a purge removes.
const PURGE_BATCH: u64 = 256;

/// The maximum number of entries in one message.
const MAX_PAYLOAD: u64 = 512;

/// Sending a snapshot of a full ledger takes seconds on a slow link. The peer can do nothing else meanwhile.
pub(super) const SNAPSHOT_LIMIT: Duration = Duration::from_secs(60);

/// A member that is behind by fewer entries has caught up. A burst puts the leader that far ahead.
pub(super) const CAUGHT_UP: u64 = 1_024;

/// Raft's timing. `election_max` is also the leader's lease.
#[derive(Clone, Copy, Debug)]
pub struct Timings {
    pub heartbeat: Duration,
    /// A follower that hears no leader waits for the lease and a random time between these two.
    pub election_min: Duration,
    pub election_max: Duration,
}

pub(super) fn config(cluster: ClusterId, timings: Timings) -> Config {
    let millis = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    Config {
        cluster_name: cluster.to_string(),
        heartbeat_interval: millis(timings.heartbeat),
        election_timeout_min: millis(timings.election_min),
        election_timeout_max: millis(timings.election_max),
        install_snapshot_timeout: millis(SNAPSHOT_LIMIT),
        max_payload_entries: MAX_PAYLOAD,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(SNAPSHOT_EVERY),
        max_in_snapshot_log_to_keep: KEEP_BEHIND,
        // One range is removed at a time: many small ones slow down reads.
        purge_batch_size: PURGE_BATCH,
        // A node that was disconnected does not disturb the others when it comes back.
        enable_pre_vote: Some(true),
        // A follower whose storage was restored from a copy gets the missing entries again. Otherwise the leader would
        // panic.
        allow_log_reversion: Some(true),
        // A restarted leader would start an election without a pre-vote, and could disturb its successor.
        enable_leader_restore: Some(false),
        ..Config::default()
    }
}
