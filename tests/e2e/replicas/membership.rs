//! Replicas that join, leave or lose their storage: the cluster repairs itself, and pods are served once.

use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use futures::FutureExt as _;
use futures::future::try_join_all;
use serde_json::json;
use support::installation::cluster::{Cluster, LIMIT, eventually};
use support::installation::controller::{NAME, persistent_set, sample, stateful_set};
use support::installation::replicas::{Replicas, read};
use support::installation::setup::Plan;
use testbed::Signal;

use crate::helpers::plans::with_token_file;

testbed::cases! {
    #[slow] Node: one_replica_grows_to_three_and_shrinks_to_one,
    #[slow] Testbed: replicas_with_volumes_can_leave_when_scaled_down,
    #[slow] Testbed: lost_storage_is_replaced_from_other_replicas,
    #[slow] Testbed: recover_restores_a_cluster_that_lost_two_volumes,
    #[slow] Testbed: replicas_without_a_shared_secret_name_the_remedy,
}

async fn one_replica_grows_to_three_and_shrinks_to_one(cluster: Arc<Cluster>) -> Result<()> {
    let mut set = stateful_set()?;
    set["spec"]["replicas"] = json!(1);
    let replicas = Replicas::up(&cluster, Plan { replicas: Some(vec![set]), ..Plan::new("scale") }).await?;
    up_and_down(&replicas).await
}

async fn replicas_with_volumes_can_leave_when_scaled_down(cluster: Arc<Cluster>) -> Result<()> {
    let mut set = persistent_set("/var/lib/scale-lasting")?;
    set["spec"]["replicas"] = json!(1);

    let raft = json!({"leaveOnTerminate": "always"});
    let replicas =
        Replicas::up(&cluster, Plan { replicas: Some(vec![set]), raft, ..Plan::new("scale-lasting") }).await?;
    up_and_down(&replicas).await?;

    // The replicas that left return with their old storage.
    replicas.scale(3).await?;
    replicas.settled(3).await?;
    replicas.serve_new_pods("again", 1).await?;
    replicas.served_once(4).await
}

async fn up_and_down(replicas: &Replicas) -> Result<()> {
    replicas.settled(1).await?;
    replicas.serve_new_pods("one", 1).await?;
    replicas.scale(3).await?;
    replicas.settled(3).await?;
    replicas.serve_new_pods("three", 1).await?;
    replicas.scale(1).await?;
    replicas.settled(1).await?;
    replicas.serve_new_pods("last", 1).await?;
    replicas.served_once(3).await
}

/// The storage is in the container, as in an installation of the Go version: a restart loses it.
async fn lost_storage_is_replaced_from_other_replicas(cluster: Arc<Cluster>) -> Result<()> {
    let mut set = stateful_set()?;
    let spec = &mut set["spec"]["template"]["spec"];
    let container = &mut spec["containers"][0];
    container["securityContext"]["readOnlyRootFilesystem"] = json!(false);
    container["volumeMounts"].as_array_mut().context("no mounts")?.retain(|mount| mount["name"] != "raft");
    spec["volumes"].as_array_mut().context("no volumes")?.retain(|volume| volume["name"] != "raft");

    let replicas = Replicas::up(&cluster, Plan { replicas: Some(vec![set]), ..Plan::new("lost") }).await?;
    let mut leader = replicas.settled(3).await?;
    replicas.serve_new_pods("before", 1).await?;

    for (count, what) in [(1, "one"), (2, "two"), (3, "three")] {
        let was = replicas.nodes().await?;
        let pods = replicas.pods().await?;
        // With two victims, the leader is one of them.
        let victims: Vec<&String> = match count {
            1 => pods.iter().filter(|pod| **pod != leader).take(1).collect(),
            2 => pods.iter().filter(|pod| **pod == leader).chain(pods.iter().find(|pod| **pod != leader)).collect(),
            _ => pods.iter().collect(),
        };

        victims.iter().try_for_each(|pod| replicas.signal(pod, Signal::KILL))?;
        replicas.restarted(&victims, &was).await?;
        leader = replicas.settled(3).await?;

        let now = replicas.nodes().await?;
        let new = now.values().filter(|node| !was.values().any(|old| old == *node)).count();
        ensure!(new == count, "{what}: {new} new nodes: {was:?} became {now:?}");

        replicas.serve_new_pods(what, 1).await?;
    }

    // A greeting from the old cluster would otherwise count for a minute.
    eventually("one cluster in each status", LIMIT / 4, || async {
        let statuses = replicas.statuses().await?;
        Ok(statuses.iter().all(|seen| seen.status["anotherClusterMetMs"].is_null()).then_some(()))
    })
    .await?;

    replicas.served_once(4).await
}

