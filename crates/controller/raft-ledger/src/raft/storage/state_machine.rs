//! Raft's state machine: the [`Ledger`] in memory, and the position of the last applied entry.
//!
//! The disk has a snapshot and the later log. A restart loads the snapshot and applies the log again. `apply` depends
//! only on the log, so all replicas have the same ledger.

use std::io;

use futures::{Stream, TryStreamExt};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend};

use super::applied::{Applied, SharedLedger};
use super::snapshot::{self, Builder, SnapshotStore};
use crate::raft::types::{LogId, Snapshot, SnapshotMeta, StoredMembership, TypeConfig, term_of};
use crate::store::Store;
use domain::ledger::Reply;

/// A snapshot writes the whole ledger. It is made once the log has grown by one entry for this many entries in the
/// ledger. So snapshots write only a few times as much as the log, whatever the ledger's size. With a full ledger
/// ([`domain::ledger::MAX_ENTRIES`]) the log grows to 8 MiB, which is replayed in a fraction of a second.
const ENTRIES_PER_LOGGED: u64 = 2;

pub(crate) struct Machine {
    shared: SharedLedger,
    pub(crate) snapshots: SnapshotStore,
    /// The last entry in the newest snapshot.
    snapshot: u64,
}

impl Machine {
    /// Loads the newest snapshot in `store`. An error names the damaged record.
    pub(crate) fn load(store: Store) -> io::Result<(Self, SharedLedger)> {
        let snapshots = SnapshotStore::new(store);
        let applied = match snapshots.get()? {
            Some(found) => snapshot::decode(&found.meta, &found.snapshot)?,
            None => Applied::default(),
        };
        let snapshot = index(applied.log_id.as_ref());
        let shared = SharedLedger::new(applied);
        Ok((Self { shared: shared.clone(), snapshots, snapshot }, shared))
    }
}

impl RaftStateMachine<TypeConfig> for Machine {
    type SnapshotData = Vec<u8>;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        Ok(self.shared.read(|applied| (applied.log_id, applied.membership.clone())))
    }

    async fn apply<Strm>(&mut self, mut entries: Strm) -> Result<(), io::Error>
    where
        Strm: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin + OptionalSend,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            let reply = self.shared.write(|applied| {
                applied.check_next(&entry.log_id)?;
                applied.log_id = Some(entry.log_id);

                Ok::<_, io::Error>(match &entry.payload {
                    EntryPayload::Blank => Reply::Done,
                    EntryPayload::Normal(command) => applied.ledger.apply(command, term_of(&entry.log_id)),
                    EntryPayload::Membership(membership) => {
                        applied.membership = StoredMembership::new(Some(entry.log_id), membership.clone());
                        Reply::Done
                    }
                })
            })?;

            if let Some(responder) = responder {
                responder.send(reply);
            }
        }

        Ok(())
    }

    async fn try_create_snapshot_builder(&mut self, force: bool) -> Option<Builder> {
        let is_due = self.shared.read(|applied| {
            let since = index(applied.log_id.as_ref()).saturating_sub(self.snapshot);
            since >= applied.ledger.len() as u64 / ENTRIES_PER_LOGGED
        });
        match force || is_due {
            true => Some(self.get_snapshot_builder().await),
            false => None,
        }
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        // openraft applies no entries meanwhile, so the ledger, the entry and the configuration match.
        let applied = self.shared.read(Applied::clone);
        self.snapshot = index(applied.log_id.as_ref());
        Builder::new(self.snapshots.clone(), applied)
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, data: Vec<u8>) -> Result<(), io::Error> {
        let applied = self.snapshots.install(meta, data).await?;
        self.snapshot = index(applied.log_id.as_ref());
        self.shared.write(|current| *current = applied);
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot>, io::Error> {
        let snapshots = self.snapshots.clone();
        self.snapshots.store().run_blocking(move || snapshots.get()).await?
    }
}

fn index(log_id: Option<&LogId>) -> u64 {
    log_id.map_or(0, LogId::index)
}

#[cfg(test)]
mod tests {
    use futures::stream;
    use openraft::RaftSnapshotBuilder;

