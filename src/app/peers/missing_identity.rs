//! Warns if there is a second replica while this one has no identity for peers.
//!
//! This replica continues. The other one exits with an error that names the same configuration keys.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;

use crate::app::raft_node::Node;
use crate::metrics::Metrics;
use config::Config;
use delivery::ports::EventRecorder;
use domain::announcement::Announcement;
use domain::ids::{PodRef, PodUid};
use domain::peers::{Listed, PodState};
use raft_ledger::raft::ports::Directory;
use raft_ledger::raft::service::{Error, Handle};

/// The warning is repeated until an operator changes the configuration.
const WARN_INTERVAL: Duration = Duration::from_secs(60);

/// The interval for checking whether this replica is in a cluster.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

pub(in crate::app) struct MissingIdentity {
    handle: Handle,
    directory: Arc<dyn Directory>,
    uid: PodUid,
    /// The namespace of this replica's pod, if an Event can be written there: with `raft.peers` there may be no pod,
    /// and the controller has permissions only in watched namespaces.
    namespace: Option<Arc<str>>,
    recorder: Arc<dyn EventRecorder>,
    metrics: Arc<Metrics>,
}

impl MissingIdentity {
    pub(in crate::app) fn new(
        config: &Config,
        node: &Node,
        recorder: Arc<dyn EventRecorder>,
        metrics: &Arc<Metrics>,
    ) -> Self {
        let namespace = config.kubernetes.service_namespace.as_str();
        let watched = config.kubernetes.watch_namespace.exact().is_none_or(|only| only == namespace);
        Self {
            handle: node.handle.clone(),
            directory: node.directory.clone(),
            uid: node.uid.clone(),
            namespace: (watched && config.raft.peers.is_empty()).then(|| namespace.into()),
            recorder,
            metrics: metrics.clone(),
        }
    }

    /// Warns as long as another replica exists.
    pub(in crate::app) async fn run(self) {
        let mut changed = self.directory.changed();
        while self.handle.status().is_none() {
            sleep(CHECK_INTERVAL).await;
        }

        loop {
            if let Some((own, other)) = self.find_other_replica().await {
                self.warn(&own, &other);
                sleep(WARN_INTERVAL).await;
                continue;
            }

            tokio::select! {
                Ok(()) = changed.changed() => {}
                () = sleep(WARN_INTERVAL) => {}
            }
        }
    }

    /// This replica and another one, from a fresh list. A deleted pod may be listed for a moment longer.
    async fn find_other_replica(&self) -> Option<(Listed, Listed)> {
        let listed = self.directory.listed().await.ok()?;
        let (mut own, others): (Vec<Listed>, Vec<Listed>) = listed.into_iter().partition(|peer| peer.uid == self.uid);
        let pods = self.directory.pods(&others).await;
        let other = others.into_iter().find(|peer| pods.get(&peer.uid) != Some(&PodState::Gone))?;
        Some((own.pop()?, other))
    }

    fn warn(&self, own: &Listed, other: &Listed) {
        let why = Error::NeedIdentity.to_string();
        tracing::warn!(peer = %other, "{why}");
        self.metrics.peer_identity_missed();

        if let Some(namespace) = self.namespace.clone() {
            let pod = PodRef { namespace, name: own.name.clone(), uid: self.uid.clone() };
            self.recorder.announce(&pod, Announcement::NoPeerIdentity(why));
        }
    }
}
