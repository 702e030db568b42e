//! The leader raises the cluster's format. Replicas tell it their newest one when they present themselves, and
//! [`domain::format`] decides.

use std::time::Duration;

use tokio::time::{Instant, timeout};

use crate::raft::ledger::PROPOSE_LIMIT;
use crate::raft::running::{Intent, Running, RunningNode};
use domain::format::{Format, RollbackWindow};
use domain::ids::NodeId;
use domain::ledger::Command;

/// The state of one leadership.
pub(crate) struct Upgrade {
    window: RollbackWindow,
    began: Instant,
}

impl Upgrade {
    pub(crate) fn new(rollback_window: Duration) -> Self {
        Self { window: RollbackWindow::new(rollback_window), began: Instant::now() }
    }

    /// Call this from the task that changes the members, so that none is added meanwhile.
    pub(crate) async fn propose_if_due(&mut self, running: &Running) {
        if running.format() == Format::NEWEST {
            return;
        }

        let common = self.window.observe(&formats(running), self.began.elapsed());
        let Some(format) = common.filter(|common| *common > running.format()) else { return };
        match timeout(PROPOSE_LIMIT, running.propose(Command::Upgrade(format))).await {
            Ok(Ok(_)) => tracing::info!(%format, "upgraded the cluster's format; older versions cannot join it"),
            Ok(Err(cause)) => tracing::info!(cause = cause.to_string(), "cannot upgrade the cluster's format"),
            Err(_) => tracing::info!("cannot upgrade the cluster's format: a majority does not answer in time"),
        }
    }
}

/// The newest format of each member. `None` for one that is silent or stopping.
fn formats(running: &Running) -> Vec<Option<Format>> {
    let (members, progress) = (running.configuration().members, running.progress());
    let presented = running.presented.lock();

    let is_up = |node: &NodeId, shown: &RunningNode| match *node == running.identity.node {
        true => !running.stops.is_cancelled(),
        false => {
            shown.intent == Intent::Stays
                && progress.get(node).is_some_and(|seen| seen.silent_for < running.alive_within)
        }
    };
    members.keys().map(|node| presented.get(node).filter(|shown| is_up(node, shown))?.format).collect()
}
