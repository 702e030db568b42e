//! A leader that is killed, partitioned or stopped: the others take over, and no pod is served twice.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::jiff::Timestamp;
use support::installation::cluster::{Cluster, LIMIT, eventually};
use support::installation::controller::documents;
use support::installation::replicas::{Replicas, check_duration};
use support::installation::setup::{Plan, Policy};
use support::pages::block;
use testbed::Signal;
use testbed::network::BRIDGE_IP;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

const GO_VERSION: &str = include_str!("../../fixtures/reference/kubernetes-vault.yaml");
/// Pods that are being served when the leader fails.
const PODS: usize = 10;
/// A pod created after the failure, which only the next leader can serve.
const AFTERWARDS: usize = 1;
/// Two busy cores run all other cases as well. `make bench` measures the real targets, a fifth of these.
const KILLED: Duration = Duration::from_millis(6_000);
const STOPPED: Duration = Duration::from_millis(2_000);
const PARTED: Duration = Duration::from_millis(10_000);
/// A push that starts within the lease may be answered this much later.
const LAST_ANSWER: Duration = Duration::from_secs(2);

testbed::cases! {
    #[short] Testbed: main_job_with_a_lost_leader,
    #[pages("docs/from-the-go-version.md")]
    #[slow] Testbed: the_go_versions_manifests_survive_a_lost_leader,
}

async fn main_job_with_a_lost_leader(cluster: Arc<Cluster>) -> Result<()> {
    let replicas = Replicas::up(&cluster, Plan::new("failover")).await?;
    Box::pin(killed(&replicas)).await?;
    Box::pin(isolated(&replicas)).await?;
    Box::pin(stopped(&replicas)).await?;
    replicas.served_once(PODS + AFTERWARDS + PODS + 3).await
}

/// SIGKILL while pods are being served.
async fn killed(replicas: &Replicas) -> Result<()> {
    let leader = replicas.settled(3).await?;
    let log = replicas.log_file(&leader)?;
    let mut pods = replicas.setup.create_pods("killed", PODS).await?;
    eventually("first delivery", LIMIT, || async { Ok((!replicas.deliveries()?.is_empty()).then_some(())) }).await?;

    let at = Timestamp::now();
    replicas.signal(&leader, Signal::KILL)?;
    pods.extend(replicas.setup.create_pods("killed-after", AFTERWARDS).await?);
    check_duration("SIGKILL to the next leader", replicas.taken_over(at, &log).await?, KILLED)?;
    replicas.served(&pods).await?;
    replicas.served_once(PODS + AFTERWARDS).await?;
    check_duration("SIGKILL to the next delivery", replicas.gap(at, &log).await?, KILLED)
}

/// The leader is partitioned from its peers only.
async fn isolated(replicas: &Replicas) -> Result<()> {
    let leader = replicas.settled(3).await?;
    let log = replicas.log_file(&leader)?;

    let pods = replicas.setup.create_pods("parted", PODS).await?;
    pods[0].served().await?;
    replicas.isolate(&leader).await?;

    let at = Timestamp::now();
    let went_on = async {
        check_duration("cut to the next leader", replicas.taken_over(at, &log).await?, PARTED)?;
        replicas.served(&pods).await
    };
    let went_on = went_on.await;
    let own: Vec<Timestamp> =
        replicas.deliveries()?.iter().filter(|one| one.file == log && one.at > at).map(|one| one.at).collect();

    replicas.heal(&leader).await?;
    went_on?;

    let late = own.iter().filter(|own| own.duration_since(at).unsigned_abs() > LAST_ANSWER).count();
    ensure!(late == 0, "the leader that was cut off went on to push: {own:?}, cut at {at}");

    replicas.settled(3).await?;
    replicas.served_once(PODS + AFTERWARDS + PODS).await
}

