//! Rolling updates from the released version to this one and back, while 50 pods start each second. Then the
//! upgrade of the format, after which the released version is refused.
//!
//! `scripts/released 0.1.0` builds the released controller.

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
use tokio::sync::watch;
use tokio::time::Instant;

use crate::helpers::load::{check, delete_pods, run_pod, run_pods};

/// The fixture's storage belongs to the service of this case.
const CASE: &str = "upgrade";
const RELEASED: &str = "kubernetes-vault/released";
const REPLICAS: usize = 3;
/// The number of the first pod in the second part. Its address must be new.
const SECOND_PODS: u16 = 20_000;
/// On the node, a folder for each replica.
const DIRECTORY: &str = "/var/lib/upgrade";
const SEED: &str = "/var/lib/upgrade-seed";
/// Moves the storage of the fixture into the emptyDir. Later pods of this name find none.
const TAKE_SEED: &str = "if [ -d /seed/$POD_NAME ]; then cp -r /seed/$POD_NAME/. /raft && rm -r /seed/$POD_NAME; fi";

pub(crate) async fn run(cluster: &Arc<Cluster>, released: &Path) -> Result<()> {
    let node = cluster.bed()?.nodes().first().context("no node")?;
    node.add_image(RELEASED, controller_image(released))?;
    unpack(&node.host_path(&format!("{DIRECTORY}/{NAME}-0"))?)?;
    let mut none = persistent_set(DIRECTORY)?;
    none["spec"]["replicas"] = json!(0);
    let raft = json!({"rollbackWindow": "$ROLLBACK_WINDOW"});
    let replicas = Replicas::up(cluster, Plan { raft, replicas: Some(vec![none]), ..Plan::new(CASE) }).await?;
    start(&replicas, persistent_set(DIRECTORY)?).await?;
    there_and_back(&replicas, "kept storage", 0).await?;
    upgrade(&replicas, SECOND_PODS - 1, "has the format 2 and this version knows 1").await?;

    stop_all(&replicas).await?;
    unpack(&node.host_path(&format!("{SEED}/{NAME}-0"))?)?;
    start(&replicas, seeded_set()?).await?;
    there_and_back(&replicas, "empty storage", SECOND_PODS).await?;
    upgrade(&replicas, 2 * SECOND_PODS, "the cluster has the format 2, and this replica knows 1 at most").await?;
    // The rollback that docs/upgrading.md gives.
    stop_all(&replicas).await?;
    replicas.scale(REPLICAS).await?;
    replicas.settled(REPLICAS).await?;
    serve_one(&replicas, 2 * SECOND_PODS + 1).await
}

/// Updates without a rollback window. The first replica of a rollback then logs `refusal`, and the others serve `pod`.
async fn upgrade(replicas: &Replicas, pod: u16, refusal: &str) -> Result<()> {
    update(replicas, &image("controller"), "0s").await?;
    let upgraded = eventually("format 2 on all replicas", LIMIT, || async {
        Ok(replicas.statuses().await?.iter().all(|seen| seen.status["ledger"]["format"] == 2).then_some(()))
    });
    replicas.with_logs(upgraded.await).await?;

    let metrics = replicas.setup.controller.metrics_of(&replicas.setup.cluster, &format!("{NAME}-0")).await?;
    ensure!(metrics.contains("\nkubernetesvault_ledger_format 2\n"), "the metric does not show the format");

    set_version(replicas, RELEASED, "").await?;
    let refused = eventually("refusal of the released version", LIMIT, || async {
        // A StatefulSet may begin with any replica that is not ready yet.
        for index in 0..REPLICAS {
            let log = replicas.setup.cluster.logs(replicas.namespace(), &format!("{NAME}-{index}"), NAME).await;
            if log.is_ok_and(|log| log.contains(refusal)) {
                return Ok(Some(()));
            }
        }

        Ok(None)
    });

    replicas.with_logs(refused.await).await?;
    serve_one(replicas, pod).await
}

async fn serve_one(replicas: &Replicas, pod: u16) -> Result<()> {
    let client = &replicas.setup.cluster.client;
    replicas.with_logs(run_pod(client.clone(), CASE, pod).await).await?;
    delete_pods(client, CASE).await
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
    replicas.scale(REPLICAS).await
}

async fn there_and_back(replicas: &Replicas, storage: &str, first: u16) -> Result<()> {
    replicas.settled(REPLICAS).await?;
    let (before, known) = (snapshot(replicas).await?, replicas.setup.secret_ids().await?.len());
    let client = &replicas.setup.cluster.client;
    let (stop, stopped) = watch::channel(false);
    let workload = tokio::spawn(run_pods(client.clone(), CASE, first, stopped));

    let updated = async {
        update(replicas, &image("controller"), "").await?;
        eventually("new snapshot", LIMIT, || async { Ok((snapshot(replicas).await? > before).then_some(())) }).await?;
        update(replicas, RELEASED, "").await
    };
    let updated = updated.await;
    stop.send_replace(true);
    replicas.with_logs(updated).await?;

    let served = replicas.with_logs(workload.await?).await?;
    replicas.with_logs(check(replicas, known, &served, storage).await).await?;
    delete_pods(client, CASE).await
}

/// Starts a rolling update. An empty `rollback_window` is the default.
async fn set_version(replicas: &Replicas, image: &str, rollback_window: &str) -> Result<()> {
    let env = json!([{"name": "ROLLBACK_WINDOW", "value": rollback_window}]);
    let containers = json!([{"name": NAME, "image": image, "env": env}]);
    replicas.patch_strategic("StatefulSet", &json!({"spec": {"template": {"spec": {"containers": containers}}}})).await
}

/// Replaces all replicas, one at a time.
async fn update(replicas: &Replicas, image: &str, rollback_window: &str) -> Result<()> {
    let (old, since) = (replicas.uids().await?, Instant::now());
    set_version(replicas, image, rollback_window).await?;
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
fn unpack(folder: &Path) -> Result<()> {
    std::fs::create_dir_all(folder)?;
    let archive = repository().join("tests/fixtures/released/storage/0.1.0.tar.gz");
    let unpacked = Command::new("tar").arg("-xzf").arg(archive).arg("-C").arg(folder).status()?;
    ensure!(unpacked.success(), "tar: {unpacked}");
    Ok(())
}
