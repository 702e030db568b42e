//! Collects the values for each scrape. A scrape must not wait for a disk or the API server, so the storage
//! space is measured in the background.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{MissedTickBehavior, interval};

use super::state::ReplicaState;
use crate::metrics::{EventsSample, Metrics, RaftSample, Sample, StorageSpace, Waiting, WatchSample};
use domain::ledger::MAX_ENTRIES;
use raft_ledger::raft::service::Handle;
use raft_ledger::raft::status::{NodeStatus, Role};
use raft_ledger::store::rocks;

/// The usual scrape interval.
const CHECK_INTERVAL: Duration = Duration::from_secs(15);

pub(super) fn sample(state: &ReplicaState, ready: bool) -> Sample {
    let raft = state.raft.get();
    let watch = state.watch.counts();
    Sample {
        waiting: waiting(state),
        raft: raft.and_then(Handle::status).map(|status| raft_sample(&status)),
        refused: raft.map_or_default(|raft| raft.refused().to_vec()),
        other_secrets: raft.map_or_default(Handle::other_secrets),
        watch: WatchSample {
            fresh: state.watch.fresh(),
            restarts: watch.restarts,
            errors: watch.errors,
            undecodable: watch.undecodable,
        },
        events: EventsSample {
            written: state.events.written(),
            dropped: state.events.dropped(),
            failed: state.events.failed(),
        },
        ready,
    }
}

pub(in crate::app) fn waiting(state: &ReplicaState) -> Waiting {
    let counts = state.feed.waiting_counts();
    Waiting {
        pods: counts.waiting,
        oldest: counts.oldest.map_or(Duration::ZERO, |since| state.clock.now().since(since)),
        refused: counts.refused,
    }
}

fn raft_sample(status: &NodeStatus) -> RaftSample {
    let leads = status.role == Role::Leader;
    let voters = || status.members.iter().filter(|member| member.voter);
    let reachable = voters().filter(|voter| status.reaches(voter) == Some(true));
    RaftSample {
        cluster: status.cluster.to_string(),
        epoch: status.epoch.0,
        term: status.term.0,
        leads,
        leader_known: status.leader.is_some(),
        voters: voters().count(),
        reachable: leads.then(|| reachable.count()),
        members: status.members.len(),
        lag: status.committed.zip(status.applied).map_or(0, |(committed, applied)| committed.saturating_sub(applied)),
        most_behind: leads.then(|| status.members.iter().filter_map(|member| member.lag).max().unwrap_or(0)),
        entries: status.entries,
        tombstones: status.tombstones,
        format: status.format.0,
        capacity: MAX_ENTRIES,
    }
}

/// Measures the storage space of `directory`, forever.
pub(in crate::app) async fn measure_storage(directory: PathBuf, metrics: Arc<Metrics>) {
    let mut ticks = interval(CHECK_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);

    loop {
        ticks.tick().await;
        let directory = directory.clone();
        // A disk that hangs blocks only this task.
        let space = tokio::task::spawn_blocking(move || storage_space(&directory)).await;
        metrics.set_storage_space(space.ok().flatten());
    }
}

fn storage_space(directory: &Path) -> Option<StorageSpace> {
    let system = rustix::fs::statvfs(directory).ok()?;
    Some(StorageSpace {
        used: rocks::disk_bytes(directory).ok()?,
        free: system.f_bavail.saturating_mul(system.f_frsize),
    })
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;

    use super::*;
    use domain::ids::{ClusterId, Epoch, NodeId, Term};
    use domain::membership::Member;
    use raft_ledger::raft::status::MemberStatus;

    /// Node 1 leads nodes 2 and 3, which vote, and 4, which does not.
    fn status() -> NodeStatus {
        let member = |node, voter, lag, silent_for| MemberStatus {
            node: NodeId(node),
            member: Member { address: IpAddr::from([10, 0, 0, 7]), pod: "uid".into(), bound_to_pod: true },
            voter,
            lag,
            silent_for,
        };

        let silent = |ms| Some(Duration::from_millis(ms));
        NodeStatus {
            node: NodeId(1),
            cluster: ClusterId(7),
            epoch: Epoch(2),
            role: Role::Leader,
            term: Term(3),
            leader: Some(NodeId(1)),
            committed: Some(90),
            applied: Some(88),
            last: Some(91),
            snapshot: None,
            members: vec![
                member(1, true, Some(0), None),
                member(2, true, Some(4), silent(60)),
                member(3, true, Some(40), silent(5_000)),
                member(4, false, Some(7), silent(60)),
            ],
            alive_within: Duration::from_secs(1),
            entries: 5,
            tombstones: 2,
            format: domain::format::Format::V1,
        }
    }

    #[test]
    fn leader_reports_reachable_and_lagging_members() {
        let sample = raft_sample(&status());
        assert_eq!((sample.voters, sample.members, sample.reachable), (3, 4, Some(2)), "a learner is not a voter");
        assert_eq!((sample.lag, sample.most_behind), (2, Some(40)));
        assert!(sample.leads && sample.leader_known);
        let cut_off = raft_sample(&NodeStatus { leader: None, ..status() });
        assert!(cut_off.leads && !cut_off.leader_known, "a leader whose lease has run out delivers nothing");
    }

    #[test]
    fn follower_omits_values_of_the_leader() {
        let sample = raft_sample(&NodeStatus { role: Role::Follower, leader: Some(NodeId(2)), ..status() });
        assert_eq!((sample.reachable, sample.most_behind), (None, None));
        assert!(!sample.leads && sample.leader_known);
    }

    // During a rollout, /readyz waits until the new replica could take over.
    #[test]
    fn learner_is_ready_once_it_has_caught_up() {
        let behind = |node, lag: u64| NodeStatus {
            node: NodeId(node),
            committed: Some(5_000),
            applied: Some(5_000 - lag),
            ..status()
        };
        assert_eq!(behind(4, 1_023).ready(), Ok(()));
        assert!(behind(4, 1_024).ready().unwrap_err().to_string().contains("has not caught up"));
        assert_eq!(behind(3, 5_000).ready(), Ok(()));
        assert!(NodeStatus { node: NodeId(4), applied: None, ..status() }.ready().is_err(), "it has nothing yet");
    }

    #[test]
    fn storage_space_is_measured() {
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("log"), vec![1; 100_000]).unwrap();
        let space = storage_space(directory.path()).unwrap();
        assert!((100_000..1_000_000).contains(&space.used), "{space:?}");
        assert!(space.free > 0);
        assert_eq!(storage_space(&directory.path().join("nothing")), None);
    }
}
