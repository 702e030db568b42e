//! The leader adapts the configuration to the replicas that exist, one change at a time.
//!
//! [`domain::membership`] decides. No member is removed if the list of peers could not be read.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use tokio::task::yield_now;
use tokio::time::{Instant, sleep};

use super::change::make;
use crate::raft::ports::{Directory, unlisted_members};
use crate::raft::running::{Intent, Running};
use domain::ids::{NodeId, PodUid};
use domain::membership::{Change, Configuration, Progress, RunningNode, Situation, decide};
use domain::peers::{Listed, PodState};

/// The interval of checks: a learner that has caught up gets its vote at most this much later.
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// How often the list of peers is read without a sign of a change.
const LIST_EVERY: Duration = Duration::from_secs(15);

/// How often the list of peers is read while a member is silent.
const LIST_EVERY_URGENT: Duration = Duration::from_secs(2);

/// A node that has not presented itself for this long is gone, or it is a member, which heartbeats show.
const PRESENTED_FOR: Duration = Duration::from_secs(30);

/// Reconciles while this node leads.
pub(crate) async fn run(running: Arc<Running>, directory: Arc<dyn Directory>, grace: Duration) {
    // On a leader, these do not change with each entry, unlike the full metrics.
    let mut metrics = running.raft.server_metrics();
    loop {
        while metrics.borrow_watched().state == ServerState::Leader {
            while_leading(&running, &directory, grace).await;
            // The full metrics, which `while_leading` reads, may change a moment later.
            yield_now().await;
        }

        if metrics.changed().await.is_err() {
            return;
        }
    }
}

async fn while_leading(running: &Running, directory: &Arc<dyn Directory>, grace: Duration) {
    let mut changed = directory.changed();
    let mut list: Option<(Option<Vec<Listed>>, Instant)> = None;
    let mut gone = BTreeSet::new();
    while running.is_leader() {
        let silent = running.progress().values().any(|progress| progress.silent_for > running.alive_within);
        directory.urgent(silent);

        let age = if silent { LIST_EVERY_URGENT } else { LIST_EVERY };
        let fresh = list.as_ref().is_some_and(|(_, at)| at.elapsed() < age) && !changed.has_changed().unwrap_or(false);
        if !fresh {
            changed.mark_unchanged();
            let listed = read(directory).await;
            if let Some(listed) = &listed {
                update_gone(&mut gone, &**directory, running.configuration(), listed).await;
            }
            list = Some((listed, Instant::now()));
        }

        let listed = list.as_ref().and_then(|(listed, _)| listed.as_deref());
        let situation = View::of(running);
        if let Some(change) = decide(&situation.situation(running, listed, &gone, grace)) {
            // Removing a member or changing the voters needs a new list.
            if needs_fresh_list(&change) && list.as_ref().is_none_or(|(_, at)| at.elapsed() >= LOOK_EVERY) {
                list = None;
                continue;
            }
            if make(running, change).await {
                continue;
            }
        }

        tokio::select! {
            () = running.wake.notified() => {}
            // This marks the change as seen, so the list has to be dropped here.
            Ok(()) = changed.changed() => list = None,
            () = sleep(LOOK_EVERY) => {}
        }
    }

    directory.urgent(false);
}

async fn read(directory: &Arc<dyn Directory>) -> Option<Vec<Listed>> {
    match directory.listed().await {
        Ok(listed) => Some(listed),
        Err(why) => {
            tracing::debug!(cause = %why, "cannot list the peers; no member is removed");
            None
        }
    }
}

/// Asks about the pods of unlisted members. A pod that is gone stays gone, so it is not read again.
async fn update_gone(
    gone: &mut BTreeSet<PodUid>,
    directory: &dyn Directory,
    mut configuration: Configuration,
    listed: &[Listed],
) {
    gone.retain(|pod| configuration.members.values().any(|member| member.pod == *pod));
    configuration.members.retain(|_, member| !gone.contains(&member.pod));
    let pods = unlisted_members(directory, &configuration, listed).await;
    gone.extend(pods.into_iter().filter(|(_, state)| *state == PodState::Gone).map(|(pod, _)| pod));
}

fn needs_fresh_list(change: &Change) -> bool {
    matches!(change, Change::SetVoters(_) | Change::RemoveLearner(_))
}

/// The leader's own knowledge at one moment.
struct View {
    configuration: Configuration,
    presented: BTreeMap<PodUid, RunningNode>,
    progress: BTreeMap<NodeId, Progress>,
    leaving: BTreeSet<NodeId>,
}

impl View {
    fn of(running: &Running) -> Self {
        let mut shown: Vec<_> = {
            let mut all = running.presented.lock();
            all.retain(|_, presented| presented.at.elapsed() < PRESENTED_FOR);
            all.iter().map(|(node, presented)| (presented.at, *node, presented.member.clone())).collect()
        };

        // If two nodes presented themselves from one pod, the later one replaced the other.
        shown.sort_by_key(|(at, node, _)| (*at, *node));

        let presented = shown.into_iter().map(|(_, node, member)| {
            let shown = RunningNode { node, address: member.address, bound_to_pod: member.bound_to_pod };
            (member.pod, shown)
        });

        Self {
            presented: presented.collect(),
            configuration: running.configuration(),
            progress: running.progress(),
            leaving: running.nodes_with_intent(Intent::Leaves),
        }
    }

    fn situation<'a>(
        &'a self,
        running: &Running,
        listed: Option<&'a [Listed]>,
        gone: &'a BTreeSet<PodUid>,
        grace: Duration,
    ) -> Situation<'a> {
        Situation {
            me: running.identity.node,
            configuration: &self.configuration,
            listed,
            gone,
            running: &self.presented,
            progress: &self.progress,
            leaving: &self.leaving,
            alive_within: running.alive_within,
            grace,
        }
    }
}
