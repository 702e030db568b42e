//! Collects the values for each page of metrics. The page must not wait for a disk or the API server, so the storage
//! space is measured in the background.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{MissedTickBehavior, interval};
use tokio_util::sync::CancellationToken;

use super::replica_pages::ReplicaPages;
use crate::metrics::{EventsSample, Metrics, RaftSample, Sample, StorageSpace, Waiting, WatchSample};
use cluster::raft::service::Handle;
use cluster::raft::status::{NodeStatus, Role};
use cluster::store::rocks;
use domain::ledger::MAX_ENTRIES;

/// The usual scrape interval.
const CHECK_INTERVAL: Duration = Duration::from_secs(15);

pub(super) fn sample(pages: &ReplicaPages, ready: bool) -> Sample {
    let raft = pages.raft.get();
    let watch = pages.watch.counts();
    Sample {
        waiting: waiting(pages),
        raft: raft.and_then(Handle::status).map(|seen| raft_sample(&seen)),
        refused: raft.map(|raft| raft.refused().to_vec()).unwrap_or_default(),
        other_secrets: raft.map(Handle::other_secrets).unwrap_or_default(),
        watch: WatchSample {
            fresh: pages.watch.fresh(),
            restarts: watch.restarts,
            errors: watch.errors,
            undecodable: watch.undecodable,
        },
        events: EventsSample {
            written: pages.events.written(),
            dropped: pages.events.dropped(),
            failed: pages.events.failed(),
        },
        ready,
    }
}

pub(super) fn waiting(pages: &ReplicaPages) -> Waiting {
    let waiting_counts = pages.feed.waiting_counts();
    Waiting {
        pods: waiting_counts.waiting,
        oldest: waiting_counts.oldest.map_or(Duration::ZERO, |since| pages.clock.now().since(since)),
        refused: waiting_counts.refused,
    }
}

fn raft_sample(seen: &NodeStatus) -> RaftSample {
    let leads = seen.role == Role::Leader;
    let voters = || seen.members.iter().filter(|member| member.voter);
    let reachable = voters().filter(|voter| seen.reaches(voter) == Some(true));
    RaftSample {
        cluster: seen.cluster.to_string(),
        epoch: seen.epoch.0,
        term: seen.term.0,
        leads,
        leader_known: seen.leader.is_some(),
        voters: voters().count(),
        reachable: leads.then(|| reachable.count()),
        members: seen.members.len(),
        lag: seen.committed.zip(seen.applied).map_or(0, |(committed, applied)| committed.saturating_sub(applied)),
        most_behind: leads.then(|| seen.members.iter().filter_map(|member| member.lag).max().unwrap_or(0)),
        entries: seen.entries,
        tombstones: seen.tombstones,
        format: seen.format.0,
        capacity: MAX_ENTRIES,
    }
}

/// Measures the storage space of `folder` until `stop`.
pub(super) async fn measure_storage(folder: PathBuf, metrics: Arc<Metrics>, stop: CancellationToken) {
    let mut looks = interval(CHECK_INTERVAL);
    looks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    while stop.run_until_cancelled(looks.tick()).await.is_some() {
        let folder = folder.clone();
        // A disk that hangs blocks only this task.
        let room = tokio::task::spawn_blocking(move || room(&folder)).await;
        metrics.set_storage_space(room.ok().flatten());
    }
}

fn room(folder: &Path) -> Option<StorageSpace> {
    let system = rustix::fs::statvfs(folder).ok()?;
    Some(StorageSpace { used: rocks::disk_bytes(folder).ok()?, free: system.f_bavail.saturating_mul(system.f_frsize) })
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;

    use super::*;
    use cluster::raft::status::MemberStatus;
    use domain::ids::{ClusterId, Epoch, NodeId, Term};
    use domain::membership::Member;

    /// Node 1 leads nodes 2 and 3, which vote, and 4, which does not.
    fn seen() -> NodeStatus {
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
        let announced = raft_sample(&seen());
        assert_eq!(
            (announced.voters, announced.members, announced.reachable),
            (3, 4, Some(2)),
            "a learner is no voter"
        );
        assert_eq!((announced.lag, announced.most_behind), (2, Some(40)));
        assert!(announced.leads && announced.leader_known);
        let cut_off = raft_sample(&NodeStatus { leader: None, ..seen() });
        assert!(cut_off.leads && !cut_off.leader_known, "a leader whose lease has run out delivers nothing");
    }

    #[test]
    fn follower_omits_values_of_the_leader() {
        let announced = raft_sample(&NodeStatus { role: Role::Follower, leader: Some(NodeId(2)), ..seen() });
        assert_eq!((announced.reachable, announced.most_behind), (None, None));
        assert!(!announced.leads && announced.leader_known);
    }

    // During a rollout, /readyz waits until the new replica could take over.
    #[test]
    fn learner_is_ready_once_it_has_caught_up() {
        let behind = |node, lag: u64| NodeStatus {
            node: NodeId(node),
            committed: Some(5_000),
            applied: Some(5_000 - lag),
            ..seen()
        };
        assert_eq!(behind(4, 1_023).ready(), Ok(()));
        assert!(behind(4, 1_024).ready().unwrap_err().to_string().contains("has not caught up"));
        assert_eq!(behind(3, 5_000).ready(), Ok(()));
        assert!(NodeStatus { node: NodeId(4), applied: None, ..seen() }.ready().is_err(), "it has nothing yet");
    }

    #[test]
    fn storage_space_is_measured() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("log"), vec![1; 100_000]).unwrap();
        let room = room(folder.path()).unwrap();
        assert!((100_000..1_000_000).contains(&room.used), "{room:?}");
        assert!(room.free > 0);
        assert_eq!(super::room(&folder.path().join("nothing")), None);
    }
}
