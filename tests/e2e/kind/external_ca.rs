//! `deploy/external-ca` on real nodes: one replica on each, with certificates from a Secret. Its files belong to
//! root, and the controller runs as the image's user.
//!
//! A testbed has only one user. Vault serves no TLS here; `secured.rs` has that.

use std::collections::BTreeSet;
use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Map, json};
use support::installation::cluster::Cluster;
use support::installation::controller::documents;
use support::installation::replicas::Replicas;
use support::installation::setup::Plan;
use tokio::process::Command;

use crate::helpers::plans::{EXTERNAL_CA, EXTERNAL_CA_SCRIPT, configured};

const PRIORITY_CLASS: &str = include_str!("../../../deploy/external-ca/priority-class.yaml");
const STATEFUL_SET: &str = include_str!("../../../deploy/external-ca/statefulset.yaml");
/// The files that examples/external-ca.sh creates for the replicas.
const FILES: [&str; 5] = ["ca.crt", "metrics.crt", "metrics.key", "peer.crt", "peer.key"];
const PODS: usize = 3;

testbed::cases! {
    ThreeNodes: replicas_read_their_certificates_from_a_secret,
}

async fn replicas_read_their_certificates_from_a_secret(cluster: Arc<Cluster>) -> Result<()> {
    let name = "external-ca";
    let system = format!("{name}-system");
    let folder = tempfile::tempdir()?;
    let mut script = Command::new("/bin/sh");
    let made =
        script.args(["-c", EXTERNAL_CA_SCRIPT]).env("NAMESPACE", &system).current_dir(folder.path()).output().await?;
    ensure!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));

    let mut files = Map::new();
    for file in FILES {
        files.insert(file.to_owned(), json!(std::fs::read_to_string(folder.path().join(file))?));
    }

    files.insert("vault-ca.crt".to_owned(), files["ca.crt"].clone());
    cluster.namespace(&system).await?;

    let meta = json!({"name": "kubernetes-vault-tls", "namespace": system});
    cluster.apply(&json!({"apiVersion": "v1", "kind": "Secret", "metadata": meta, "stringData": files})).await?;

    for object in documents(PRIORITY_CLASS)? {
        cluster.apply(&object).await?;
    }

    let set = documents(STATEFUL_SET)?.pop().context("no StatefulSet")?;
    let mut plan = Plan { replicas: Some(vec![set]), ..configured(name, EXTERNAL_CA)? };
    // The Vault beside kind serves plain HTTP. The testbed's case for this example covers Vault's TLS.
    plan.vault["tls"]["required"] = false.into();

    let replicas = Replicas::up(&cluster, plan).await?;
    replicas.settled(3).await?;

    let running = replicas.setup.controller.pods(&cluster).await?;
    let nodes: BTreeSet<_> = running.iter().filter_map(|pod| pod.spec.as_ref()?.node_name.as_deref()).collect();
    ensure!(nodes.len() == 3, "three replicas are on {nodes:?}");

    replicas.serve_new_pods("web", PODS).await?;
    replicas.served_once(PODS).await
}