/// SIGTERM during a push: the leader transfers leadership first, and the push still completes.
async fn stopped(replicas: &Replicas) -> Result<()> {
    let leader = replicas.settled(3).await?;
    let log = replicas.log_file(&leader)?;
    let cluster = &replicas.setup.cluster;
    let vault: SocketAddr = cluster.vault.for_pods.strip_prefix("http://").context("Vault serves TLS")?.parse()?;

    // An init container that reaches Vault through this listener has accepted its push, and answers it once it is let
    // through.
    let listener = TcpListener::bind((BRIDGE_IP, 0)).await?;
    let address = format!("http://{}", listener.local_addr()?);
    let slow = replicas.setup.pod("stopped-slow").init_env("VAULT_ADDR", &address).create().await?;
    let came = timeout(LIMIT, listener.accept()).await.context("no push").and_then(|came| Ok(came?));
    let (first, _) = replicas.with_logs(came).await?;
    let at = Timestamp::now();

    replicas.signal(&leader, Signal::TERM)?;
    let taken_over = replicas.taken_over(at, &log).await?;

    // The init container waits 10 s for Vault, and the stopping leader waits as long for its push.
    tokio::spawn(let_through(listener, first, vault));
    check_duration("SIGTERM to the next leader", taken_over, STOPPED)?;

    let uid = cluster.pods(&slow.namespace).get(&slow.name).await?.metadata.uid;
    let ended_well = eventually("delivery by the stopping leader", LIMIT, || async {
        let all = replicas.deliveries()?;
        Ok(all.iter().any(|one| one.file == log && Some(&one.uid) == uid.as_ref()).then_some(()))
    });
    replicas.with_logs(ended_well.await).await?;

    let mut pods = replicas.setup.create_pods("stopped", 2).await?;
    pods.push(slow);
    replicas.served(&pods).await?;
    replicas.settled(3).await.map(drop)
}

/// Forwards `first` and then all other connections to Vault.
async fn let_through(listener: TcpListener, first: TcpStream, vault: SocketAddr) {
    let mut next = Ok(first);
    while let Ok(mut from) = next {
        tokio::spawn(async move {
            let mut to = TcpStream::connect(vault).await?;
            copy_bidirectional(&mut from, &mut to).await
        });
        next = listener.accept().await.map(|(stream, _)| stream);
    }
}

/// An unchanged installation of the Go version: `endpoints: get`, Raft state in the container's layer, no POD_*
/// variables.
async fn the_go_versions_manifests_survive_a_lost_leader(cluster: Arc<Cluster>) -> Result<()> {
    let mut objects = documents(GO_VERSION)?;
    // The case brings its own ConfigMap of that name.
    objects.retain(|object| object["kind"] != "ConfigMap");

    let plan = Plan { replicas: Some(objects), policy: Policy::Reference, ..Plan::new("failover-go") };
    let replicas = Replicas::up(&cluster, plan).await?;
    let leader = replicas.settled(3).await?;
    replicas.storage_is_bound(true).await?;

    let mut pods = replicas.setup.create_pods("web", PODS).await?;
    eventually("first delivery", LIMIT, || async { Ok((!replicas.deliveries()?.is_empty()).then_some(())) }).await?;

    let (at, log) = (Timestamp::now(), replicas.log_file(&leader)?);
    replicas.signal(&leader, Signal::KILL)?;
    pods.extend(replicas.setup.create_pods("web-after", AFTERWARDS).await?);
    replicas.served(&pods).await?;
    replicas.served_once(PODS + AFTERWARDS).await?;
    check_duration("SIGKILL to the next delivery, Go version's manifests", replicas.gap(at, &log).await?, KILLED)?;

    // Its storage went with its container: it joins as a new node and replaces the old one.
    replicas.settled(3).await?;
    replicas.roll("Deployment").await?;

    let leader = replicas.settled(3).await?;
    replicas.serve_new_pods("after", 1).await?;

    let status = String::from_utf8(replicas.run(&leader, &["status"]).await?.stdout)?;
    let shown = block("docs/from-the-go-version.md", "status-output")?;
    ensure!(status.contains(shown.trim()), "the page shows:\n{shown}\nbut the status is:\n{status}");
    replicas.served_once(PODS + AFTERWARDS + 1).await
}
