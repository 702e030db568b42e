//! Replaces a crashed leader as soon as its lease ends, without the random election timeout.
//!
//! Two signs together prove the crash: the leader's connection was closed, and its port refuses new ones. The election
//! waits for the end of the lease: until then the leader may have pushed with a valid lease.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::raft::running::Running;
use crate::raft::settings::Timings;
use domain::handover::campaign_after;
use domain::ids::NodeId;

/// The port of a dead process refuses at once. A node that does not answer in this time may be alive.
const DIAL_LIMIT: Duration = Duration::from_millis(100);

/// The delay between the elections of two followers, so that they do not split the votes. An election takes
/// milliseconds.
const STAGGER: Duration = Duration::from_millis(25);

/// The wait after the first attempt. Voters whose own lease ends a little later reject that one.
const FIRST_WAIT: Duration = Duration::from_millis(30);

/// After these attempts the ordinary election timeout takes over.
const ATTEMPTS: u32 = 5;

/// Starts an election if `leader`, whose connection was closed, has crashed.
pub(crate) async fn replace_leader(running: Arc<Running>, leader: NodeId, timings: Timings) {
    let last_heard = Instant::now();

    // A node that is stopping leaves the election to the others.
    if running.stops.is_cancelled() {
        return;
    }

    let Some((_, address)) = running.leader().filter(|(node, _)| *node == leader) else { return };
    let address = SocketAddr::new(address, running.links.port);
    let dialled = timeout(DIAL_LIMIT, running.links.network.connect(address)).await;
    if !matches!(dialled, Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused) {
        return;
    }

    let voters: BTreeSet<NodeId> = running.metrics().membership_config.membership().voter_ids().collect();
    let after = campaign_after(voters, running.identity.node, leader, timings.election_max, STAGGER);
    let Some(after) = after else { return };
    tracing::info!(%leader, "the leader's port is closed: an election starts when its lease ends");
    sleep_until(last_heard + after).await;

    let mut vote = running.metrics().vote;
    for wait in waits() {
        if running.leader().is_some_and(|(node, _)| node != leader) {
            return;
        }

        // If another node has started an election meanwhile, a second one would make both fail.
        let now = running.metrics().vote;
        if now == vote && running.raft.trigger().elect(true).await.is_err() {
            return;
        }

        vote = now;
        sleep(wait).await;
    }
}

/// The waits after each attempt. They grow because a new attempt discards late answers to the previous one, and a busy
/// machine answers slowly.
fn waits() -> impl Iterator<Item = Duration> {
    (0..ATTEMPTS).map(|attempt| FIRST_WAIT * 2_u32.pow(attempt))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_attempt_waits_longer_for_answers() {
        let millis: Vec<u128> = waits().map(|wait| wait.as_millis()).collect();
        assert_eq!(millis, [30, 60, 120, 240, 480]);
    }
}
