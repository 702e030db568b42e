//! Raft's timers: the leader's heartbeats, and the ticks after which a follower starts an election.
//!
//! By default openraft ticks thirteen times in 64 heartbeat intervals, in every state, and sends heartbeats at ticks.
//! That is most of an idle replica's CPU time, and delays heartbeats. Here the leader has a heartbeat timer and no
//! ticks, and a follower ticks only while it hears no leader.
//!
//! A follower that has heard nothing for the election timeout must tick, or no leader is elected. A voter must not tick
//! while a leader may rely on a lease that it granted before a restart.

use std::convert::Infallible;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use tokio::time::{Instant, sleep_until};

use crate::raft::running::Running;
use crate::raft::settings::Timings;

/// A follower that is stopping starts an election later than others, by this many of the longest timeouts: it would
/// have to hand over at once. If no other node has won by then, none can.
const STOPPING_DELAY: u32 = 3;

/// A leader without a quorum sends heartbeats and pauses them in turn, each for this many of the longest timeouts.
///
/// While a follower hears the old leader, it votes for no other, and the others may need its vote. A pause outlasts the
/// lease and the timeout of such a follower. openraft's `quorum_loss_probe_interval` would pause as soon as the lease
/// ends, so disks that sync slower than that would cause elections.
const PHASE: u32 = 4;

/// Whether a leader that no majority has answered for this time pauses its heartbeats.
fn is_paused(without_quorum_for: Duration, election_max: Duration) -> bool {
    let phase = (election_max * PHASE).as_nanos().max(1);
    !(without_quorum_for.as_nanos() / phase).is_multiple_of(2)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Due {
    /// A leader without followers: nothing to do until its role changes.
    Nothing,
    /// A leader sends a heartbeat, then checks again.
    Heartbeat,
    /// A follower that hears its leader: no election can be due before this time.
    CheckAt(Instant),
    /// A follower without a leader needs openraft's ticks.
    Ticks,
}

/// `followers` is set on a leader. `heard` is the time of the leader's last message.
fn due(followers: Option<usize>, heard: Option<Instant>, now: Instant, election_min: Duration) -> Due {
    match (followers, heard.map(|heard| heard + election_min)) {
        (Some(0), _) => Due::Nothing,
        (Some(_), _) => Due::Heartbeat,
        (None, Some(until)) if until > now => Due::CheckAt(until),
        (None, _) => Due::Ticks,
    }
}

impl Due {
    /// FENCING: prevents ticks before `from`, when this node's lease to a leader ends. openraft forgets it on a
    /// restart.
    fn no_tick_before(self, from: Instant, now: Instant) -> Self {
        if self == Self::Ticks && now < from { Self::CheckAt(from) } else { self }
    }
}

/// Never ends: other tasks notice that Raft has stopped, and report the cause.
pub(crate) async fn run(running: Arc<Running>, timings: Timings) -> Infallible {
    // These change only with terms, leaders and members, unlike the metrics of the log.
    let mut server = running.raft.server_metrics();
    let raft = &running.raft;
    loop {
        let (followers, alone) = {
            let seen = server.borrow_watched();
            let membership = seen.membership_config.membership();
            let others = || membership.nodes().count().saturating_sub(1);
            let alone = membership.voter_ids().all(|voter| voter == running.identity.node);
            ((seen.state == ServerState::Leader).then(others), alone)
        };
        let is_stopping = running.stops.is_cancelled() && !alone;
        let delay = if is_stopping { timings.election_max * STOPPING_DELAY } else { Duration::ZERO };
        let now = Instant::now();
        let mut due = due(followers, running.last_leader_contact(), now, timings.election_min + delay);
        if !alone {
            due = due.no_tick_before(running.votes_from, now);
        }
        raft.runtime_config().tick(due == Due::Ticks);
        let wake_at = match due {
            Due::Nothing => None,
            Due::Heartbeat => Some(Instant::now() + timings.heartbeat),
            Due::CheckAt(until) => Some(until),
            // Heartbeats may start again without a change of the metrics.
            Due::Ticks => Some(Instant::now() + timings.election_min),
        };
        let is_running = tokio::select! {
            changed = server.changed() => changed.is_ok(),
            () = wait_until(wake_at) => match due {
                Due::Heartbeat
                    if !running.without_quorum_for().is_some_and(|time| is_paused(time, timings.election_max)) =>
                {
                    raft.trigger().heartbeat().await.is_ok()
                }
                _ => true,
            },
        };
        if !is_running {
            return pending().await;
        }
    }
}

async fn wait_until(at: Option<Instant>) {
    match at {
        Some(at) => sleep_until(at).await,
        None => pending().await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ELECTION_MIN: Duration = Duration::from_millis(150);

    #[test]
    fn follower_ticks_once_an_election_may_be_due() {
        let now = Instant::now();
        let heard = |ago: u64| now.checked_sub(Duration::from_millis(ago));
        assert_eq!(due(None, None, now, ELECTION_MIN), Due::Ticks);
        assert_eq!(due(None, heard(150), now, ELECTION_MIN), Due::Ticks);
        assert_eq!(due(None, heard(10_000), now, ELECTION_MIN), Due::Ticks);
        assert_eq!(due(None, heard(149), now, ELECTION_MIN), Due::CheckAt(now + Duration::from_millis(1)));
    }

    #[test]
    fn restarted_voter_ticks_only_after_its_lease() {
        let now = Instant::now();
        let over = now + Duration::from_millis(300);
        assert_eq!(Due::Ticks.no_tick_before(over, now), Due::CheckAt(over));
        assert_eq!(Due::Ticks.no_tick_before(over, over), Due::Ticks);
        for other in [Due::Nothing, Due::Heartbeat, Due::CheckAt(now)] {
            assert_eq!(other.no_tick_before(over, now), other);
        }
    }

    #[test]
    fn leader_sends_heartbeats_only_to_followers() {
        let now = Instant::now();
        for heard in [None, Some(now)] {
            assert_eq!(due(Some(2), heard, now, ELECTION_MIN), Due::Heartbeat);
            assert_eq!(due(Some(0), heard, now, ELECTION_MIN), Due::Nothing);
        }
    }

    #[test]
    fn leader_without_a_quorum_pauses_in_turn() {
        let paused = |millis| is_paused(Duration::from_millis(millis), Duration::from_millis(300));
        assert!(!paused(0) && !paused(1_199), "a slow disk");
        assert!(paused(1_200) && paused(2_399));
        assert!(!paused(2_400) && paused(3_600), "the others may be back");
    }
}
