//! Rolling updates from the last release to this version and back, while 50 pods start each second.
//!
//! They start from storage that the release wrote.

use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use support::installation::cluster::{Cluster, LIMIT, eventually, image};
use support::installation::controller::{NAME, Rbac, persistent_set, rename, stateful_set};
use support::installation::replicas::Replicas;
use support::installation::setup::Plan;
use support::paths::repository;
use support::programs::controller_image;
use support::releases;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::helpers::load::{check, delete_pods, run_pods};

/// The fixture's storage belongs to the service of this case.
const CASE: &str = "upgrade";
const RELEASED: &str = "kubernetes-vault/released";
const REPLICAS: usize = 3;
const FORMAT: u8 = 2;
/// Each part has this many addresses for its pods, because simulated pods need new ones.
const PODS_PER_PART: u16 = 10_000;
/// On the node, with a directory for each replica.
const DIRECTORY: &str = "/var/lib/upgrade";
const SEED: &str = "/var/lib/upgrade-seed";
/// Moves the storage of the fixture into the emptyDir. Later pods of this name find none.
const TAKE_SEED: &str = "if [ -d /seed/$POD_NAME ]; then cp -r /seed/$POD_NAME/. /raft && rm -r /seed/$POD_NAME; fi";

pub(crate) async fn run(cluster: &Arc<Cluster>, released: &Path) -> Result<()> {
    let node = cluster.bed()?.nodes().first().context("no node")?;
    node.add_image(RELEASED, controller_image(released))?;

    let mut none = persistent_set(DIRECTORY)?;
    none["spec"]["replicas"] = json!(0);
    let replicas = Replicas::up(cluster, Plan { replicas: Some(vec![none]), ..Plan::new(CASE) }).await?;

    let parts = [("kept", DIRECTORY, persistent_set(DIRECTORY)?, 0), ("ephemeral", SEED, seeded_set()?, PODS_PER_PART)];
    for (storage, directory, set, first_pod) in parts {
        unpack(releases::last().version, &node.host_path(&format!("{directory}/{NAME}-0"))?)?;
        start(&replicas, set).await?;

        there_and_back(&replicas, &format!("{storage} storage"), first_pod).await?;
        stop_all(&replicas).await?;
    }
    Ok(())
}

/// Waits until `status` of each replica shows the format that the release can open, and checks the metric.
async fn has_released_format(replicas: &Replicas) -> Result<()> {
    replicas.has_format(FORMAT).await?;

    let setup = &replicas.setup;
    let line = format!("\nkubernetesvault_ledger_format {FORMAT}\n");

    eventually("the format in the metric", LIMIT, || async {
        let metrics = setup.controller.metrics_of(&setup.cluster, &format!("{NAME}-0")).await?;
        Ok(metrics.contains(&line).then_some(()))
    })
    .await
}

async fn stop_all(replicas: &Replicas) -> Result<()> {
    replicas.scale(0).await?;
    eventually("end of all replicas", LIMIT, || async { Ok(replicas.uids().await?.is_empty().then_some(())) }).await
}

/// Starts the released version. The replica with the fixture starts alone: otherwise the others may form a cluster
/// before it runs.
async fn start(replicas: &Replicas, mut set: Value) -> Result<()> {
    rename(&mut set, replicas.namespace(), Rbac::Cluster);
    set["spec"]["template"]["spec"]["containers"][0]["image"] = json!(RELEASED);
    set["spec"]["replicas"] = json!(1);
    replicas.setup.cluster.apply(&set).await?;
    replicas.settled(1).await?;

    replicas.scale(REPLICAS).await?;
    replicas.settled(REPLICAS).await.map(drop)
}

async fn there_and_back(replicas: &Replicas, storage: &str, first: u16) -> Result<()> {
    let (before, known) = (snapshot(replicas).await?, replicas.setup.secret_ids().await?.len());
    let client = &replicas.setup.cluster.client;
    let (stop, stopped) = watch::channel(false);
    let workload = tokio::spawn(run_pods(client.clone(), CASE, first, stopped));

    let updated = async {
        update(replicas, &image("controller")).await?;
        has_released_format(replicas).await?;
        eventually("new snapshot", LIMIT, || async { Ok((snapshot(replicas).await? > before).then_some(())) }).await?;

        update(replicas, RELEASED).await?;
        has_released_format(replicas).await
    };
    let updated = updated.await;
    stop.send_replace(true);
    replicas.with_logs(updated).await?;

    let served = replicas.with_logs(workload.await?).await?;
    replicas.with_logs(check(replicas, known, &served, storage).await).await?;
    delete_pods(client, CASE).await
}

/// Replaces all replicas, one at a time.
async fn update(replicas: &Replicas, image: &str) -> Result<()> {
    let (old, since) = (replicas.uids().await?, Instant::now());
    let containers = json!([{"name": NAME, "image": image}]);
    let patch = json!({"spec": {"template": {"spec": {"containers": containers}}}});

    replicas.patch_strategic("StatefulSet", &patch).await?;
    replicas.replaced(&old).await?;
    eprintln!("updated to {image} in {:?}", since.elapsed());
    Ok(())
}

/// The last entry in a snapshot of any replica.
async fn snapshot(replicas: &Replicas) -> Result<u64> {
    let all = replicas.statuses().await?;
    Ok(all.iter().filter_map(|seen| seen.status["log"]["snapshot"].as_u64()).max().unwrap_or_default())
}

/// The StatefulSet with an emptyDir, and an init container that puts the fixture into that of the first replica.
fn seeded_set() -> Result<Value> {
    let mut set = stateful_set()?;
    let spec = &mut set["spec"]["template"]["spec"];
    let name = json!({"name": "POD_NAME", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}});
    spec["initContainers"] = json!([{
        "name": "seed", "image": "shell", "command": ["/bin/sh", "-c", TAKE_SEED],
        "env": [{"name": "PATH", "value": "/usr/bin:/bin"}, name],
        "volumeMounts": [{"name": "seed", "mountPath": "/seed"}, {"name": "raft", "mountPath": "/raft"}],
    }]);

    let volume = json!({"name": "seed", "hostPath": {"path": SEED, "type": "DirectoryOrCreate"}});
    spec["volumes"].as_array_mut().context("no volumes")?.push(volume);
    Ok(set)
}

/// The fixture's next snapshot is due after a few hundred deliveries.
fn unpack(name: &str, directory: &Path) -> Result<()> {
    std::fs::create_dir_all(directory)?;
    let archive = repository().join(format!("tests/fixtures/released/storage/{name}.tar.gz"));
    let unpacked = Command::new("tar").arg("-xzf").arg(archive).arg("-C").arg(directory).status()?;
    ensure!(unpacked.success(), "tar: {unpacked}");
    Ok(())
}
