//! Keeps connections to the other voters open, so that an election needs no handshakes.
//!
//! A link that is in use is left alone, so this never delays an election.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;

use crate::raft::running::Running;

/// A check costs nothing if all links are open.
const LOOK_EVERY: Duration = Duration::from_secs(2);

/// Keeps the links to the other voters open.
pub(crate) async fn run(running: Arc<Running>) {
    loop {
        let links = &running.links;
        let addresses: Vec<SocketAddr> = if running.is_voter() {
            let metrics = running.metrics();
            let membership = metrics.membership_config.membership();
            let others = membership.voter_ids().filter(|voter| *voter != running.identity.node);
            let address = |voter| links.addresses.of(voter).or_else(|| Some(membership.get_node(&voter)?.address));
            others.filter_map(address).map(|address| SocketAddr::new(address, links.port)).collect()
        } else {
            Vec::new()
        };

        links.election_links.keep(&links.network, &addresses).await;
        sleep(LOOK_EVERY).await;
    }
}
