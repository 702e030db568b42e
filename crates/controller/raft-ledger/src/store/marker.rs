//! The marker names the owner of a storage. It is the first record that is written to a new storage.
//!
//! A member's id stands for its vote and its log. Two processes with one id, or a process on another member's storage,
//! could elect two leaders. So storage that may belong to another member is rejected and left unchanged, and a storage
//! never gets a second id.

use serde::{Deserialize, Serialize};

use super::codec::{self, DecodeError, EncodeError};
use super::engine::{Batch, Family};
use super::handle::Store;
use super::keys;
use super::writer::StoreError;
use domain::format::Format;
use domain::ids::{ClusterId, Epoch, NodeId, PodUid, Timestamp};

/// The process that wants to use the storage.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claimant {
    /// A random id, used only for a new storage.
    pub fresh: NodeId,
    /// This pod; none outside of Kubernetes.
    pub pod: Option<PodUid>,
    /// Whether the storage is deleted with the pod (`emptyDir`, the container's own layer).
    pub bound_to_pod: bool,
    /// `namespace/service/clusterName`.
    pub owner: String,
    pub now: Timestamp,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Marker {
    /// The newest format of any record. Versions that do not know it leave the storage alone.
    format: u32,
    pub node: NodeId,
    /// The last pod that used it.
    pub pod: Option<PodUid>,
    /// Whether the storage is deleted with that pod.
    pub bound_to_pod: bool,
    /// `namespace/service/clusterName`.
    pub owner: String,
    pub cluster: Option<(ClusterId, Epoch)>,
    pub made: Timestamp,
}

