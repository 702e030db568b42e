//! Forms a cluster again from one survivor of a lost quorum.
//!
//! This is the only code that writes a configuration without Raft. All entries in the survivor's log count as
//! committed: it has the longest log that is left, so it has every acknowledged entry that is not lost. The new epoch,
//! the ledger and the configuration are one atomic batch.
//!
//! The caller makes sure that openraft is stopped, and that no quorum of the old configuration can answer.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use openraft::storage::RaftLogReader;
use openraft::{EntryPayload, Membership};

use crate::raft::running::Identity;
use crate::raft::storage::log_store::LogStore;
use crate::raft::storage::snapshot::{self, SnapshotStore};
use crate::raft::storage::state_machine::Machine;
use crate::raft::types::{SnapshotMeta, StoredMembership, term_of};
use crate::store::marker::{self, Marker};
use crate::store::{Family, Store, keys};
use domain::ids::Epoch;
use domain::membership::Member;

/// Makes this node the only voter of its cluster, in a new epoch, with the ledger in `store`. After an error nothing has
/// changed.
pub(crate) async fn with_single_voter(store: &Store, identity: Identity, member: Member) -> io::Result<Marker> {
    let Identity { node, cluster, epoch: Epoch(epoch) } = identity;
    let (_, shared) = Machine::load(store.clone())?;

    let mut log = LogStore::new(store.clone());
    let mut applied = shared.read(Clone::clone);
    let next = applied.log_id.map_or(0, |log_id| log_id.index() + 1);
    for entry in log.try_get_log_entries(next..).await? {
        applied.check_next(&entry.log_id)?;
        if let EntryPayload::Normal(command) = &entry.payload {
            applied.ledger.apply(command, term_of(&entry.log_id));
        }
        applied.log_id = Some(entry.log_id);
    }

    let last = applied.log_id.ok_or_else(|| io::Error::other("the log is empty"))?;
    let membership =
        Membership::new(vec![BTreeSet::from([node])], BTreeMap::from([(node, member)])).map_err(io::Error::other)?;
    let meta = SnapshotMeta { last_log_id: Some(last), last_membership: StoredMembership::new(Some(last), membership) };

    let ledger = snapshot::encode(&applied.ledger)?;
    let mut batch = SnapshotStore::new(store.clone()).replacement(&meta, &ledger).await?;
    batch.delete_range(Family::Log, keys::all());
    log.begin_after(&mut batch, &last)?;
    marker::join_with(store, batch, cluster, Epoch(epoch + 1)).await.map_err(io::Error::other)
}
