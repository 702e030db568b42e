//! Lists the pods that the user has selected, and those that write their Kubernetes Secrets.

use std::collections::{BTreeMap, BTreeSet};

use api_clients::cluster::Cluster;
use verdicts::{KnownSecret, Name, Pod, PodObject, Reader};

use crate::error::Error;
use crate::flags::Flags;

#[derive(Default)]
pub(super) struct Pods {
    pub(super) ours: Vec<Pod>,
    pub(super) readers: Vec<Reader>,
    /// The objects in which a reference would stay text, for each workload.
    pub(super) unchecked: BTreeMap<Name, BTreeSet<String>>,
    /// The Secrets of ours that no pod writes. Only a proof needs them.
    pub(super) without_writer: Vec<KnownSecret>,
    pub(super) has_seen_pod: bool,
}

impl Pods {
    pub(super) async fn list(cluster: &Cluster, flags: &Flags, is_for_proof: bool) -> Result<Self, Error> {
        let mut pods = Self::default();
        let parse = |object: &PodObject| {
            pods.has_seen_pod = true;
            pods.readers.extend(Reader::of(object));
            pods.unchecked.entry(object.workload()).or_default().extend(object.unchecked_objects());
            Pod::of(object)
        };
        pods.ours = cluster.pods_and_version(parse).await?.0;

        let mut writers = if flags.selector.is_some() { cluster.writers().await? } else { Vec::new() };
        if is_for_proof {
            let all = Vec::from_iter(pods.ours.iter().chain(&writers).filter(|pod| pod.is_writer()));
            pods.without_writer = cluster.written_secrets().await?;
            pods.without_writer
                .retain(|KnownSecret { name, .. }| !all.iter().any(|pod| pod.writes(&name.namespace, &name.name)));
        }

        writers.retain(|writer| {
            pods.readers.iter().any(|reader| writer.writes_secret_of(reader))
                && !pods.ours.iter().any(|pod| pod.uid == writer.uid)
        });
        pods.ours.append(&mut writers);
        Ok(pods)
    }
}
