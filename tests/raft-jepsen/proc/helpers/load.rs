//! A steady load of pods with simulated init containers, and the check that each was served once.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::api::core::v1::Pod;
use kube::api::{DeleteParams, ListParams};
use kube::{Api, Client};
use support::installation::cluster::{LIMIT, eventually};
use support::installation::replicas::Replicas;
use support::simulated_init_container::{Reaction, Receiver};
use testbed::fake_pods::{self, FakePod, simulated_ip};
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};

/// A pod may have to wait for a new leader.
const PUSH_LIMIT: Duration = Duration::from_secs(60);
/// 50 pods a second.
const EVERY: Duration = Duration::from_millis(20);
/// At most this many pods wait at a time. On a busy machine more of them would slow down the start of replicas, which
/// would delay the pods even more.
const WAITING: usize = 25;
/// From the start of an init container to its push. The output has the real figure. This limit is for a busy machine: a
/// pod that waits longer was forgotten by a leader.
const LONGEST_WAIT: Duration = Duration::from_secs(15);
/// Simulated init containers do not exit, so the controller would serve them again after 30 s.
const POD_LIFE: Duration = Duration::from_secs(25);

/// A simulated init container that has been served.
pub(crate) struct Served {
    name: String,
    uid: String,
    pub(crate) waited: Duration,
    receiver: Receiver,
}

/// Creates pods until `stop`, then waits until all are served.
pub(crate) async fn run_pods(
    client: Client,
    case: &'static str,
    first: u16,
    stop: watch::Receiver<bool>,
) -> Result<Vec<Served>> {
    let mut every = interval(EVERY);
    every.set_missed_tick_behavior(MissedTickBehavior::Delay);

    let waiting = Arc::new(Semaphore::new(WAITING));
    let mut pods = JoinSet::new();
    for index in first.. {
        every.tick().await;
        if *stop.borrow() {
            break;
        }

        let (permit, client) = (waiting.clone().acquire_owned().await?, client.clone());
        pods.spawn(async move {
            let served = run_pod(client, case, index).await;
            drop(permit);
            served
        });
    }

    let mut served = Vec::new();
    while let Some(pod) = pods.join_next().await {
        served.push(pod??);
    }

    Ok(served)
}

/// Two requests only: the API server has to keep up with 50 pods a second.
pub(crate) async fn run_pod(client: Client, case: &str, index: u16) -> Result<Served> {
    let (name, ip) = (format!("pod-{index}"), simulated_ip(index + 1));
    let receiver = Receiver::start(ip, &[Reaction::Accepts, Reaction::Answers(410, "", "")]).await?;
    let pod = FakePod::asking_for(case, &name, case);
    let uid = fake_pods::create_pending(&client, &pod).await?.metadata.uid.context("no UID")?;
    let start = Instant::now();
    fake_pods::set_init_running(&client, &pod, ip, &format!("containerd://{index:064}"), 0).await?;

    let pushes = receiver.wait_within(1, PUSH_LIMIT).await.with_context(|| format!("{name} waits"))?;
    tokio::spawn(async move {
        sleep(POD_LIFE).await;
        // Usually it is gone by now.
        let _ = fake_pods::delete(&client, &pod).await;
    });

    Ok(Served { name, uid, waited: pushes[0].at.duration_since(start), receiver })
}

/// Each init container was served once, and soon. During a change of leader, one may refuse a second push, and the
/// controller revokes its `secret_id`. `known`: the number of earlier `secret_id`s.
pub(crate) async fn check(replicas: &Replicas, known: usize, served: &[Served], storage: &str) -> Result<()> {
    let mut waits: Vec<Duration> = served.iter().map(|pod| pod.waited).collect();
    waits.sort_unstable();

    let (half, longest) = (waits[waits.len() / 2], waits[waits.len() - 1]);
    let refused: usize = served.iter().map(|pod| pod.receiver.pushes().len() - 1).sum();
    eprintln!(
        "{storage}: {} pods, half within {half:?}, all within {longest:?}; {refused} refused pushes",
        waits.len()
    );

    let late: Vec<&str> = served.iter().filter(|pod| pod.waited > LONGEST_WAIT).map(|pod| &*pod.name).collect();
    ensure!(late.is_empty(), "{storage}: these pods waited for more than {LONGEST_WAIT:?}: {late:?}");

    let mut delivered = BTreeMap::<String, usize>::new();
    replicas.deliveries()?.into_iter().for_each(|delivery| *delivered.entry(delivery.uid).or_default() += 1);
    delivered.retain(|uid, times| *times > 1 && served.iter().any(|pod| pod.uid == *uid));
    ensure!(delivered.is_empty(), "{storage}: delivered more than once: {delivered:?}");

    // These init containers do not log in, so Vault lists what they accepted.
    eventually("secret_id for each pod, and no other", LIMIT, || async {
        let left = replicas.setup.secret_ids().await?.len() - known;
        ensure!(left == served.len(), "{left} secret_ids for {} pods", served.len());
        Ok(Some(()))
    })
    .await
}

pub(crate) async fn delete_pods(client: &Client, case: &str) -> Result<()> {
    let pods: Api<Pod> = Api::namespaced(client.clone(), case);
    let simulated = ListParams::default().fields(&format!("spec.nodeName={}", fake_pods::NODE));
    pods.delete_collection(&DeleteParams::default().grace_period(0), &simulated).await?;
    Ok(())
}
