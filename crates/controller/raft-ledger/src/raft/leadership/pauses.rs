//! Pauses openraft's timers where another replica should lead: the heartbeats of a leader without a quorum, and the
//! elections of a replica that is stopping.

use std::future::pending;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use tokio::time::sleep;

use crate::raft::running::Running;
use crate::raft::settings::Timings;

/// A follower that is stopping starts an election later than others, by this many of the longest timeouts: it would
/// have to hand over at once. If no other node has won by then, none can.
const STOPPING_DELAY: u32 = 3;

/// A leader without a quorum sends heartbeats and pauses them in turn, each for this many of the longest timeouts.
///
/// While a follower hears the old leader, it votes for no other, and the others may need its vote. A pause outlasts the
/// lease and the timeout of such a follower. openraft's `quorum_loss_probe_interval` would pause as soon as the lease
/// ends, so each leader that gets no CPU for that long would cause an election.
const PHASE: u32 = 4;

/// Never ends: other tasks notice that Raft has stopped, and report the cause.
pub(crate) async fn run(running: &Running, timings: Timings) -> ! {
    tokio::select! {
        never = pause_heartbeats(running, timings) => never,
        never = pause_elections(running, timings) => never,
    }
}

async fn pause_heartbeats(running: &Running, timings: Timings) -> ! {
    // On a leader, these change only with terms and members, unlike the metrics of the log.
    let mut server = running.raft.server_metrics();
    let switches = running.raft.runtime_config();

    loop {
        let without_quorum_for = if running.is_leader() { running.without_quorum_for() } else { None };
        let until_pause = without_quorum_for.map(|time| until_pause(time, timings.election_max));

        let sends = until_pause != Some(Duration::ZERO);
        if sends != switches.is_heartbeat_enabled() {
            switches.heartbeat(sends);
        }

        // The answer to an entry can end a pause at any time.
        let wait = until_pause.unwrap_or_default().max(timings.heartbeat);
        tokio::select! {
            () = sleep(wait), if until_pause.is_some() => {}
            changed = server.changed() => if changed.is_err() {
                pending::<!>().await;
            },
        }
    }
}

/// It is zero during a pause.
fn until_pause(without_quorum_for: Duration, election_max: Duration) -> Duration {
    let phase = election_max * PHASE;
    let in_cycle = without_quorum_for.as_nanos() % (2 * phase).as_nanos().max(1);

    phase.saturating_sub(Duration::from_nanos_u128(in_cycle))
}

async fn pause_elections(running: &Running, timings: Timings) -> ! {
    running.stops.cancelled().await;
    let silence_min = timings.election_min + timings.election_max * STOPPING_DELAY;
    let switches = running.raft.runtime_config();

    loop {
        let has_other_voter = !running.is_only_voter(&running.metrics());
        let has_heard_leader = running.last_leader_contact().is_some_and(|heard| heard.elapsed() < silence_min);

        // After a handover that has failed, openraft would have the leader start an election for itself.
        let waits = has_other_voter && (has_heard_leader || running.is_leader());
        if waits == switches.is_elect_enabled() {
            switches.elect(!waits);
        }

        sleep(timings.heartbeat).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leader_without_a_quorum_pauses_in_turn() {
        let left = |millis| until_pause(Duration::from_millis(millis), Duration::from_millis(300)).as_millis();

        assert_eq!([0, 1_199].map(left), [1_200, 1], "a slow machine");
        assert_eq!([1_200, 2_399].map(left), [0, 0]);
        assert_eq!([2_400, 3_600].map(left), [1_200, 0], "the others may be back");
    }
}
