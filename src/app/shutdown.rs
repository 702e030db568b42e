//! What SIGTERM and SIGINT do: they stop this replica in an order that loses no delivery.

use tokio_util::sync::CancellationToken;

use super::deliveries::Deliveries;
use super::raft_node::Node;
use config::Config;

/// Stops claiming, hands over the leadership, and waits for pushes that are in progress. Then leaves the cluster if
/// `raft.leaveOnTerminate` asks for it, and closes the storage.
pub(super) async fn shut_down(config: &Config, node: Node, mut deliveries: Deliveries, raft_stop: &CancellationToken) {
    tracing::info!("stopping: no new deliveries start, pushes in progress are finished");
    deliveries.stop_claiming();
    node.handle.prepare_stop();
    node.handle.hand_over().await;
    deliveries.drain().await;

    if config.raft.leave_on_terminate.leaves(node.bound_to_pod) {
        node.handle.leave().await;
    }

    raft_stop.cancel();
    node.close().await;
}
