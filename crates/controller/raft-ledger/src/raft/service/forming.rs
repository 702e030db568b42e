//! Forms or joins a cluster: repeats probe rounds until this node can initialise or join one.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::{Error, FormingStatus, Service, myself};
use crate::raft::rpc::message::MemberRequest;
use crate::raft::running::Running;
use domain::bootstrap::{Decision, READY_WITHOUT_IDENTITY_AFTER};
use domain::ids::{ClusterId, Epoch};
use domain::membership::Member;
use domain::peers::NodeState;
use util::causes::with_causes;

/// The interval of probe rounds. A round is a read of the API and a probe of each peer, and delays the first cluster by
/// at most this time.
const ROUND_EVERY: Duration = Duration::from_millis(300);

impl Service {
    /// Returns once this node is in a cluster, which the marker then names.
    pub(super) async fn form(&mut self) -> Result<(Arc<Running>, Option<Member>), Error> {
        self.responder.reset(myself(&self.options), NodeState::Uninitialised);
        self.options.directory.urgent(true);

        let mut rounds = self.rounds();
        let mut changed = self.options.directory.changed();
        let mut kept_out_since = None;
        loop {
            let found = rounds.run_round().await;
            let kept_out = found.as_ref().is_some_and(|found| found.ruling.fails_on_identity_alone());
            kept_out_since = kept_out.then(|| kept_out_since.unwrap_or_else(Instant::now));

            // A node that is not listed yet has to wait.
            if let Some(found) = found
                && let Some(member) = self.member(&found.listed)
            {
                match found.ruling.decision {
                    Decision::Initialise => return Ok((self.initialise(member.clone()).await?, Some(member))),
                    Decision::Join { at, node, cluster, epoch } => {
                        let leader = (node, at.address);
                        let asked =
                            self.links(cluster, epoch).ask(leader, MemberRequest::Present(member.clone())).await;
                        let Err(why) = asked else {
                            self.mark(cluster, epoch).await?;
                            tracing::info!(%cluster, "joining the Raft group");
                            return Ok((self.start(cluster, epoch, true).await?, Some(member)));
                        };

                        let why = format!("Raft group {cluster} has not accepted this node yet: {}", with_causes(&why));
                        let reasons = found.ruling.reasons.iter().map(ToString::to_string);
                        rounds.log(&reasons.chain([why]).collect::<Vec<_>>());
                    }
                    Decision::NeedIdentity => return Err(Error::NeedIdentity),
                    Decision::StartOver { .. } | Decision::Stay => {}
                    Decision::Wait | Decision::ReadAgain | Decision::Conflict { .. } => {}
                }
            }

            self.forming.send_replace(FormingStatus {
                reasons: rounds.reasons(),
                ready_anyway: kept_out_since.is_some_and(|since| since.elapsed() >= READY_WITHOUT_IDENTITY_AFTER),
            });

            tokio::select! {
                () = sleep(ROUND_EVERY) => {}
                Ok(()) = changed.changed() => {}
            }
        }
    }

    /// Starts a cluster with this node alone. Others can join once the marker is written.
    async fn initialise(&mut self, member: Member) -> Result<Arc<Running>, Error> {
        let cluster = ClusterId(self.options.random.next_u64());
        tracing::info!(%cluster, "initialising a new Raft group");

        let running = self.start(cluster, Epoch(0), false).await?;
        running.mark_as_voter(&self.options.store).await.map_err(Error::Storage)?;

        let node = running.identity.node;
        let alone = BTreeMap::from([(node, member)]);
        running.raft.initialize(alone).await.map_err(|error| Error::Raft(error.to_string()))?;
        self.mark(cluster, Epoch(0)).await?;
        running.marked.store(true, Ordering::Relaxed);
        Ok(running)
    }
}