/// Two of three volumes come back empty. Their data may still exist elsewhere, so the cluster waits for an operator.
async fn recover_restores_a_cluster_that_lost_two_volumes(cluster: Arc<Cluster>) -> Result<()> {
    let set = persistent_set("/var/lib/recovered")?;
    let replicas = Replicas::up(&cluster, Plan { replicas: Some(vec![set]), ..Plan::new("recovered") }).await?;
    let leader = replicas.settled(3).await?;
    replicas.serve_new_pods("before", 1).await?;

    let (was, pods) = (replicas.nodes().await?, replicas.pods().await?);
    let survivor = pods.iter().find(|pod| **pod != leader).context("no follower")?;
    let lost: Vec<&String> = pods.iter().filter(|pod| *pod != survivor).collect();
    for pod in &lost {
        // The process is stopped, so that it writes nothing more to the old storage.
        replicas.signal(pod, Signal::STOP)?;
        cluster.shell(replicas.namespace(), pod, NAME, "rm -rf /var/lib/kubernetes-vault/*").await?;
        replicas.signal(pod, Signal::KILL)?;
    }

    replicas.restarted(&lost, &was).await?;
    let mut voters: Vec<&str> = lost.iter().map(|pod| was[*pod].as_str()).collect();
    voters.sort_unstable();

    let node = &was[survivor];
    let plan = [
        format!("With --yes, node {node}, which has the newest log"),
        "forms the Raft group again from its own ledger, with epoch 1".to_owned(),
        format!("The voters {} were not found: entries that only they have stored are lost", voters.join(", ")),
        "Nothing was changed yet. The quorum is lost.".to_owned(),
        "Make sure that they are permanently lost before you continue.".to_owned(),
    ];
    recover(&replicas, survivor, &["recover"], &[&plan[..], &pods].concat()).await?;

    let done =
        [format!("Node {node} has formed the Raft group again, with epoch 1. The others join it automatically.")];
    recover(&replicas, survivor, &["recover", "--yes"], &done).await?;
    replicas.settled(3).await?;
    replicas.serve_new_pods("after", 1).await?;
    replicas.served_once(2).await
}

/// Runs the command until it succeeds with this output.
async fn recover(replicas: &Replicas, pod: &str, command: &[&str], says: &[String]) -> Result<()> {
    let found = eventually("cluster that can be formed again", LIMIT, || async {
        let output = replicas.run(pod, command).await?;
        let printed = String::from_utf8(output.stdout)?;
        // The command wraps lines at the terminal's width.
        let text = printed.split_whitespace().collect::<Vec<_>>().join(" ");
        let missing: Vec<&String> = says.iter().filter(|words| !text.contains(*words)).collect();
        ensure!(output.status.success() && missing.is_empty(), "{command:?} does not say {missing:?}:\n{printed}");
        Ok(Some(()))
    });
    replicas.with_logs(found.await).await
}

/// With a token file, the replicas share no secret.
async fn replicas_without_a_shared_secret_name_the_remedy(cluster: Arc<Cluster>) -> Result<()> {
    let without = async {
        let replicas = Replicas::up(&cluster, with_token_file("nameless")).await?;
        replicas.wait_for_line("raft.secrets").await?;

        let exited = |pod: &serde_json::Value| {
            ["state", "lastState"]
                .iter()
                .any(|state| pod["status"]["containerStatuses"][0][state]["terminated"]["exitCode"] == 2)
        };

        let pods = ["kubernetes-vault-0", "kubernetes-vault-1", "kubernetes-vault-2"];
        let ends =
            pods.map(|pod| Box::pin(cluster.pod_when(replicas.namespace(), pod, "exit code 2", exited)).boxed_local());
        futures::future::select_ok(ends).await?;
        anyhow::Ok(())
    };

    let with = async {
        let secret = "9f2d6c1b8a7e4053d1c2b3a4958677e0f1e2d3c4b5a69788796a5b4c3d2e1f00";
        let plan = Plan { raft: json!({"secrets": [secret]}), ..with_token_file("named") };
        let replicas = Replicas::up(&cluster, plan).await?;
        replicas.settled(3).await?;
        replicas.serve_new_pods("web", 1).await
    };

    let grown = async {
        let mut set = stateful_set()?;
        set["spec"]["replicas"] = json!(1);

        let replicas = Replicas::up(&cluster, Plan { replicas: Some(vec![set]), ..with_token_file("alone") }).await?;
        let first = replicas.settled(1).await?;
        replicas.scale(2).await?;

        let event = cluster.event(replicas.namespace(), &first, "NoPeerIdentity", "raft.secrets").await;
        replicas.with_logs(event).await?;

        let log = read(&replicas.log_file(&first)?)?;
        ensure!(log.contains("there is another replica, and this one has no identity for peers"), "{log}");

        let metrics = replicas.setup.controller.metrics_of(&cluster, &first).await?;
        let counted = sample::<f64>(&metrics, "kubernetesvault_peers_refused_total{cause=\"no_identity\"}");
        ensure!(counted.is_some_and(|count| count >= 1.0), "{counted:?} of them were counted");
        replicas.serve_new_pods("web", 1).await
    };
    try_join_all([without.boxed_local(), with.boxed_local(), grown.boxed_local()]).await.map(drop)
}
