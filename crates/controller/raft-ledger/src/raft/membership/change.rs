//! Writes one change of the configuration to the log.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use openraft::errors::{ChangeMembershipError, ClientWriteError, RaftError};
use openraft::{ChangeMembers, EntryPayload, Precondition};
use tokio::time::timeout;

use crate::raft::running::Running;
use crate::raft::types::{Membership, TypeConfig};
use domain::ids::NodeId;
use domain::membership::{Change, Member};

/// A change is one or two entries, each with a round trip and a sync. Without a majority it would wait forever.
const CHANGE_LIMIT: Duration = Duration::from_secs(5);

/// Returns false if the change is not possible now.
pub(in crate::raft) async fn make(running: &Running, change: Change) -> bool {
    tracing::info!("changing the configuration: {change}");

    let cause = match timeout(CHANGE_LIMIT, commit(running, change)).await {
        Ok(Ok(())) => return true,
        Ok(Err(cause)) => cause,
        Err(_) => "a majority does not answer in time".to_owned(),
    };

    tracing::info!("cannot change the configuration: {cause}");
    false
}

async fn commit(running: &Running, change: Change) -> Result<(), String> {
    let members = match change {
        Change::SetVoters(voters) => {
            commit_joint(running, voters.clone()).await?;
            ChangeMembers::ReplaceAllVoters(voters)
        }
        Change::FinishJoint(voters) => ChangeMembers::ReplaceAllVoters(voters),
        Change::AddLearner(node, member) => ChangeMembers::AddNodes([(node, member)].into()),
        Change::UpdateMember(node, member) => ChangeMembers::SetNodes([(node, member)].into()),
        Change::RemoveLearner(node) => ChangeMembers::RemoveNodes([node].into()),
    };

    running.raft.change_membership(members, true).await.map(drop).map_err(plain)
}

/// For a change by one voter, openraft would write only the new voters. But the old ones may have committed more
/// entries, so each replica must find them in its log before it forms the cluster again.
pub(in crate::raft) async fn commit_joint(running: &Running, new: BTreeSet<NodeId>) -> Result<(), String> {
    let current = running.metrics().membership_config;
    let old = current.membership().get_joint_config().last().cloned().unwrap_or_default();
    let members: BTreeMap<NodeId, Member> =
        current.membership().nodes().map(|(node, member)| (*node, member.clone())).collect();

    let joint = Membership::new(vec![old, new], members).map_err(|error| error.to_string())?;
    let unchanged = Precondition::LastMembershipLogId { last_membership_log_id: *current.log_id() };

    running.raft.append_membership(joint, EntryPayload::Blank, [unchanged]).await.map(drop).map_err(plain)
}

/// openraft prints the usual causes with Rust's debug output.
fn plain(error: RaftError<TypeConfig, ClientWriteError<TypeConfig>>) -> String {
    match error {
        RaftError::APIError(ClientWriteError::ForwardToLeader(_) | ClientWriteError::LogEntryDiscarded(_)) => {
            "this replica is no longer the leader".to_owned()
        }
        RaftError::APIError(ClientWriteError::ChangeMembershipError(
            ChangeMembershipError::InProgress(_) | ChangeMembershipError::UncommittedLeaderLog(_),
        )) => "an earlier entry is not committed yet".to_owned(),
        RaftError::APIError(other) => other.to_string(),
        RaftError::Fatal(fatal) => fatal.to_string(),
    }
}
