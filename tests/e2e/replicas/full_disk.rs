//! A full disk: its replica reports it and stops, the others deliver, and free space is all that it needs.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use support::installation::cluster::{Cluster, LIMIT, eventually};
use support::installation::controller::{NAME, persistent_set};
use support::installation::replicas::{Replicas, read};
use support::installation::setup::Plan;

const DIRECTORY: &str = "/var/lib/full-disk";
/// A replica takes 8 MiB, most of it reserved for its log. With less, the disk would be full too early.
const DISK_BYTES: u64 = 32 << 20;
/// The last block of a full disk may have room for a few deliveries, but not for this many.
const PODS: usize = 10;
/// The one line of a replica that stops names the place, the cause and the remedy.
const SAYS: [&str; 3] = [
    "/var/lib/kubernetes-vault",
    "no space is left on its device",
    "free up space or enlarge the volume, then restart",
];
/// The start that fills the disk, one that finds it full, and one that finds the remains of that one.
const STARTS: usize = 3;

testbed::cases! {
    #[slow] Testbed: a_replica_with_a_full_disk_stops_and_recovers,
}

async fn a_replica_with_a_full_disk_stops_and_recovers(cluster: Arc<Cluster>) -> Result<()> {
    let node = cluster.bed()?.nodes().first().context("no node")?;
    let mount = |pod: &str| Ok((pod.to_owned(), node.mount_disk(&format!("{DIRECTORY}/{pod}"), DISK_BYTES)?));
    let disks = [0, 1, 2].map(|index| mount(&format!("{NAME}-{index}")));
    let disks = disks.into_iter().collect::<Result<BTreeMap<_, _>>>()?;
    let plan = Plan { replicas: Some(vec![persistent_set(DIRECTORY)?]), ..Plan::new("full-disk") };
    let replicas = Replicas::up(&cluster, plan).await?;
    let victim = replicas.settled(3).await?;
    let nodes = replicas.nodes().await?;
    replicas.serve_new_pods("before", 1).await?;

    disks[&victim].fill()?;
    // The leader with the full disk cannot record its claim of the first pod.
    let meanwhile = replicas.setup.create_pods("meanwhile", PODS).await?;
    let leader = replicas.wait_for_lost_member(&victim, &nodes[&victim]).await?;
    replicas.served(&meanwhile).await?;
    replicas.with_logs(reports_full_disk(&replicas, &victim).await).await?;

    disks[&victim].clear()?;
    replicas.settled(3).await?;

    let now = replicas.nodes().await?;
    ensure!(now == nodes, "storage was lost: {nodes:?} became {now:?}");

    // With the leader partitioned, a majority needs the disk that was full.
    replicas.isolate(&leader).await?;

    let after = replicas.setup.create_pods("after", 1).await?;
    let served_after = replicas.served(&after).await;
    replicas.heal(&leader).await?;
    served_after?;
    replicas.settled(3).await?;
    replicas.served_once(1 + meanwhile.len() + after.len()).await
}

/// Waits until starts of `victim` have ended, each with one line and an exit code that causes a restart.
async fn reports_full_disk(replicas: &Replicas, victim: &str) -> Result<()> {
    let bed = replicas.setup.cluster.bed()?;
    let ended = eventually("starts that have ended", LIMIT, || async {
        let mut files = bed.node_of(replicas.namespace(), victim)?.log_files(replicas.namespace(), victim, NAME)?;
        // The last one may still run.
        files.pop();
        Ok((files.len() >= STARTS).then_some(files))
    });

    for file in ended.await? {
        let log = read(&file)?;
        let errors: Vec<&str> = log.lines().filter(|line| line.contains(" ERROR ")).collect();
        let clear = errors.len() == 1 && SAYS.iter().all(|words| errors[0].contains(words));
        ensure!(clear, "{} says {errors:#?} instead of {SAYS:?} in one line", file.display());
    }

    let ends = |pod: &serde_json::Value| {
        let status = &pod["status"]["containerStatuses"][0];
        ["state", "lastState"].iter().any(|state| status[state]["terminated"]["exitCode"] == 1)
    };
    replicas.setup.cluster.pod_when(replicas.namespace(), victim, "exit code 1", ends).await.map(drop)
}