    use super::*;
    use crate::raft::tests::{blank, log_id};
    use crate::raft::types::Entry;
    use crate::store::test_support::MemEngine;
    use crate::store::{Family, keys};
    use domain::ids::{AttemptId, BootId, ContainerId, InstanceKey, PodRef, PodUid, RoleName, Timestamp};
    use domain::ledger::{Claim, Command, Proposer};

    fn claim(index: u64) -> Entry {
        let uid = PodUid::from(format!("pod-{index}").as_str());
        let container_id = ContainerId::from("c");
        let command = Command::Claim(Claim {
            key: InstanceKey { pod: uid.clone(), container: "install".into(), container_id, generation: 0 },
            attempt: AttemptId::from("a"),
            pod: PodRef { namespace: "n".into(), name: "p".into(), uid },
            role: RoleName::parse("r").unwrap(),
            by: Proposer { term: term_of(&log_id(index)), boot: BootId(1) },
            at: Timestamp(1),
        });
        Entry { log_id: log_id(index), payload: EntryPayload::Normal(command) }
    }

    /// Entry 0 is blank, so the ledger has `through` entries.
    async fn apply(machine: &mut Machine, through: u64) {
        let next = machine.shared.read(|applied| applied.log_id).map_or(0, |last| last.index() + 1);
        let entry = |index| if index == 0 { blank(0) } else { claim(index) };
        let entries: Vec<_> = (next..=through).map(|index| Ok((entry(index), None))).collect();
        machine.apply(stream::iter(entries)).await.unwrap();
    }

    #[tokio::test]
    async fn entry_after_a_gap_is_not_applied() {
        let (mut machine, ledger) = Machine::load(Store::inline(MemEngine::new())).unwrap();
        apply(&mut machine, 5).await;

        for wrong in [7, 5, 0] {
            let error = machine.apply(stream::iter([Ok((claim(wrong), None))])).await.unwrap_err().to_string();
            assert!(error.contains("does not follow the last applied one"), "{error}");
            assert_eq!(ledger.read(|applied| (applied.log_id, applied.ledger.len())), (Some(log_id(5)), 5));
        }

        let (mut empty, _) = Machine::load(Store::inline(MemEngine::new())).unwrap();
        assert!(empty.apply(stream::iter([Ok((claim(1), None))])).await.is_err());
    }

    #[tokio::test]
    async fn snapshot_is_made_once_the_log_has_grown() {
        let (mut machine, ledger) = Machine::load(Store::inline(MemEngine::new())).unwrap();
        apply(&mut machine, 1_000).await;

        let mut builder = machine.try_create_snapshot_builder(false).await.expect("the first one is due");
        builder.build_snapshot().await.unwrap();
        apply(&mut machine, 1_100).await;
        assert_eq!(ledger.read(|applied| applied.ledger.len()), 1_100);
        assert!(machine.try_create_snapshot_builder(false).await.is_none(), "100 entries for 1,100");
        assert!(machine.try_create_snapshot_builder(true).await.is_some(), "forced");

        apply(&mut machine, 3_000).await;
        assert!(machine.try_create_snapshot_builder(false).await.is_some(), "1,900 entries for 3,000");

        // A restart knows the last entry in the snapshot.
        let (mut machine, _) = Machine::load(machine.snapshots.store().clone()).unwrap();
        assert!(machine.try_create_snapshot_builder(false).await.is_none(), "nothing is newer than the snapshot");
    }

    #[tokio::test]
    async fn truncated_snapshot_is_rejected() {
        let engine = MemEngine::new();
        let (mut machine, _) = Machine::load(Store::inline(engine.clone())).unwrap();
        apply(&mut machine, 10).await;

        let whole = machine.get_snapshot_builder().await.build_snapshot().await.unwrap().snapshot;
        assert!(engine.damage(Family::Snapshot, &keys::snapshot_piece(0, 0), |bytes| bytes.truncate(100)));

        let error = Machine::load(Store::inline(engine)).err().expect("loading should fail");
        let expected = format!("it ends after 100 of {} bytes; empty raftDir", whole.len());
        assert!(error.to_string().contains(&expected), "{error}");
    }
}