/// Why the storage cannot be used. Nothing in it was changed.
#[derive(Debug, thiserror::Error)]
pub enum MarkerError {
    #[error(
        "the storage in raftDir belongs to pod {stored} and this is pod {own}: that pod may still run with the same \
         member id ({node}); give each replica its own directory, or empty this one, and it joins as a new member"
    )]
    OtherPod { stored: PodUid, own: PodUid, node: NodeId },
    #[error(
        "the storage in raftDir belongs to {stored} and this is {own} (namespace/service/raft.clusterName): correct \
         the configuration, or set another raftDir, or empty this one, and it joins as a new member"
    )]
    OtherCluster { stored: String, own: String },
    #[error(
        "the storage in raftDir has the format {found} and this version knows {} at most: run the newer version \
         again; to stay with this version, stop all replicas and empty the raftDir of each",
        Format::NEWEST
    )]
    Newer { found: u32 },
    #[error(
        "the Raft group has the format {0}, which this version does not know: run the version of the other replicas"
    )]
    NewerCluster(Format),
    #[error(
        "the storage in raftDir has records but no marker: it belongs to another program, or it is damaged; set \
         another raftDir, or empty this one, and it joins as a new member"
    )]
    Unmarked,
    #[error("the storage in raftDir is damaged: empty it, and it joins as a new member")]
    Damaged(#[source] DecodeError),
    #[error("the storage's marker cannot be written")]
    Encode(#[from] EncodeError),
    #[error("the storage's marker cannot be read or written")]
    Store(#[from] StoreError),
}

/// Reads the marker, if there is one. Checks only its format.
fn read(store: &Store) -> Result<Option<Marker>, MarkerError> {
    let Some(bytes) = store.get(Family::Meta, keys::MARKER)? else { return Ok(None) };
    // The first field is the format. A newer version may have changed all others.
    match codec::decode_start::<u32>(Family::Meta, keys::MARKER, &bytes) {
        Ok((format, _)) if format > Format::NEWEST.0.into() => return Err(MarkerError::Newer { found: format }),
        Err(DecodeError::Newer { found, .. }) => {
            return Err(MarkerError::Newer { found: found.into() });
        }
        _ => {}
    }

    codec::decode(Family::Meta, keys::MARKER, &bytes).map(Some).map_err(MarkerError::Damaged)
}

/// Claims the storage for `claimant`: writes a marker to an empty storage, or checks the one that exists.
pub async fn claim(store: &Store, claimant: Claimant) -> Result<Marker, MarkerError> {
    let Some(found) = read(store)? else {
        for family in Family::ALL {
            if store.last(family)?.is_some() {
                return Err(MarkerError::Unmarked);
            }
        }
        return save(store, Batch::default(), new_marker(claimant)).await;
    };
    check(&found, &claimant)?;

    let marker =
        Marker { pod: claimant.pod.or(found.pod.clone()), bound_to_pod: claimant.bound_to_pod, ..found.clone() };
    if marker == found { Ok(found) } else { save(store, Batch::default(), marker).await }
}

/// Stores the cluster and its epoch in the marker.
pub async fn join(store: &Store, cluster: ClusterId, epoch: Epoch) -> Result<Marker, MarkerError> {
    join_with(store, Batch::default(), cluster, epoch).await
}

/// Like [`join`], in one atomic batch with other changes.
pub async fn join_with(store: &Store, changes: Batch, cluster: ClusterId, epoch: Epoch) -> Result<Marker, MarkerError> {
    let stored = read(store)?.ok_or(MarkerError::Unmarked)?;
    save(store, changes, Marker { cluster: Some((cluster, epoch)), ..stored }).await
}

/// Raises the storage's format in the `batch` that writes a record of `format`. This is the whole migration: a crash or
/// a full disk leaves both changes or neither.
pub fn raise_format(store: &Store, batch: &mut Batch, format: Format) -> Result<(), MarkerError> {
    if format == Format::V1 {
        return Ok(());
    }
    if !format.is_known() {
        return Err(MarkerError::NewerCluster(format));
    }

    let stored = read(store)?.ok_or(MarkerError::Unmarked)?;
    let raised = Marker { format: stored.format.max(format.0.into()), ..stored };
    batch.put(Family::Meta, keys::MARKER, codec::encode(&raised)?);
    Ok(())
}

/// Deletes everything and creates a new member id, in one atomic batch.
pub async fn start_over(store: &Store, claimant: Claimant) -> Result<Marker, MarkerError> {
    let mut batch = Batch::default();
    for family in Family::ALL {
        batch.delete_range(family, keys::all());
    }
    save(store, batch, new_marker(claimant)).await
}

fn check(found: &Marker, claimant: &Claimant) -> Result<(), MarkerError> {
    if found.owner != claimant.owner {
        return Err(MarkerError::OtherCluster { stored: found.owner.clone(), own: claimant.owner.clone() });
    }

    match (&found.pod, &claimant.pod) {
        // If either side is bound to a pod, the storage is a copy, and the original may still be in use.
        (Some(stored), Some(own)) if stored != own && (found.bound_to_pod || claimant.bound_to_pod) => {
            Err(MarkerError::OtherPod { stored: stored.clone(), own: own.clone(), node: found.node })
        }
        _ => Ok(()),
    }
}

fn new_marker(claimant: Claimant) -> Marker {
    let Claimant { fresh, pod, bound_to_pod, owner, now } = claimant;
    Marker { format: Format::V1.0.into(), node: fresh, pod, bound_to_pod, owner, cluster: None, made: now }
}

async fn save(store: &Store, mut batch: Batch, marker: Marker) -> Result<Marker, MarkerError> {
    batch.put(Family::Meta, keys::MARKER, codec::encode(&marker)?);
    store.commit(batch).await?;
    Ok(marker)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::engine::{Engine, Record};
    use crate::store::test_support::MemEngine;

    const CLUSTER: (ClusterId, Epoch) = (ClusterId(7), Epoch(1));

    fn pod(uid: &str, bound_to_pod: bool) -> Claimant {
        let owner = "vault/kubernetes-vault/main".to_owned();
        Claimant { fresh: NodeId(1), pod: Some(uid.into()), bound_to_pod, owner, now: Timestamp(5) }
    }

    fn all_records(engine: &MemEngine) -> Vec<Vec<Record>> {
        Family::ALL.iter().map(|family| engine.scan(*family, keys::all(), usize::MAX).unwrap()).collect()
    }

    /// The storage of pod `a`, which has joined a cluster and has a log.
    async fn used(bound_to_pod: bool) -> (MemEngine, Store) {
        let engine = MemEngine::new();
        let store = Store::inline(engine.clone());
        claim(&store, pod("a", bound_to_pod)).await.unwrap();
        join(&store, CLUSTER.0, CLUSTER.1).await.unwrap();

        let mut batch = Batch::default();
        store.commit(batch.put(Family::Log, keys::log(1), "x").clone()).await.unwrap();
        (engine, store)
    }

    /// The error message of a rejected claim, which must not change the storage.
    async fn rejection(engine: &MemEngine, store: &Store, claimant: Claimant) -> String {
        let (before, writes) = (all_records(engine), engine.writes());
        let line = claim(store, claimant).await.unwrap_err().to_string();
        assert_eq!((all_records(engine), engine.writes()), (before, writes));
        assert_eq!(line.lines().count(), 1, "{line}");
        assert!(line.contains("raftDir"), "{line}");
        line
    }

    #[tokio::test]
    async fn member_id_survives_a_power_failure() {
        let (engine, _) = used(true).await;
        engine.crash();
        let store = Store::inline(engine.reopen());
        let marker = claim(&store, Claimant { fresh: NodeId(2), now: Timestamp(9), ..pod("a", true) }).await.unwrap();
        assert_eq!((marker.node, marker.made, marker.cluster), (NodeId(1), Timestamp(5), Some(CLUSTER)));
        assert_eq!(read(&store).unwrap(), Some(marker));
    }

    #[tokio::test]
    async fn bound_storage_of_another_pod_is_rejected() {
        for (made, claimed) in [(true, true), (true, false), (false, true)] {
            let (engine, store) = used(made).await;
            let line = rejection(&engine, &store, pod("b", claimed)).await;
            assert!(line.contains("belongs to pod a and this is pod b") && line.contains("0000000000000001"), "{line}");
        }
    }

    #[tokio::test]
    async fn persistent_storage_passes_to_the_next_pod() {
        let (_, store) = used(false).await;
        let marker = claim(&store, pod("b", false)).await.unwrap();
        assert_eq!((marker.node, marker.pod, marker.cluster), (NodeId(1), Some("b".into()), Some(CLUSTER)));
        assert_eq!(read(&store).unwrap().and_then(|marker| marker.pod), Some("b".into()));
    }

    #[tokio::test]
    async fn storage_of_another_cluster_is_rejected() {
        let (engine, store) = used(false).await;
        let line = rejection(&engine, &store, Claimant { owner: "vault/other/main".into(), ..pod("a", false) }).await;
        assert!(line.contains("belongs to vault/kubernetes-vault/main and this is vault/other/main"), "{line}");
    }

    #[tokio::test]
    async fn newer_storage_format_is_rejected() {
        let (engine, store) = used(false).await;
        let newer = Marker { format: 3, ..read(&store).unwrap().unwrap() };
        save(&store, Batch::default(), newer).await.unwrap();

        let line = rejection(&engine, &store, pod("a", false)).await;
        assert!(line.contains("has the format 3 and this version knows 2 at most: run the newer version"), "{line}");

        // Other fields.
        let mut batch = Batch::default();
        batch.put(Family::Meta, keys::MARKER, codec::encode(&(3_u32, "new")).unwrap());
        store.commit(batch).await.unwrap();

        let line = rejection(&engine, &store, pod("a", false)).await;
        assert!(line.contains("has the format 3"), "{line}");
    }

    #[tokio::test]
    async fn damaged_or_missing_marker_is_rejected() {
        let (engine, store) = used(false).await;
        engine.damage(Family::Meta, keys::MARKER, |bytes| bytes[2] ^= 1);

        let error = read(&store).unwrap_err();
        assert!(util::causes::with_causes(&error).contains("record `marker` of meta is damaged"), "{error}");

        rejection(&engine, &store, pod("a", false)).await;
        let mut batch = Batch::default();
        store.commit(batch.delete(Family::Meta, keys::MARKER).clone()).await.unwrap();
        assert!(rejection(&engine, &store, pod("a", false)).await.contains("no marker"));
    }

    #[tokio::test]
    async fn start_over_deletes_all_and_creates_a_member() {
        let (engine, store) = used(true).await;
        let marker = start_over(&store, Claimant { fresh: NodeId(2), ..pod("a", true) }).await.unwrap();
        assert_eq!((marker.node, marker.cluster), (NodeId(2), None));
        let counts: Vec<_> = all_records(&engine).iter().map(Vec::len).collect();
        assert_eq!((counts, engine.unsynced()), (vec![1, 0, 0], 0));
    }
}
